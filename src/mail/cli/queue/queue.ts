// Mail queue subcommands. They talk to the store directly, so no mail node needs to be running.

import { actionText } from '../../../base/reports/audit-text.js';
import { bytesText, countText, formatDuration, pluralize } from '../../../base/text/quantities.js';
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
import { parseDurationMs, wholeNumber, wordListParser } from '../../../cli/frame/values.js';
import { nullIfDenied } from '../../../client/jobs/store.js';
import { systemClock } from '../../../platform/time/clock.js';
import { pause } from '../../../platform/time/deadline.js';
import { parseQueueAddressFilter } from '../../history/message-filter.js';
import { describeReach } from '../../history/reader.js';
import { queueIdOf } from '../../message/queue-uuid.js';
import { AGES_MINUTES } from '../../queue/domain-ages.js';
import type { MailDetails, MailEntry, MailList } from '../../queue/mail-entry.js';
import {
  bulkFilterOf,
  changeText,
  filterOf,
  MAIL_STATES,
  type MailChange,
  type MailFilter,
  QueueControl,
} from '../../queue/queue-control.js';
import { describeRefusal, type ResendRefusal } from '../../queue/resend.js';
import { mailKeyPrefix, NAMESPACE } from '../namespace.js';
import { BUDGET_SUBCOMMAND } from './budget.js';
import { overviewLines, restrictionLines } from './destinations.js';
import { LOGIN_FILTER, messageFilterOptions } from './filter.js';
import { envelopeLines, HISTORY_SUBCOMMAND, summaryLines, timelineLines } from './history.js';

const FILTER_OPTIONS: readonly SubcommandOption[] = [
  {
    flags: '--state <states>',
    help: `one or more of ${MAIL_STATES.join(', ')} (default: all but failed)`,
    read: wordListParser(MAIL_STATES),
  },
  ...messageFilterOptions(parseQueueAddressFilter),
  { flags: '--unreported', help: 'only kept mail whose bounce was undeliverable' },
  { flags: '--resendable', help: 'only unreported mail that a resend may deliver' },
  { flags: '--older <age>', help: 'minimum age, such as 30m or 2d', read: parseDurationMs },
  NAMESPACE,
];
const ALL_OPTION: SubcommandOption = { flags: '--all', help: 'all messages' };
const CHANGE_RESULTS: Readonly<Record<MailChange, string>> = {
  retry: 'to be delivered now',
  hold: 'on hold',
  release: 'released',
  resend: 'resent',
  delete: 'deleted',
};
const ATTEMPT_WAITS_MS = [100, 400, 1_500, 4_000];
const DESTINATIONS_SHOWN = 20;
const DEFAULT_LIMIT = 10_000;
const LIMIT_OPTION: SubcommandOption = {
  flags: '--limit <n>',
  help: `maximum number of messages to list (default: ${DEFAULT_LIMIT})`,
  read: wholeNumber,
};

export const QUEUE_SUBCOMMANDS: readonly Subcommand[] = [
  {
    name: 'queue list',
    help: 'list messages, the oldest first',
    options: [...FILTER_OPTIONS, LIMIT_OPTION],
    run: listMessages,
  },
  {
    name: 'queue summary',
    help: 'count messages by domain and age in minutes',
    options: [...FILTER_OPTIONS, { flags: '--senders', help: 'group by sender domain' }],
    run: showSummary,
  },
  {
    name: 'queue destinations',
    help: 'show how mail stands with each destination, the worst first',
    options: [
      {
        flags: '--limit <n>',
        help: `maximum number of destinations to list (default: ${DESTINATIONS_SHOWN})`,
        read: wholeNumber,
      },
      {
        flags: '--figures',
        help: 'with --json, print the figures, not only pauses and throttling',
      },
      NAMESPACE,
    ],
    run: listDestinations,
  },
  BUDGET_SUBCOMMAND,
  HISTORY_SUBCOMMAND,
  {
    name: 'queue show',
    args: '<id>',
    help: 'show envelope, timeline and header, also after delivery',
    options: [
      { flags: '--queued', help: 'exit with 1 if the message has left the queue' },
      NAMESPACE,
    ],
    run: showMessage,
  },
  {
    name: 'queue cat',
    args: '<id>',
    help: 'print a message as it was received',
    options: [NAMESPACE],
    run: printRawMessage,
  },
  bulkSubcommand('retry', 'deliver deferred messages now'),
  bulkSubcommand('hold', 'put messages on hold'),
  bulkSubcommand('release', 'deliver messages that are on hold'),
  bulkSubcommand('resend', 'send kept mail to its failed recipients again'),
  bulkSubcommand('delete', 'delete messages without sending a bounce'),
  {
    name: 'queue flush',
    help: 'deliver all deferred messages now',
    options: [LOGIN_FILTER, NAMESPACE],
    audit: (_, given) => actionText('retry mail all', given),
    run: (call) => changeAll(call, 'retry'),
  },
];

function bulkSubcommand(what: MailChange, help: string): Subcommand {
  return {
    name: `queue ${what}`,
    args: '[id...]',
    help,
    options: [...FILTER_OPTIONS, ALL_OPTION],
    audit: (ids, given) => changeText(what, given, ids),
    run: async (call) => {
      const { args: ids, given } = call;
      const isChosen = bulkFilterOf(given, given.all === true) !== null;
      if (ids.length > 0 && isChosen)
        throw new CliError('expected queue IDs or filter options, not both');
      if (ids.length > 0) return changeByIds(call, what);
      if (isChosen) return what === 'delete' ? deleteAll(call) : changeAll(call, what);
      throw new CliError(
        'which messages? expected ids, --from, --to, --login, --state, --older or --all',
      );
    },
  };
}

async function openQueue(session: CliSession, given: Flags): Promise<QueueControl> {
  return new QueueControl(await session.store(), mailKeyPrefix(given), systemClock);
}

async function listMessages({ session, given }: CliCall): Promise<Answer> {
  const control = await openQueue(session, given);
  const found = await control.list(filterOf(given), Number(given.limit ?? DEFAULT_LIMIT));
  if (found.total === 0 && !session.isJson) {
    return { lines: await emptyListLines(control, filterOf(given)), data: found };
  }
  const now = Date.now();
  return {
    lines: [...found.messages.flatMap((entry) => entryLines(entry, now)), totalLine(found)],
    data: found,
  };
}

const RECENT_MESSAGES_SHOWN = 5;

/** Mail for an address that is not in the queue has usually been delivered or bounced. */
async function emptyListLines({ history }: QueueControl, filter: MailFilter): Promise<string[]> {
  const { from, to, login, ...others } = filter;
  const isSearch = (from ?? to ?? login) !== undefined && Object.keys(others).length === 0;
  const page = isSearch
    ? await history.search({ from, to, login }, RECENT_MESSAGES_SHOWN).catch(nullIfDenied)
    : null;
  if (page === null || page.messages.length === 0) return ['No messages.'];
  return [
    'No queued message matches. The latest in `queue history`:',
    ...page.messages.flatMap(summaryLines),
  ];
}

const RECIPIENTS_SHOWN = 3;

function entryLines(entry: MailEntry, now: number): string[] {
  const { id, state, from, to, user, bytes, receivedAt, attempts, reason } = entry;
  const more = to.length > RECIPIENTS_SHOWN ? ` and ${to.length - RECIPIENTS_SHOWN} more` : '';
  const recipients = to.slice(0, RECIPIENTS_SHOWN).join(', ') + more;
  const tried = attempts === 0 ? '' : ` after ${pluralize(attempts, 'attempt')}`;
  const lines = [
    `${id}  ${state}${tried}${nextAttemptText(entry, now)}${user && `, login ${user}`}`,
    `    <${from}> to ${recipients}, ${bytesText(bytes)}, ${formatDuration(now - receivedAt)} old`,
  ];
  const notes = [reason, keptText(entry)].filter(Boolean).map((text) => `    ${text}`);
  return [...lines, ...notes];
}

function keptText({ kept }: MailEntry): string {
  if (kept === undefined) return '';
  const text = `can be resent to ${pluralize(kept.to.length, 'recipient')}`;
  return kept.isUnreported ? `the bounce was undeliverable; ${text}` : text;
}

function nextAttemptText({ state, at }: MailEntry, now: number): string {
  return state === 'deferred' && at !== null
    ? `, next in ${formatDuration(Math.max(0, at - now))}`
    : '';
}

function totalLine({ total, messages }: MailList): string {
  if (total === 0) return 'No messages.';
  const most =
    total > messages.length ? `; these are the ${countText(messages.length)} oldest` : '';
  const counts = MAIL_STATES.map((state) => {
    const count = messages.filter((entry) => entry.state === state).length;
    return count === 0 ? '' : `${countText(count)} ${state}`;
  });
  return `${pluralize(total, 'message')}${most}: ${counts.filter((text) => text !== '').join(', ')}.`;
}

async function showSummary({ session, given }: CliCall): Promise<Answer> {
  const control = await openQueue(session, given);
  const by = given.senders === true ? 'from' : 'to';
  const { domains, countedAt } = await control.summary(filterOf(given), by);
  const restricted = await control.destinations();
  const below = restricted.length === 0 ? [] : ['', ...restrictionLines(restricted, Date.now())];
  if (domains.length === 0) return { lines: ['No messages.', ...below], data: [] };
  const last = `${AGES_MINUTES.at(-1)}+`;
  const heading = ['DOMAIN', ' TOTAL', ...[...AGES_MINUTES, last].map((limit) => ` ${limit}`)];
  const rows = domains.map(({ domain, total: all, ages }) => [
    domain || '(bounces)',
    String(all),
    ...ages.map(String),
  ]);
  const ageMs = Math.max(0, Date.now() - (countedAt ?? 0));
  const age = countedAt === undefined ? [] : [`Counted ${formatDuration(ageMs)} ago.`];
  return { lines: [...table(heading, rows), ...age, ...below], data: domains };
}

async function listDestinations({ session, given }: CliCall): Promise<Answer> {
  const control = await openQueue(session, given);
  if (session.isJson && given.figures !== true)
    return { lines: [], data: await control.destinations() };
  const found = await control.overview(Number(given.limit ?? DESTINATIONS_SHOWN));
  return { lines: overviewLines(found, Date.now()), data: found };
}

async function showMessage({ session, args: [id = ''], given }: CliCall): Promise<Answer> {
  const control = await openQueue(session, given);
  const found = await control.show(id);
  if (found === null && given.queued === true) throw notInQueueError(id);
  const history = await control.history.message(id).catch(nullIfDenied);
  const timeline = history === null ? [] : timelineLines(history);
  if (found !== null) {
    const header = found.header === '' ? [] : ['', ...found.header.split(/\r?\n/)];
    return {
      lines: [...detailLines(found, Date.now()), ...timeline, ...header],
      data: { ...found, history },
    };
  }
  if (history !== null)
    return {
      lines: [...envelopeLines(history), ...timeline],
      data: { id: queueIdOf(id), history },
    };
  const reach = await control.history.oldestAt().then(describeReach, nullIfDenied);
  throw new CliError([notInQueueError(id).message, reach].filter(Boolean).join('; '));
}

function detailLines(found: MailDetails, now: number): string[] {
  const { id, state, from, to, bytes, receivedAt, attempts, reason, failures } = found;
  const time = `${new Date(receivedAt).toISOString()}, ${formatDuration(now - receivedAt)} ago`;
  const client = found.client === '' ? 'composed' : `from ${found.client} (${found.helo})`;
  const login = found.user === '' ? '' : ` as ${found.user}`;
  const rows = [
    ['Queue id', id],
    ['State', state + nextAttemptText(found, now)],
    ['Received', time],
    ['', `${client}${login} by ${found.node}`],
    ['Size', bytesText(bytes)],
    ['Sender', `<${from}>`],
    ...to.map((address, at) => [at === 0 ? 'Recipients' : '', `<${address}>`]),
    ['Attempts', String(attempts)],
    ...(reason === '' ? [] : [['Last reply', reason]]),
    ...(found.handover === undefined ? [] : [['Handover', found.handover]]),
    ...failures.map((one, at) => [at === 0 ? 'Returned' : '', `<${one.to}>: ${one.reason}`]),
    ...(found.kept === undefined ? [] : [['Kept', keptText(found)]]),
  ];
  return table(['', ''], rows).slice(1);
}

async function printRawMessage({ session, args: [id = ''], given }: CliCall): Promise<undefined> {
  const body = await (await openQueue(session, given)).body(id);
  if (body === null) throw notInQueueError(id);
  for await (const bytes of body) session.terminal.write(bytes);
}

function notInQueueError(id: string): CliError {
  return new CliError(`${id} is not in the queue: it was delivered, returned or deleted`);
}

async function changeByIds(
  { session, args: ids, given }: CliCall,
  what: MailChange,
): Promise<Answer> {
  const control = await openQueue(session, given);
  const refused: ResendRefusal[] = [];
  const changed = await control.change(what, ids, (one) => refused.push(one));
  const count = changed.filter(Boolean).length;
  const others = ids.filter((_, at) => changed[at] !== true);
  if (others.length === 0) return changedCountAnswer(count, what, refused);
  const states = await Promise.all(others.map(async (id) => (await control.show(id))?.state));
  const why = others.flatMap((id, at) => {
    if (what !== 'resend') return `${id} is ${states[at] ?? 'not in the queue'}`;
    return refused.some((one) => one.id === queueIdOf(id)) ? [] : `${id} has no kept copy`;
  });
  const lines = [...refused.map(describeRefusal), ...why, changedText(count, what)];
  throw new CliError(lines.join('\n'));
}

async function changeAll({ session, given }: CliCall, what: MailChange): Promise<Answer> {
  const control = await openQueue(session, given);
  const onProgress = (count: number): void => session.progress(changedText(count, what));
  const refused: ResendRefusal[] = [];
  const count = await control.changeAll(what, filterOf(given), onProgress, (one) =>
    refused.push(one),
  );
  return changedCountAnswer(count, what, refused);
}

/** Waits a moment for running attempts, whose mail would be retried if it is deferred. */
async function deleteAll({ session, given }: CliCall): Promise<Answer> {
  const control = await openQueue(session, given);
  const onProgress = (count: number): void => session.progress(changedText(count, 'delete'));
  const filter = filterOf(given);
  let { changed, active } = await control.deleteAll(filter, onProgress);
  for (const ms of ATTEMPT_WAITS_MS) {
    if (active.length === 0) break;
    await pause(systemClock, ms);
    const again = await control.deleteAll({ to: filter.to, ids: active });
    changed += again.changed;
    active = again.active;
  }
  const others = filter.to === undefined ? '' : ' for the matching recipients';
  const done = `${changedText(changed, 'delete')}${others}.`;
  if (active.length === 0) return { lines: [done], data: { changed } };
  return {
    lines: [
      ...active.map((id) => `${id} is being delivered, and was not deleted`),
      `${done} Repeat the command for the others.`,
    ],
    data: { changed, active },
    status: STATUS.failed,
  };
}

function changedCountAnswer(count: number, what: MailChange, refused: ResendRefusal[]): Answer {
  return {
    lines: [...refused.map(describeRefusal), `${changedText(count, what)}.`],
    data: { changed: count, ...(refused.length > 0 && { refused }) },
  };
}

function changedText(count: number, what: MailChange): string {
  return `${pluralize(count, 'message')} ${CHANGE_RESULTS[what]}`;
}
