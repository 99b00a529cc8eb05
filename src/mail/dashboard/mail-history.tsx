// Searches the mail history, and shows a timeline for each recipient of a message.

import { Card, Empty, Loaded } from '../../dashboard/components/card.js';
import {
  Button,
  type Choices,
  SearchForm,
  SearchInput,
  SearchSelect,
} from '../../dashboard/components/controls.js';
import { Drawer } from '../../dashboard/components/dialog.js';
import { Table, type TableColumn } from '../../dashboard/components/table.js';
import { Badge, type FactRows, Facts, Time } from '../../dashboard/components/values.js';
import { bytes, dateAndTime, shortList, type Tone } from '../../dashboard/format.js';
import { linkWith, setParams, useUrl } from '../../dashboard/shell/navigation.js';
import { useApi } from '../../dashboard/shell/polling.js';
import { withQuery } from '../../dashboard/shell/url.js';
import type {
  HistoryPage,
  MailEvent,
  MailEventType,
  MessageHistory,
  RecipientHistory,
  RecipientOutcome,
} from '../history/history-types.js';
import { LOGIN_LABEL, SCAN_TIMEOUT_MS } from './queue-actions.js';

const PATH = 'v1/mail/history';
/** A search reads many events, so it is polled less often than other views. */
const POLLING = { everyMs: 5000, timeoutMs: SCAN_TIMEOUT_MS };
const RECIPIENTS_SHOWN = 2;
const SEARCH_HINT =
  'The search takes a whole address (bob@example.net), a whole domain (example.net), or the part before the @ (bob@).';

const FIELDS: Choices = [
  ['to', 'To'],
  ['from', 'From'],
  ['id', 'Queue ID'],
  ['message_id', 'Message-ID'],
];
const OUTCOMES: Choices = [
  ['', 'Any outcome'],
  ['delivered', 'Delivered'],
  ['deferred', 'Deferred'],
  ['bounced,expired', 'Bounced or expired'],
  ['complained', 'Complained'],
  ['refused', 'Refused'],
  ['unmatched', 'Unmatched reports'],
];
const PERIODS: Choices = [
  ['', 'Any time'],
  ['1h', 'Last hour'],
  ['24h', 'Last day'],
];

const TONES: Partial<Record<RecipientOutcome | MailEventType, Tone>> = {
  delivered: 'good',
  deferred: 'odd',
  bounced: 'bad',
  expired: 'bad',
  complained: 'bad',
  refused: 'bad',
  unmatched: 'odd',
};
const WORST_FIRST = ['bad', 'odd', undefined, 'good'];

function latestEvent({ recipients }: MessageHistory): MailEvent | undefined {
  return recipients
    .flatMap(({ events }) => events)
    .sort((a, b) => a.at - b.at)
    .at(-1);
}

/** The reply for the recipient with the worst outcome. */
function replyOf({ recipients }: MessageHistory): string {
  const rank = ({ outcome }: RecipientHistory) => WORST_FIRST.indexOf(TONES[outcome]);
  const [worst] = recipients.toSorted((a, b) => rank(a) - rank(b));
  return worst?.events.findLast(({ reply }) => reply)?.reply ?? '–';
}

function recipientsCell({ id, recipients }: MessageHistory) {
  const text =
    shortList(
      recipients.map(({ to }) => to),
      RECIPIENTS_SHOWN,
    ) || '–';
  // Refused mail has no queue ID, and its row already shows its only event.
  return id === '' ? text : <a href={linkWith({ message: id })}>{text}</a>;
}

function outcomesCell({ recipients }: MessageHistory) {
  const outcomes = [...new Set(recipients.map(({ outcome }) => outcome))];
  return (
    <div class="toolbar">
      {outcomes.map((outcome) => (
        <Badge key={outcome} tone={TONES[outcome]}>
          {outcome}
        </Badge>
      ))}
    </div>
  );
}

const columns: readonly TableColumn<MessageHistory>[] = [
  { name: 'To', cell: recipientsCell },
  { name: 'From', cell: ({ id, from, client }) => from || (id === '' ? client : '<>') },
  { name: 'Login', cell: ({ user }) => user || '–' },
  { name: 'Outcome', kind: 'short', cell: outcomesCell },
  { name: 'Time', kind: 'short', cell: (message) => <Time ms={latestEvent(message)?.at ?? 0} /> },
  { name: 'Reply', cell: replyOf },
];

export function MailHistory() {
  const { by, find, login, outcome, since, cursor, message } = useUrl().params;
  const [field] = FIELDS.find(([name]) => name === by) ?? FIELDS[0]!;
  const result = useApi<HistoryPage>(
    withQuery(PATH, { [field]: find, login, outcome, since, cursor }),
    POLLING,
  );
  const { next, oldestAt } = result.data ?? {};
  const hint = find && ['to', 'from'].includes(field) ? SEARCH_HINT : '';
  const search = (
    <SearchForm resets={['cursor']}>
      <SearchSelect name="by" label="Search field" choices={FIELDS} />
      <SearchInput name="find" label="Address, domain or ID" />
      <SearchInput name="login" label={LOGIN_LABEL} />
      <SearchSelect name="outcome" label="Outcome" choices={OUTCOMES} />
      <SearchSelect name="since" label="Period" choices={PERIODS} />
    </SearchForm>
  );
  return (
    <Card title="Mail history" tools={search}>
      <Loaded from={result}>
        {(page) => (
          <Table
            columns={columns}
            items={page.messages}
            keyOf={(each) => each.id || String(latestEvent(each)?.id)}
            empty={<NoMessages page={page} hint={hint} />}
          />
        )}
      </Loaded>
      <div class="toolbar">
        {cursor && <Button onClick={() => setParams({ cursor: '' })}>Newest</Button>}
        {next && <Button onClick={() => setParams({ cursor: next })}>Older</Button>}
        {oldestAt && <span class="quiet">The history begins on {dateAndTime(oldestAt)}.</span>}
      </div>
      {message && <MessageTimeline id={message} />}
    </Card>
  );
}

function NoMessages({ page: { next, oldestAt }, hint }: { page: HistoryPage; hint: string }) {
  if (next !== null)
    return <Empty title="No match so far">Choose Older to search further back.</Empty>;
  if (oldestAt !== null) return <Empty title="No message matches.">{hint}</Empty>;
  return (
    <Empty icon="mail" title="No mail history yet">
      A message appears here once an application has sent it through a mail node.
    </Empty>
  );
}

function factsOf(message: MessageHistory): FactRows {
  return [
    ['From', message.from || '<>'],
    ['Subject', message.subject],
    ['Message-ID', message.messageId],
    ['Client', message.client],
    ['User', message.user],
    ['Size', message.bytes === null ? '' : bytes(message.bytes)],
  ];
}

function MessageTimeline({ id }: { id: string }) {
  const history = useApi<MessageHistory>(`${PATH}/${encodeURIComponent(id)}`, POLLING);
  return (
    <Drawer title={`Message ${id}`} onClose={() => setParams({ message: '' })}>
      <Loaded from={history}>
        {(message) => (
          <>
            <Facts rows={factsOf(message)} />
            {message.recipients.map(({ to, outcome, events }) => (
              <section key={to} class="card" aria-label={to}>
                <h3>
                  {to} {events[0]?.originalTo?.[0] && `(for ${events[0].originalTo.join(', ')}) `}
                  <Badge tone={TONES[outcome]}>{outcome}</Badge>
                </h3>
                <ol class="timeline">
                  {events.map((event) => (
                    <TimelineStep key={event.id} event={event} />
                  ))}
                </ol>
              </section>
            ))}
          </>
        )}
      </Loaded>
    </Drawer>
  );
}

function TimelineStep({ event }: { event: MailEvent }) {
  const { type, at, attempt, node, server, tls, status, reply, late, cause, finalTo } = event;
  const details = [
    attempt && `attempt ${attempt}`,
    node && `by ${node}`,
    server && (late ? `reported by ${server}` : `to ${server}`),
    finalTo && `forwarded to ${finalTo}`,
    tls,
    event.sourceAddress && `from ${event.sourceAddress}`,
    status && `status ${status}`,
    cause && `cause: ${cause}`,
  ];
  return (
    <li class={TONES[type]}>
      <strong>{late ? `${type} late` : type}</strong> <Time ms={at} />
      <p class="quiet">{details.filter(Boolean).join(' · ')}</p>
      {reply && <code>{reply}</code>}
    </li>
  );
}
