// `smtp logins`: manages the SMTP logins that all mail nodes share.

import { actionText } from '../../../base/audit-text.js';
import { pluralize } from '../../../base/quantities.js';
import type { ClusterNode } from '../../../client/coordination/view.js';
import { InvalidValue } from '../../../config/problem.js';
import { foldCase } from '../../../mail/access/auth.js';
import { hasFileLogin } from '../../../mail/access/file-logins.js';
import { senderKind } from '../../../mail/access/sender-rules.js';
import type { LoginSummary } from '../../../mail/list-types.js';
import { listFactsOf, secretIdsOf } from '../../../mail/lists/followers.js';
import {
  generatePassword,
  type LoginRecord,
  loginWithoutPassword,
  summarizeLogin,
  withPassword,
} from '../../../mail/lists/login-record.js';
import { ListSummaries } from '../../../mail/lists/summaries.js';
import { QueueControl } from '../../../mail/queue/queue-control.js';
import { systemClock } from '../../../platform/clock.js';
import { pause } from '../../../platform/deadline.js';
import { CliError } from '../errors.js';
import { mailKeyPrefix, NAMESPACE } from '../mail-nodes.js';
import type { CliSession } from '../session.js';
import { type Answer, STATUS, type Subcommand, type SubcommandOption } from '../subcommand.js';
import { table } from '../table.js';
import { parseDurationMs } from '../values.js';
import {
  type ListFlags,
  openForAdding,
  openForChange,
  openLists,
  removeRecord,
  timeText,
} from './list-access.js';

interface LoginCall {
  readonly session: CliSession;
  readonly name: string;
  readonly rest: readonly string[];
  readonly given: ListFlags;
}

const LOGIN_NAME = /^[\p{L}\p{N}_][\p{L}\p{M}\p{N}_.@+=-]{0,127}$/u;
const SENDERS_MAX = 100;
const DAY_MS = 86_400_000;
/** Within this time, every node has seen a change. */
const PROPAGATION_MS = 2_000;
const HOLD_ROUNDS_MAX = 5;

export const LOGIN_SUBCOMMANDS: readonly Subcommand[] = [
  {
    name: 'smtp logins list',
    args: '',
    help: 'list the stored logins',
    options: [NAMESPACE],
    run: (session, _, given) => listLogins(session, given),
  },
  change('add', 'add a login, and print its password once', addLogin, {
    flags: '--senders <list>',
    help: 'allowed sender addresses and domains, or "any" (required)',
  }),
  {
    ...change('senders', 'set the allowed sender addresses and domains, or "any"', setSenders),
    args: '<name> <sender...>',
    audit: (args, given) => actionText(`set senders of mail login ${args.join(' ')}`, given),
  },
  change('rotate', 'replace the password', rotatePassword, {
    flags: '--overlap <time>',
    help: 'how long the old password works (default: 24h, or 0 if disabled)',
    read: (text) => (text === '0' ? 0 : parseDurationMs(text)),
  }),
  change('disable', "disable a login, also one from the nodes' files", disableLogin, {
    flags: '--hold',
    help: 'put its queued mail on hold',
  }),
  change('enable', 'enable a disabled login', enableLogin),
  change('remove', 'delete a stored login', removeLogin),
];

function change(
  verb: string,
  help: string,
  run: (call: LoginCall) => Promise<Answer>,
  ...options: SubcommandOption[]
): Subcommand {
  return {
    name: `smtp logins ${verb}`,
    args: '<name>',
    help,
    options: [...options, NAMESPACE],
    audit: ([name], { overlap, ...given }) =>
      actionText(`${verb} mail login ${name}`, {
        ...given,
        overlap: overlap && `${Number(overlap) / 1000}s`,
      }),
    run: (session, [name = '', ...rest], given) => run({ session, name: name.trim(), rest, given }),
  };
}

/** Resolves with the running nodes, and the secret that sealed the record. */
async function update(
  { session, name, given }: LoginCall,
  edit: (login: LoginRecord | null) => LoginRecord | null,
): Promise<{ running: ClusterNode[]; secretId: string }> {
  const { sealed, secretId, nodes } = await openForChange(session, given);
  await sealed.update('login', foldCase(name), edit, secretId);
  return { running: nodes.filter(({ isRunning }) => isRunning), secretId };
}

function idsOf(nodes: readonly ClusterNode[]): string {
  return nodes.map(({ id }) => id).join(', ');
}

function noSuchLogin(name: string): CliError {
  return new CliError(`there is no stored login ${name}; "smtp logins" lists them`);
}

async function listLogins(session: CliSession, given: ListFlags): Promise<Answer> {
  const { store, namespace, sealed } = await openLists(session, given);
  const records =
    sealed === null ? [] : [...(await sealed.read('login', await sealed.allFields()))];
  records.sort(([a], [b]) => (a < b ? -1 : 1));
  const unreadable = records.flatMap(([name, login]) => (login === 'unreadable' ? name : []));
  const logins =
    sealed === null
      ? (await new ListSummaries(store, namespace).logins({})).items
      : records.flatMap(([, login]) => (login === 'unreadable' ? [] : summarizeLogin(login)));
  const rows = [...logins.map(loginRow), ...unreadable.map((name) => [name, 'unreadable'])];
  const heading = ['LOGIN', 'STATE', 'PASSWORD SET', 'OLD PASSWORD UNTIL', 'SENDERS'];
  const lines = rows.length === 0 ? ['There are no stored logins.'] : table(heading, rows);
  return { lines, data: { logins, unreadable } };
}

function loginRow({ name, state, passwordSetAt, overlapUntil, senders }: LoginSummary): string[] {
  if (passwordSetAt === null) return [name, state, 'in files', '-', '-'];
  const overlap = (overlapUntil ?? 0) > Date.now() ? overlapUntil : null;
  return [name, state, timeText(passwordSetAt), timeText(overlap), senders.join(', ') || 'any'];
}

async function addLogin({ session, name, given }: LoginCall): Promise<Answer> {
  if (!LOGIN_NAME.test(name)) {
    const expected = 'up to 128 letters, digits and _ . @ + = -';
    throw new CliError(`"${name}" is not a login name; expected ${expected}`);
  }
  if (given.senders === undefined) {
    const choice = 'its addresses and domains, or "any" to let it send signed mail as every domain';
    throw new CliError(`a login needs --senders: ${choice}`);
  }
  const senders = parseSenders([String(given.senders)]);
  const { sealed, secretId, nodes } = await openForAdding(session, given);
  const readers = nodes.filter((node) => node.isRunning && secretIdsOf(node).length > 0);
  if (readers.length > 0 && readers.every((node) => hasFileLogin(node, name))) {
    const why = `${name} is in the files of ${idsOf(readers)}, which take precedence`;
    throw new CliError(`${why}; delete it there first, or choose another name`);
  }
  const password = generatePassword();
  const create = (existing: LoginRecord | null): LoginRecord => {
    if (existing === null)
      return withPassword({ ...loginWithoutPassword(name), senders }, password, Date.now());
    throw new CliError(
      existing.password === null
        ? `the name ${existing.name} is disabled; delete it from the nodes' files, then enable it`
        : `the login ${existing.name} already exists; "smtp logins rotate" replaces its password`,
    );
  };
  await sealed.update('login', foldCase(name), create, secretId);
  return {
    lines: [`Added the login ${name}. Its password is shown only once:`, password],
    data: { name, password, senders },
  };
}

/** Returns an empty list for any sender. */
function parseSenders(words: readonly string[]): string[] {
  const items = words.flatMap((word) => word.split(/[\s,;]+/)).filter(Boolean);
  if (items.length === 1 && /^(?:any|\*)$/i.test(items[0]!)) return [];
  if (items.length === 0 || items.length > SENDERS_MAX)
    throw new CliError(`expected 1 to ${SENDERS_MAX} senders, or "any"`);
  const senders = items.map((item) => {
    const bare = item.replace(/^<(.*)>$/, '$1').replace(/^\*(?=@)|\.$/g, '');
    const rule = senderKind.parse(`login:${/@|^[^.]*$/.test(bare) ? '' : '@'}${bare}`);
    if (/@[^.]|^[^.@]+\./.test(bare) && !(rule instanceof InvalidValue)) return rule.sender;
    throw new CliError(`"${item}" is not a sender; expected an address or a domain`);
  });
  return [...new Set(senders)];
}

async function setSenders(call: LoginCall): Promise<Answer> {
  const { name } = call;
  const senders = parseSenders(call.rest);
  await update(call, (login) => {
    if (!login?.password) throw noSuchLogin(name);
    return { ...login, senders };
  });
  const line = `${name} may send from ${senders.join(', ') || 'any address'}.`;
  return { lines: [line], data: { name, senders } };
}

async function rotatePassword(call: LoginCall): Promise<Answer> {
  const { name, given } = call;
  if (Number(given.overlap) > 365 * DAY_MS) throw new CliError('--overlap is at most 365d');
  const password = generatePassword();
  const now = Date.now();
  let overlapMs = 0;
  await update(call, (login) => {
    if (!login?.password) throw noSuchLogin(name);
    // The password of a disabled login may be stolen, and must not work again after `enable`.
    overlapMs = Number(given.overlap ?? (login.isDisabled ? 0 : DAY_MS));
    const until = login.previous?.until ?? 0;
    if (given.overlap === undefined && overlapMs > 0 && until > now) {
      const what = `an older password of ${name} works until ${timeText(until)}`;
      throw new CliError(`${what}; another rotation revokes it. To confirm, give --overlap`);
    }
    return withPassword(login, password, now, overlapMs);
  });
  const overlapUntil = overlapMs === 0 ? null : now + overlapMs;
  const old = overlapUntil === null ? 'is revoked' : `works until ${timeText(overlapUntil)}`;
  return {
    lines: [`The old password of ${name} ${old}. The new one is shown only once:`, password],
    data: { name, password, overlapUntil },
  };
}

async function disableLogin(call: LoginCall): Promise<Answer> {
  const { name, given } = call;
  if (!/^\P{Cc}{1,254}$/u.test(name)) throw new CliError(`"${name}" is not a login name`);
  let isStored = false;
  const { running, secretId } = await update(call, (login) => {
    isStored = Boolean(login?.password);
    return { ...(login ?? loginWithoutPassword(name)), isDisabled: true };
  });
  // Any store user can write heartbeats, so they decide only the report, never the revocation.
  const failure = isStored ? null : whyNotDisabled(name, running, secretId);
  const success = isStored
    ? `The login ${name} is disabled.`
    : `There is no stored login ${name}. If the nodes have this name, it is now disabled.`;
  if (failure !== null) call.session.terminal.error(`helios-cli: ${failure}`);
  const lines = failure === null ? [success] : [];
  if (given.hold !== true) {
    const status = failure === null ? STATUS.done : STATUS.failed;
    return { lines, data: { name, isStored }, status };
  }
  const { held, active } = await holdMail(call);
  lines.push(`${pluralize(held, 'message')} put on hold. See: helios-cli queue --login ${name}`);
  if (active > 0) lines.push(`${pluralize(active, 'message')} still in delivery; run this again.`);
  const status = active > 0 || failure !== null ? STATUS.failed : STATUS.done;
  return { lines, data: { name, isStored, held, active }, status };
}

/** Why disabling a name that has no stored login stops nobody. Null if it may have worked. */
function whyNotDisabled(name: string, running: readonly ClusterNode[], secretId: string) {
  const owners = running.filter((node) => hasFileLogin(node, name));
  const ignoring = owners.filter((node) => !secretIdsOf(node).includes(secretId));
  if (ignoring.length > 0)
    return `${name} can still log in at nodes without this lists.secret: ${idsOf(ignoring)}`;
  const mayHaveIt = (node: ClusterNode): boolean =>
    hasFileLogin(node, name) !== false || Boolean(listFactsOf(node)?.vanished);
  if (running.length === 0 || running.some(mayHaveIt)) return null;
  return `no running node has a login ${name}; the name is blocked until "smtp logins enable"`;
}

/** Repeats, because nodes accept mail until they see the change, and active mail cannot be held. */
async function holdMail({ session, name: login, given }: LoginCall) {
  const queue = new QueueControl(await session.store(), mailKeyPrefix(given), systemClock);
  let held = await queue.changeAll('hold', { login });
  for (let round = 1; ; round += 1) {
    await pause(systemClock, PROPAGATION_MS);
    held += await queue.changeAll('hold', { login });
    const { total } = await queue.list({ login, states: ['incoming', 'active', 'deferred'] }, 1);
    if (total === 0 || round === HOLD_ROUNDS_MAX) return { held, active: total };
  }
}

async function enableLogin(call: LoginCall): Promise<Answer> {
  await update(call, (login) => {
    if (login === null) throw noSuchLogin(call.name);
    return login.password && { ...login, isDisabled: false };
  });
  return { lines: [`The login ${call.name} is enabled.`], data: 'OK' };
}

async function removeLogin({ session, name, given }: LoginCall): Promise<Answer> {
  const { store, namespace, nodes } = await openLists(session, given);
  const owners = nodes.filter((node) => node.isRunning && hasFileLogin(node, name));
  const stored = await new ListSummaries(store, namespace).logins({ find: foldCase(name) });
  const login = stored.items.find((one) => foldCase(one.name) === foldCase(name));
  if (owners.length > 0 && login?.state === 'disabled') {
    const why = `${name} is in the files of ${idsOf(owners)}, and could log in again`;
    throw new CliError(`${why}; delete it there first, or use "smtp logins enable"`);
  }
  if (!(await removeRecord(session, given, 'login', foldCase(name)))) throw noSuchLogin(name);
  const line = `Removed ${name} from the store. If the nodes' files have this name, it can log in.`;
  return { lines: [line], data: 'OK' };
}
