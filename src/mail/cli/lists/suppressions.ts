// `smtp suppressions`: manages the addresses to which the mail nodes refuse to send.

import { readFile } from 'node:fs/promises';
import { buffer } from 'node:stream/consumers';
import { InvalidArgumentError } from 'commander';
import { reasonOf } from '../../../base/errors.js';
import { actionText } from '../../../base/reports/audit-text.js';
import { countText, pluralize } from '../../../base/text/quantities.js';
import { CliError } from '../../../cli/frame/errors.js';
import type { CliSession } from '../../../cli/frame/session.js';
import {
  type Answer,
  type CliCall,
  type Flags,
  STATUS,
  type Subcommand,
  type SubcommandOption,
} from '../../../cli/frame/subcommand.js';
import { table } from '../../../cli/frame/table.js';
import { checkedBy, oneOf, wholeNumber } from '../../../cli/frame/values.js';
import { NO_LOGIN, parseLoginScope } from '../../address/login-scope.js';
import { EVERYBODY, SUPPRESSION_SOURCES } from '../../address/suppression-entry.js';
import {
  checkLoginColumn,
  parseAddresses,
  prepareSuppressing,
  unknownLoginWarnings,
} from '../../admin/suppressions.js';
import { parseQueryTime } from '../../history/query.js';
import { formatWarnings } from '../../list-file.js';
import type { Suppression } from '../../list-types.js';
import {
  SUPPRESSIONS_MAX,
  type SuppressionFilter,
  SuppressionStore,
} from '../../lists/suppression-store.js';
import { mailKeyPrefix, NAMESPACE } from '../namespace.js';
import { openAccess, timeText } from './list-access.js';
import {
  CSV_HEADER,
  csvLine,
  decodeSuppressionFile,
  emptySuppressionFile,
  parseSuppressionFile,
  type SuppressionFile,
} from './suppression-file.js';

const LIMIT_MAX = 10_000;

const FILTER_OPTIONS: readonly SubcommandOption[] = [
  {
    flags: '--login <login>',
    help: `only the entries of this login, of ${NO_LOGIN} or of ${EVERYBODY}`,
    read: checkedBy(parseLoginScope),
  },
  {
    flags: '--since <time>',
    help: 'added since a UTC time, or an age such as 6h',
    read: checkTime,
  },
  { flags: '--until <time>', help: 'added until then', read: checkTime },
  {
    flags: '--source <source>',
    help: SUPPRESSION_SOURCES.join(', '),
    read: oneOf(SUPPRESSION_SOURCES),
  },
  NAMESPACE,
];
const FOR_LOGIN: SubcommandOption = {
  flags: '--login <login>',
  help: `refuse only the mail of this login; ${NO_LOGIN}: mail without a login`,
  read: checkedBy(parseLoginScope),
};
const REASON: SubcommandOption = { flags: '--reason <text>', help: 'shown to refused senders' };

export const SUPPRESSION_SUBCOMMANDS: readonly Subcommand[] = [
  {
    name: 'smtp suppressions list',
    args: '[address|domain]',
    help: 'search the suppression list',
    options: [
      { flags: '--limit <n>', help: 'maximum number of entries (default: 100)', read: wholeNumber },
      ...FILTER_OPTIONS,
    ],
    run: listEntries,
  },
  {
    name: 'smtp suppressions add',
    args: '<address...>',
    help: 'suppress addresses permanently',
    options: [FOR_LOGIN, REASON, NAMESPACE],
    audit: (addresses, given) => actionText('add suppressions', given, addresses),
    run: addAddresses,
  },
  {
    name: 'smtp suppressions import',
    args: '<file>',
    help: 'add a plain list, CSV or JSON file; - reads standard input',
    options: [
      { flags: '--column <heading>', help: 'the column of addresses' },
      { flags: '--skip-marketing', help: 'skip opt-outs from marketing mail only' },
      {
        flags: '--skip-invalid-expiry',
        help: 'skip rows whose expiry is unreadable, and exit with 1',
      },
      FOR_LOGIN,
      REASON,
      NAMESPACE,
    ],
    audit: (files, given) => actionText('import suppressions', given, files),
    run: importFile,
  },
  {
    name: 'smtp suppressions export',
    args: '[domain]',
    help: 'print the list as CSV',
    options: FILTER_OPTIONS,
    run: exportEntries,
  },
  {
    name: 'smtp suppressions remove',
    args: '[address|domain...]',
    help: 'remove entries',
    options: [{ flags: '--all', help: 'all entries' }, ...FILTER_OPTIONS],
    audit: (targets, given) => actionText('remove suppressions', given, targets),
    run: removeEntries,
  },
];

function checkTime(text: string): string {
  if (parseQueryTime(text, Date.now()) !== null) return text;
  throw new InvalidArgumentError('expected a time such as 2026-05-01T14:00, or an age such as 6h');
}

function filterOf(
  find: string | undefined,
  { login, since, until, source }: Flags,
): SuppressionFilter {
  const timeOf = (text: unknown): number | undefined =>
    text === undefined ? undefined : parseQueryTime(String(text), Date.now())!;
  // `list` is the default subcommand, so a mistyped subcommand arrives here.
  if (find !== undefined && !/[.@]/.test(find))
    throw new CliError(`"${find}" is not an address or a domain`);
  return {
    find,
    login: login as string | undefined,
    since: timeOf(since),
    until: timeOf(until),
    source: source as SuppressionFilter['source'],
  };
}

async function openList(session: CliSession, given: Flags): Promise<SuppressionStore> {
  return new SuppressionStore(await session.store(), mailKeyPrefix(given), Date.now);
}

async function listEntries({ session, args: [find], given }: CliCall) {
  const limit = Number(given.limit ?? 100);
  if (limit > LIMIT_MAX)
    throw new CliError(`--limit is at most ${LIMIT_MAX}; use "export" for more`);
  const page = await (await openList(session, given)).search(filterOf(find, given), { limit });
  const rows = page.items.map(({ address, source, addedAt, expiresAt, reason, login }) => {
    return [address, source, timeText(addedAt), timeText(expiresAt), login ?? EVERYBODY, reason];
  });
  const heading = ['ADDRESS', 'SOURCE', 'ADDED', 'EXPIRES', 'LOGIN', 'REASON'];
  const more = page.next === null ? '' : ' More match; use --limit or "export".';
  const count = `${countText(rows.length)} of ${pluralize(page.total, 'suppression')}.${more}`;
  return { lines: [...(rows.length === 0 ? [] : table(heading, rows)), count], data: page };
}

async function addAddresses({ session, args: words, given }: CliCall) {
  const entries = parseAddresses(words).map((address) => ({ address, reason: '' }));
  return addEntries(session, { ...emptySuppressionFile(), entries }, 'manual', given);
}

async function importFile({ session, args: [path = ''], given }: CliCall) {
  const text = await (path === '-' ? buffer(process.stdin) : readFile(path))
    .then(decodeSuppressionFile)
    .catch((error: unknown) => {
      throw new CliError(`${path}: ${reasonOf(error)}`);
    });
  const file = parseSuppressionFile(text, {
    column: given.column as string | undefined,
    skipMarketing: given.skipMarketing === true,
    skipInvalidExpiry: given.skipInvalidExpiry === true,
  });
  for (const warning of formatWarnings(path, file.skipped)) session.terminal.error(warning);
  for (const warning of [...file.warnings, ...doubtWarnings(file, given)])
    session.terminal.error(`${path}: ${warning}`);
  if (file.entries.length + file.ignored.expired + file.ignored.marketing === 0)
    throw new CliError(`${path} has no addresses`);
  const logins = new Set(file.entries.flatMap(({ login }) => login ?? []));
  if (given.login === undefined && logins.size > 0) {
    const access = await openAccess(session, given);
    await checkLoginColumn(access, [...file.unprovenLogins]);
    for (const warning of await unknownLoginWarnings(access, [...logins])) {
      session.terminal.error(`${path}: ${warning}`);
      file.warnings.push(warning);
    }
  }
  return addEntries(session, file, 'import', given);
}

function doubtWarnings({ doubtful }: SuppressionFile, { login = EVERYBODY }: Flags): string[] {
  const { marketing, invalidExpiry } = doubtful;
  const warnings: string[] = [];
  if (marketing > 0 && login === EVERYBODY) {
    warnings.push(
      `${pluralize(marketing, 'marketing opt-out')} will get no mail at all, not even a ` +
        'password reset; --login limits them to one login, and --skip-marketing skips such rows',
    );
  }
  if (invalidExpiry > 0) {
    warnings.push(
      `${pluralize(invalidExpiry, 'row')} with an unreadable expiry will never expire; ` +
        'expected a time such as 2026-05-01T14:00Z, or --skip-invalid-expiry',
    );
  }
  return warnings;
}

async function addEntries(
  session: CliSession,
  { entries, skipped, ignored: { expired, marketing }, doubtful, warnings }: SuppressionFile,
  source: Suppression['source'],
  given: Flags,
): Promise<Answer> {
  const limit = `the suppression list holds at most ${countText(SUPPRESSIONS_MAX.all)} entries`;
  if (entries.length > SUPPRESSIONS_MAX.all) throw new CliError(`${limit}; nothing was added`);
  const list = await openList(session, given);
  await prepareSuppressing(await openAccess(session, given), given.login as string | undefined);
  const addedAt = Date.now();
  const {
    added: changed,
    isFull,
    madePermanent,
  } = await list.add(
    entries.map((entry) => ({
      source,
      addedAt,
      expiresAt: null,
      ...entry,
      reason: String(given.reason ?? entry.reason),
      login: (given.login as string | undefined) ?? entry.login,
    })),
    { ...SUPPRESSIONS_MAX, overflowIsPermanent: true },
    (done) => session.progress(`${countText(done)} of ${countText(entries.length)}`),
  );
  if (isFull) throw new CliError(`${limit}, and is full after adding ${countText(changed)}`);
  if (madePermanent > 0) {
    session.terminal.error(
      `helios-cli: at most ${countText(SUPPRESSIONS_MAX.bounces)} entries can have an expiry, so ` +
        `${pluralize(madePermanent, 'suppression')} will never expire`,
    );
  }
  const known = entries.length - changed;
  const clauses = [
    `Added ${pluralize(changed, 'suppression')}`,
    ...(known > 0 ? [`${countText(known)} already listed`] : []),
    ...(doubtful.marketing > 0
      ? [`${pluralize(doubtful.marketing, 'marketing opt-out')} included`]
      : []),
    ...(doubtful.invalidExpiry > 0
      ? [`${countText(doubtful.invalidExpiry)} with an unreadable expiry included`]
      : []),
    ...(expired > 0 ? [`${countText(expired)} expired`] : []),
    ...(marketing > 0 ? [`${pluralize(marketing, 'marketing opt-out')} skipped`] : []),
    ...(skipped.length > 0 ? [`${pluralize(skipped.length, 'line')} skipped`] : []),
  ];
  return {
    lines: [`${clauses.join('; ')}.`],
    data: {
      changed,
      known,
      expired,
      marketing,
      skipped: skipped.length,
      doubtful: { ...doubtful, madePermanent },
      warnings,
    },
    status: skipped.length > 0 ? STATUS.failed : STATUS.done,
  };
}

/** With --json, prints one object per line. */
async function exportEntries({ session, args: [find], given }: CliCall) {
  const pages = (await openList(session, given)).scan(filterOf(find, given));
  if (!session.isJson) session.terminal.out(CSV_HEADER);
  for await (const page of pages) {
    for (const entry of page)
      session.terminal.out(session.isJson ? JSON.stringify(entry) : csvLine(entry));
  }
  return undefined;
}

async function removeEntries({ session, args: targets, given }: CliCall) {
  const selectors = ['login', 'since', 'until', 'source', 'all'];
  if (targets.length === 0 && !selectors.some((name) => name in given))
    throw new CliError('expected addresses, domains, --login, --since, --until, --source or --all');
  const filters = (targets.length > 0 ? targets : [undefined]).map((find) => filterOf(find, given));
  const list = await openList(session, given);
  let changed = 0;
  for (const filter of filters) changed += await list.remove(filter);
  const lines = [`Removed ${pluralize(changed, 'suppression')}.`];
  if (given.login !== undefined && given.login !== EVERYBODY) {
    for (const find of targets) {
      const { items } = await list.search({ find, login: EVERYBODY }, { limit: 1 });
      if (items.length === 0) continue;
      const hint = `to remove it, use --login ${EVERYBODY}`;
      lines.push(`${items[0]!.address} is still suppressed by an entry for everybody; ${hint}.`);
    }
  }
  return { lines, data: { changed } };
}
