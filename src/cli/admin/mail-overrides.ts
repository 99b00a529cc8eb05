// Subcommands that override a limit for one user, domain or network, on all mail nodes and policy
// servers.

import { actionText } from '../../base/audit-text.js';
import { lookAtCluster } from '../../client/coordination/cluster.js';
import { policyPrefix } from '../../client/coordination/refusals.js';
import { InvalidValue } from '../../config/problem.js';
import type { Limit } from '../../mail/limits/limit.js';
import { OverrideStore } from '../../mail/limits/override-store.js';
import { applyOverride, type Override, parseTarget } from '../../mail/limits/override-table.js';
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
  const { row, outdated } = await findLimit(session, mailKeyPrefix(given), name);
  const target = parseTarget(row.by, who);
  if (target instanceof InvalidValue)
    throw new CliError(`${name} counts by ${row.by}: ${target.what}`);
  const { per, burst } = given as Pick<Override, 'per' | 'burst'>;
  const override = { limit: name, target, max, per, burst };
  const limit = applyOverride(row, override);
  if (limit instanceof InvalidValue) throw new CliError(limit.what);
  await new OverrideStore(await session.store(), mailKeyPrefix(given)).set(override);
  const lines = [`The limit ${name} is now ${max}${per ? ` per ${per}` : ''} for ${target}.`];
  if (outdated.length > 0)
    lines.push(`These nodes ignore overrides until upgraded: ${outdated.join(', ')}`);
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

/** Finds a limit in the nodes' heartbeats. `outdated` lists nodes too old to publish limits. */
async function findLimit(
  session: CliSession,
  namespace: string,
  name: string,
): Promise<{ row: Limit; outdated: string[] }> {
  const store = await session.store();
  const views = await Promise.all(
    [namespace, policyPrefix(namespace)].map((prefix) => lookAtCluster(store, prefix)),
  );
  const nodes = views.flatMap((view) => view.nodes).filter(({ isRunning }) => isRunning);
  const rows = nodes.flatMap(({ facts }) => (facts.limits ?? []) as readonly Limit[]);
  const row = rows.find((one) => one.name === name);
  if (row === undefined) {
    const names = [...new Set(rows.map((one) => one.name))].join(', ');
    const hint =
      names === '' ? 'start a node of version 0.4.0 or later with it' : `expected ${names}`;
    throw new CliError(`no running node has a limit named ${name}; ${hint}`);
  }
  return {
    row,
    outdated: nodes.filter(({ facts }) => facts.limits === undefined).map(({ id }) => id),
  };
}
