// Subcommands that override a limit for one user, domain or network, on all mail nodes and policy
// servers.

import { isIP } from 'node:net';
import { actionText } from '../../base/audit-text.js';
import type { ClusterNode } from '../../client/coordination/view.js';
import { nullIfDenied } from '../../client/jobs/store.js';
import { InvalidValue } from '../../config/problem.js';
import { foldCase } from '../../mail/access/auth.js';
import { hasFileLogin, targetsOfLogin } from '../../mail/access/file-logins.js';
import type { Limit } from '../../mail/limits/limit.js';
import { OverrideStore } from '../../mail/limits/override-store.js';
import { applyOverride, type Override, parseTarget } from '../../mail/limits/override-table.js';
import { runningLimits } from '../../mail/limits/stored-counters.js';
import type { LoginSummary } from '../../mail/list-types.js';
import { ListSummaries } from '../../mail/lists/summaries.js';
import { CliError } from './errors.js';
import { mailKeyPrefix, NAMESPACE } from './mail-nodes.js';
import type { CliSession } from './session.js';
import type { Answer, Subcommand } from './subcommand.js';
import { table } from './table.js';

type Flags = Readonly<Record<string, unknown>>;

export const MAIL_OVERRIDE_SUBCOMMANDS: readonly Subcommand[] = [
  {
    name: 'smtp overrides',
    args: '',
    help: 'list rate limit overrides',
    options: [NAMESPACE],
    run: listOverrides,
  },
  {
    name: 'smtp set-limit',
    args: '<limit> <who> <max>',
    help: 'override a limit for a user, domain or network; max may be "unlimited"',
    options: [
      { flags: '--per <time>', help: 'the period of max (default: that of the limit)' },
      { flags: '--burst <number>', help: 'the size of a token bucket (default: max)' },
      NAMESPACE,
    ],
    audit: (args, given) => actionText(`set limit override ${args.join(' ')}`, given),
    run: setOverride,
  },
  {
    name: 'smtp unset-limit',
    args: '<limit> <who>',
    help: 'remove an override',
    options: [NAMESPACE],
    audit: (args, given) => actionText(`delete limit override ${args.join(' ')}`, given),
    run: removeOverride,
  },
];

async function listOverrides(
  session: CliSession,
  _args: readonly string[],
  given: Flags,
): Promise<Answer> {
  const overrides = await new OverrideStore(await session.store(), mailKeyPrefix(given)).list();
  const rows = overrides.map(({ limit, target, max, per = '-', burst = '-' }) => [
    limit,
    target,
    max,
    per,
    burst,
  ]);
  const heading = ['LIMIT', 'FOR', ' MAX', ' PER', ' BURST'];
  const lines = rows.length === 0 ? ['There are no overrides.'] : table(heading, rows);
  return { lines, data: { overrides } };
}

async function setOverride(
  session: CliSession,
  [name = '', who = '', max = '']: readonly string[],
  given: Flags,
): Promise<Answer> {
  const { row, nodes } = await findLimit(session, mailKeyPrefix(given), name);
  const target = parseTarget(row.by, who);
  if (target instanceof InvalidValue)
    throw new CliError(`${name} counts by ${row.by}: ${target.what}`);
  const problem =
    row.by === 'user'
      ? await whyNoUserMatches(session, mailKeyPrefix(given), nodes, target)
      : whyNoDomainMatches(row, target);
  if (problem !== null) throw new CliError(`${name} counts by ${row.by}: ${problem}`);
  const { per, burst } = given as Pick<Override, 'per' | 'burst'>;
  const override = { limit: name, target, max, per, burst };
  const limit = applyOverride(row, override);
  if (limit instanceof InvalidValue) throw new CliError(limit.what);
  await new OverrideStore(await session.store(), mailKeyPrefix(given)).set(override);
  const lines = [`The limit ${name} is now ${max}${per ? ` per ${per}` : ''} for ${target}.`];
  return { lines, data: override };
}

async function removeOverride(
  session: CliSession,
  [name = '', who = '']: readonly string[],
  given: Flags,
): Promise<Answer> {
  const store = new OverrideStore(await session.store(), mailKeyPrefix(given));
  const overrides = (await store.list()).filter(({ limit }) => limit === name);
  // The limit may no longer be configured, so its kind of target is unknown.
  const found = (['user', 'client', 'sender-domain'] as const)
    .map((by) => parseTarget(by, who))
    .map((wanted) => overrides.find(({ target }) => target === wanted))
    .find((override) => override !== undefined);
  if (found === undefined) {
    throw new CliError(`${name} has no override for ${who}; "smtp overrides" lists them`);
  }
  await store.delete(found);
  return { lines: [`Removed the override of ${name} for ${found.target}.`], data: 'OK' };
}

/** Null if the target names a login, or if one of the nodes has logins that it does not publish. */
async function whyNoUserMatches(
  session: CliSession,
  namespace: string,
  nodes: readonly ClusterNode[],
  target: string,
): Promise<string | null> {
  const expected = 'expected a login, or @example.org for the logins of a domain';
  if (/^\*(?:@|$)/.test(target)) return `there are no wildcards; ${expected}`;
  if (nodes.some((node) => hasFileLogin(node, target) !== false)) return null;
  const summaries = new ListSummaries(await session.store(), namespace);
  const stored = await summaries.logins({}).catch(nullIfDenied);
  const matches = ({ name }: LoginSummary) => targetsOfLogin(name).includes(foldCase(target));
  if (stored === null || stored.items.some(matches)) return null;
  return `no login matches ${target}; ${expected}`;
}

function whyNoDomainMatches({ by }: Limit, target: string): string | null {
  const isDomainLimit = by === 'sender-domain' || by === 'recipient-domain';
  if (!isDomainLimit || (target !== 'all' && isIP(target) === 0)) return null;
  return `"${target}" is not a domain`;
}

/** Finds a limit in the heartbeats, with the running nodes and policy servers that have it. */
async function findLimit(
  session: CliSession,
  namespace: string,
  name: string,
): Promise<{ row: Limit; nodes: ClusterNode[] }> {
  const running = await runningLimits(await session.store(), namespace);
  const rows = running.map(({ row }) => row);
  const row = rows.find((one) => one.name === name);
  if (row === undefined) {
    const names = [...new Set(rows.map((one) => one.name))].join(', ');
    const hint = names === '' ? 'start a node with it' : `expected ${names}`;
    throw new CliError(`no running node has a limit named ${name}; ${hint}`);
  }
  return { row, nodes: running.filter((one) => one.row.name === name).map(({ node }) => node) };
}
