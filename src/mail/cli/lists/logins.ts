// `smtp logins`: manages the SMTP logins that all mail nodes share.

import { actionText } from '../../../base/reports/audit-text.js';
import { pluralize } from '../../../base/text/quantities.js';
import { CliError } from '../../../cli/frame/errors.js';
import {
  type Answer,
  type CliCall,
  type Flags,
  STATUS,
  type Subcommand,
  type SubcommandOption,
} from '../../../cli/frame/subcommand.js';
import { table } from '../../../cli/frame/table.js';
import { parseDurationMs } from '../../../cli/frame/values.js';
import type { SealedAccess } from '../../admin/list-access.js';
import {
  addLogin,
  disableLogin,
  enableLogin,
  removeAndPurgeLogin,
  removeLogin,
  rotatePassword,
  setSenders,
} from '../../admin/logins.js';
import { PURGE_REMAINS } from '../../admin/purge.js';
import type { LoginSummary } from '../../list-types.js';
import { summarizeLogin } from '../../lists/login-record.js';
import { ListSummaries } from '../../lists/summaries.js';
import { NAMESPACE } from '../namespace.js';
import { openLists, openSealed, timeText } from './list-access.js';

interface LoginCall {
  readonly access: SealedAccess;
  readonly name: string;
  readonly rest: readonly string[];
  readonly given: Flags;
}

export const LOGIN_SUBCOMMANDS: readonly Subcommand[] = [
  {
    name: 'smtp logins list',
    help: 'list the stored logins',
    options: [NAMESPACE],
    run: listLogins,
  },
  change('add', 'add a login, and print its password and API key once', add, {
    flags: '--senders <list>',
    help: 'allowed sender addresses and domains, or "any" (required)',
  }),
  {
    ...change('senders', 'set the allowed sender addresses and domains, or "any"', senders),
    args: '<name> <sender...>',
    audit: (args, given) => actionText(`set senders of mail login ${args.join(' ')}`, given),
  },
  change('rotate', 'replace the password', rotate, {
    flags: '--overlap <time>',
    help: 'how long the old password works (default: 24h, or 0 if disabled)',
    read: (text) => (text === '0' ? 0 : parseDurationMs(text)),
  }),
  change(
    'disable',
    "disable a login, also one from the nodes' files",
    disable,
    { flags: '--hold', help: 'put its queued mail on hold' },
    { flags: '--force', help: 'block the name even if no node reports it' },
  ),
  change('enable', 'enable a disabled login', enable),
  change('remove', 'delete a stored login', remove, {
    flags: '--purge',
    help: 'also delete its mail, history, suppressions, counts, limits and pauses',
  }),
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
    run: async ({ session, args: [name = '', ...rest], given }) =>
      run({ access: await openSealed(session, given), name: name.trim(), rest, given }),
  };
}

async function listLogins({ session, given }: CliCall): Promise<Answer> {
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

async function add({ access, name, given }: LoginCall): Promise<Answer> {
  if (given.senders === undefined) {
    const choice = 'its addresses and domains, or "any" to let it send signed mail as every domain';
    throw new CliError(`a login needs --senders: ${choice}`);
  }
  const data = await addLogin(access, name, [String(given.senders)]);
  const line = `Added the login ${name}. Its secrets are shown only once.`;
  return passwordAnswer(line, name, data);
}

async function senders({ access, name, rest }: LoginCall): Promise<Answer> {
  const data = await setSenders(access, name, rest);
  return { lines: [`${name} may send from ${data.senders.join(', ') || 'any address'}.`], data };
}

async function rotate({ access, name, given }: LoginCall): Promise<Answer> {
  const data = await rotatePassword(access, name, given.overlap as number | undefined);
  const { overlapUntil } = data;
  const old = overlapUntil === null ? 'is revoked' : `works until ${timeText(overlapUntil)}`;
  const line = `The old password of ${name} ${old}. The new secrets are shown only once.`;
  return passwordAnswer(line, name, data);
}

/** Scripts take the password from the last line. An HTTP header carries only ASCII. */
function passwordAnswer(heading: string, name: string, data: { password: string }): Answer {
  const apiKey = `${encodeURI(name)}:${data.password}`;
  const lines = [heading, `Key for the sending API: ${apiKey}`, 'Password:', data.password];
  return { lines, data: { ...data, apiKey } };
}

async function disable({ access, name, given }: LoginCall): Promise<Answer> {
  const options = { hold: given.hold === true, force: given.force === true };
  const { failure, ...data } = await disableLogin(access, name, options);
  const { isStored, held, active = 0 } = data;
  const success = isStored
    ? `The login ${name} is disabled.`
    : `There is no stored login ${name}. If the nodes have this name, it is now disabled.`;
  if (failure !== undefined) access.warn(failure);
  const lines = failure === undefined ? [success] : [];
  if (held !== undefined)
    lines.push(`${pluralize(held, 'message')} put on hold. See: helios-cli queue --login ${name}`);
  if (active > 0) lines.push(`${pluralize(active, 'message')} still in delivery; run this again.`);
  return { lines, data, status: active > 0 || failure ? STATUS.failed : STATUS.done };
}

async function enable({ access, name }: LoginCall): Promise<Answer> {
  await enableLogin(access, name);
  return { lines: [`The login ${name} is enabled.`], data: 'OK' };
}

async function remove(call: LoginCall): Promise<Answer> {
  const { access, name, given } = call;
  if (given.purge === true) return purge(call);
  await removeLogin(access, name);
  const line = `Removed ${name} from the store. If the nodes' files have this name, it can log in.`;
  return { lines: [line], data: 'OK' };
}

async function purge({ access, name }: LoginCall): Promise<Answer> {
  const purged = await removeAndPurgeLogin(access, name);
  const counts = [
    pluralize(purged.messages, 'message'),
    pluralize(purged.events, 'history event'),
    pluralize(purged.suppressions, 'suppression'),
    `${pluralize(purged.countedDays, 'day')} of statistics`,
    pluralize(purged.overrides, 'override'),
    pluralize(purged.limitCounters, 'rate limit counter'),
    pluralize(purged.pauses, 'pause'),
  ];
  return {
    lines: [`Removed ${name} with ${counts.join(', ')}.`, PURGE_REMAINS],
    data: { name, purged, remains: PURGE_REMAINS },
  };
}
