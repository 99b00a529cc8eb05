// `queue history`, and the timelines that other queue subcommands print.

import { InvalidArgumentError } from 'commander';
import { bytesText, pluralize } from '../../../base/text/quantities.js';
import { escapeControls } from '../../../base/text/visible-text.js';
import { CliError } from '../../../cli/frame/errors.js';
import type { CliSession } from '../../../cli/frame/session.js';
import type { Subcommand } from '../../../cli/frame/subcommand.js';
import { table } from '../../../cli/frame/table.js';
import { wholeNumber, wordListParser } from '../../../cli/frame/values.js';
import { StoreUnavailableError } from '../../../client/connection/store.js';
import { systemClock } from '../../../platform/time/clock.js';
import { pause } from '../../../platform/time/deadline.js';
import type {
  HistoryPage,
  MailEvent,
  MessageHistory,
  RecipientHistory,
  RecipientOutcome,
} from '../../history/history-types.js';
import { parseAddressFilter } from '../../history/message-filter.js';
import { EXPECTED_TIME, type HistoryQuery, OUTCOMES, parseQueryTime } from '../../history/query.js';
import { describeReach, type MailHistory } from '../../history/reader.js';
import { QueueControl } from '../../queue/queue-control.js';
import { mailKeyPrefix, NAMESPACE } from '../namespace.js';
import { messageFilterOptions } from './filter.js';

interface HistoryFlags extends Omit<HistoryQuery, 'outcomes'> {
  readonly outcome?: readonly RecipientOutcome[];
  readonly limit?: number;
  readonly follow?: boolean;
}

const DEFAULT_LIMIT = 50;
const POLL_MS = 500;
const ADDRESS_HINT =
  '--to and --from take a whole address, a whole domain, or the part before the @, such as bob@.';

export const HISTORY_SUBCOMMAND: Subcommand = {
  name: 'queue history',
  help: 'search what happened to messages, the newest first',
  options: [
    ...messageFilterOptions(parseAddressFilter),
    { flags: '--domain <domain>', help: 'filter by sender or recipient domain' },
    { flags: '--message-id <id>', help: 'filter by Message-ID' },
    { flags: '--id <id>', help: 'filter by queue ID' },
    {
      flags: '--outcome <outcomes>',
      help: `one or more of ${OUTCOMES.join(', ')}`,
      read: wordListParser(OUTCOMES),
    },
    { flags: '--since <time>', help: 'an age such as 2d, or a time in UTC', read: readTime },
    { flags: '--until <time>', help: 'an age or a time, as for --since', read: readTime },
    {
      flags: '--limit <n>',
      help: `maximum number of messages (default: ${DEFAULT_LIMIT}), or of events with --follow`,
      read: wholeNumber,
    },
    { flags: '--follow', help: 'print new events until Ctrl-C' },
    NAMESPACE,
  ],
  async run({ session, given }) {
    const { outcome: outcomes, limit, follow, ...filters } = given as HistoryFlags;
    const query = { ...filters, outcomes };
    const { history } = new QueueControl(await session.store(), mailKeyPrefix(given), systemClock);
    return (follow ? printEvents : printMessages)(session, history, query, limit);
  },
};

function readTime(text: string): number {
  const time = parseQueryTime(text, Date.now());
  if (time === null) throw new InvalidArgumentError(EXPECTED_TIME);
  return time;
}

/** Prints each page at once, so that memory does not grow with the result. */
async function printMessages(
  { terminal, isJson }: CliSession,
  history: MailHistory,
  query: HistoryQuery,
  limit = DEFAULT_LIMIT,
): Promise<undefined> {
  const write = (json: string): void => terminal.write(Buffer.from(escapeControls(json)));
  let count = 0;
  let last: HistoryPage | undefined;
  for await (const page of history.pages(query, limit)) {
    if (isJson && last === undefined) write('{"messages":[');
    if (isJson && page.messages.length > 0)
      write((count > 0 ? ',' : '') + JSON.stringify(page.messages).slice(1, -1));
    if (!isJson) for (const line of page.messages.flatMap(summaryLines)) terminal.out(line);
    count += page.messages.length;
    last = page;
  }
  const { next, oldestAt } = last!;
  terminal.out(
    isJson ? `],${JSON.stringify({ next, oldestAt }).slice(1)}` : totalLine(count, last!),
  );
  if (!isJson && count === 0 && (query.to ?? query.from) !== undefined) terminal.out(ADDRESS_HINT);
}

function totalLine(count: number, { next, oldestAt }: HistoryPage): string {
  const found = count === 0 ? 'No messages' : pluralize(count, 'message');
  return `${found}; ${next === null ? describeReach(oldestAt) : 'raise --limit for older ones'}.`;
}

async function printEvents(
  session: CliSession,
  history: MailHistory,
  query: HistoryQuery,
  limit = Number.POSITIVE_INFINITY,
): Promise<undefined> {
  if (query.until !== undefined || query.outcomes?.includes('unrecorded')) {
    throw new CliError('--follow cannot be combined with --until or --outcome unrecorded');
  }
  const newEvents = await history.follow(query);
  let printed = 0;
  for (;;) {
    try {
      for await (const event of newEvents()) {
        const { at, queueId, from } = event;
        const line = `${timeText(at)}  ${queueId || 'NOQUEUE'}  <${from}> to ${recipientText(event)} ${eventText(event)}`;
        session.terminal.out(session.isJson ? JSON.stringify(event) : line);
        printed += 1;
        if (printed >= limit) return;
      }
    } catch (error) {
      if (!(error instanceof StoreUnavailableError)) throw error;
      session.progress('Waiting for the store');
    }
    await pause(systemClock, POLL_MS);
  }
}

/** A line for the message, and one for each recipient's outcome. */
export function summaryLines({ id, from, user, messageId, recipients }: MessageHistory): string[] {
  const outcomeLine = ({ to, outcome, events }: RecipientHistory): string => {
    const { at, reply, type, late } =
      events.findLast((event) => event.type === outcome) ?? events.at(-1)!;
    const reason = reply !== undefined && type === outcome ? `: ${reply}` : '';
    return `    ${timeText(at)}  ${to && `${recipientText(events[0]!)} `}${outcome}${late ? ' late' : ''}${reason}`;
  };
  const heading = `${id || 'NOQUEUE'}  from <${from}>${user && `, login ${user}`}${messageId && `, Message-ID <${messageId}>`}`;
  return [heading, ...recipients.map(outcomeLine)];
}

/** The envelope of a message that has left the queue. */
export function envelopeLines({ id, from, messageId, subject, bytes }: MessageHistory): string[] {
  const rows = [
    ['Queue id', id],
    ['Size', bytes === null ? '' : bytesText(bytes)],
    ['Sender', `<${from}>`],
    ['Message-ID', messageId && `<${messageId}>`],
    ['Subject', subject],
  ];
  return table(
    ['', ''],
    rows.filter(([, value]) => value !== ''),
  ).slice(1);
}

export function timelineLines({ recipients }: MessageHistory): string[] {
  return recipients.flatMap(({ outcome, events }) => [
    '',
    `${recipientText(events[0]!)} ${outcome}`,
    ...events.map((event) => `    ${timeText(event.at)}  ${eventText(event)}`),
  ]);
}

function recipientText({ to, originalTo }: MailEvent): string {
  return originalTo?.length ? `<${to}> (for ${originalTo.join(', ')})` : `<${to}>`;
}

function eventText(event: MailEvent): string {
  const { type, late, node, client, user, attempt, server, tls, reply, finalTo } = event;
  const details = [
    node === undefined ? 'by an operator' : `on ${node}`,
    client && `client ${client}`,
    client && user && `login ${user}`,
    attempt && `attempt ${attempt}`,
    event.sourceAddress && `from ${event.sourceAddress}`,
    server && (late ? `reported by ${server}` : `server ${server} (${tls ?? 'no TLS'})`),
    finalTo && `forwarded to <${finalTo}>`,
  ];
  return `${type}${late ? ' late' : ''} ${details.filter(Boolean).join(', ')}${reply === undefined ? '' : `: ${reply}`}`;
}

function timeText(ms: number): string {
  return new Date(ms).toISOString().replace(/\.\d+/, '');
}
