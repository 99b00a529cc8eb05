// The mail queue, and the details of a queued message.

import { Card, Empty } from '../../dashboard/components/card.js';
import {
  Button,
  type Choices,
  SearchForm,
  SearchInput,
  SearchSelect,
} from '../../dashboard/components/controls.js';
import { Pager, usePages } from '../../dashboard/components/pager.js';
import { useLimit } from '../../dashboard/components/show-more.js';
import type { TableColumn } from '../../dashboard/components/table.js';
import { Badge, type FactRows, Facts, TextBlock } from '../../dashboard/components/values.js';
import { type Action, WorkDrawer, WorkList } from '../../dashboard/components/work-list.js';
import { listIds } from '../../dashboard/counted.js';
import { age, bytes, count, pluralize, relativeTime, shortList } from '../../dashboard/format.js';
import { linkWith, useUrl } from '../../dashboard/shell/navigation.js';
import { useApi } from '../../dashboard/shell/polling.js';
import { linkTo, withQuery } from '../../dashboard/shell/url.js';
import type { MailDetails, MailEntry, MailPage } from '../queue/mail-entry.js';
import {
  ADDRESS_HINT,
  download,
  LOGIN_LABEL,
  mailActions,
  messagePath,
  PARTLY_FAILED,
  SCAN_SIZE,
  SCAN_TIMEOUT_MS,
  WAITING_STATES,
} from './queue-actions.js';

const RECIPIENTS_SHOWN = 2;
const NULL_SENDER = 'a delivery status notification';
const FAILED_TAB = `failed,${PARTLY_FAILED}`;

const TABS: Choices = [
  [WAITING_STATES, 'Waiting'],
  ['deferred', 'Deferred'],
  ['hold', 'On hold'],
  [FAILED_TAB, 'Failed'],
];
const SEARCH_FIELDS: Choices = [
  ['to', 'To'],
  ['from', 'From'],
];

function stateBadge({ state, at, kept }: MailEntry) {
  switch (state) {
    case 'incoming':
      return <Badge>is next</Badge>;
    case 'active':
      return <Badge tone="good">is being delivered</Badge>;
    case 'deferred':
      return <Badge tone="odd">{at === null ? 'deferred' : `next try ${relativeTime(at)}`}</Badge>;
    case 'hold':
      return <Badge>on hold</Badge>;
    case 'failed':
      if (kept?.isUnreported) return <Badge tone="bad">bounce failed, kept</Badge>;
      return <Badge tone="bad">{kept ? 'bounced, kept' : 'bounced'}</Badge>;
  }
}

const columns: readonly TableColumn<MailEntry>[] = [
  { name: 'To', cell: ({ to }) => shortList(to, RECIPIENTS_SHOWN) || '–' },
  { name: 'From', cell: ({ from }) => from || NULL_SENDER },
  { name: 'Login', cell: ({ user }) => user || '–' },
  { name: 'Age', kind: 'short', cell: ({ receivedAt }) => age(receivedAt) },
  { name: 'State', kind: 'short', cell: stateBadge },
  { name: 'Tries', kind: 'number', cell: ({ attempts }) => count(attempts) },
  { name: 'Reason', cell: ({ reason }) => reason || '–' },
];

function waitingIn({ counts }: MailPage): number {
  return counts.active + counts.incoming + counts.deferred + counts.hold;
}

function tabCounts(page: MailPage): Record<string, number> {
  return { ...page.counts, [WAITING_STATES]: waitingIn(page), [FAILED_TAB]: page.counts.failed };
}

function summaryText(page: MailPage, state: string, isSearch: boolean): string {
  if (isSearch && page.is_partial) {
    return `Partial result: each page searches about ${count(SCAN_SIZE)} messages.`;
  }
  const waiting = waitingIn(page);
  if (isSearch) return `The search finds ${pluralize(page.total, 'message')} in this tab.`;
  if (waiting === 0) return page.counts.failed > 0 ? 'No mail waits.' : 'The mail queue is empty.';
  const text = `${pluralize(waiting, 'message')} ${waiting === 1 ? 'waits' : 'wait'}`;
  const showsAll = state === WAITING_STATES;
  if (page.is_partial) return showsAll ? `${text}. Sorted by next attempt.` : `${text}.`;
  const [first] = page.messages;
  return showsAll && first ? `${text}, the oldest for ${age(first.receivedAt)}.` : `${text}.`;
}

/** A member of 0.13.0 ignores `partly_failed`. */
function stateQuery(states: readonly string[], hasPartlyFailed = states.includes(PARTLY_FAILED)) {
  const state = states.filter((each) => each !== PARTLY_FAILED).join();
  return { state, partly_failed: hasPartlyFailed ? 'true' : undefined };
}

/** The tab and the search that the URL names. They apply to the list and to the drawer alike. */
function useSearch() {
  const { state: wanted = '', by, find, login } = useUrl().params;
  const [state, tabName] = TABS.find(([name]) => name.startsWith(wanted)) ?? TABS[0]!;
  const filter = {
    ...(find && { [by === 'from' ? 'from' : 'to']: find }),
    ...(login && { login }),
  };
  // In the Failed tab, no action may reach the recipients that still wait.
  const shownAs = ({ id, state: own, isPartlyFailed }: MailEntry) => ({
    id,
    state: isPartlyFailed || (state === FAILED_TAB && own !== 'failed') ? PARTLY_FAILED : own,
  });
  return { state, tabName, filter, shownAs, isSearch: Boolean(find || login) };
}

export function MailQueue() {
  const { params } = useUrl();
  const { state, tabName, filter, shownAs, isSearch } = useSearch();
  const query = { ...stateQuery(state.split(','), true), ...filter, scan: String(SCAN_SIZE) };
  const pages = usePages(JSON.stringify(query));
  const scope = withQuery('v1/mail/queue', { ...query, cursor: pages.cursors.at(-1) });
  const polled = useApi<MailPage>(`${scope}&limit=${useLimit()}`, {
    scope,
    timeoutMs: SCAN_TIMEOUT_MS,
  });
  const page = polled.data;
  // With a filter, only the current tab's count is known.
  const counts = page && (isSearch ? { [state]: page.total } : tabCounts(page));
  const search = (
    <SearchForm resets={['limit']}>
      <SearchSelect name="by" label="Search field" choices={SEARCH_FIELDS} />
      <SearchInput name="find" label="Address or domain" />
      <SearchInput name="login" label={LOGIN_LABEL} />
    </SearchForm>
  );
  return (
    <Card title="Mail queue" tools={search}>
      {page && <p class="quiet">{summaryText(page, state, isSearch)}</p>}
      <WorkList
        id="mail-queue"
        noun="message"
        tabs={TABS}
        state={state}
        counts={counts ?? {}}
        countAll={async (states) => ({
          ids: await listIds('v1/mail/ids', { ...stateQuery(states), ...filter }),
        })}
        shownAs={shownAs}
        filter={filter}
        items={{ ...polled, data: page?.messages }}
        columns={columns}
        actions={mailActions(filter)}
        link={({ id }) => linkWith({ message: id })}
        empty={<NoMessages page={page} isSearch={isSearch} tabName={tabName} />}
      />
      <Pager pages={pages} next={page?.next ?? null} />
      {params.message && <QueuedMessage key={params.message} id={params.message} />}
    </Card>
  );
}

function NoMessages(props: { page: MailPage | undefined; isSearch: boolean; tabName: string }) {
  const { page, isSearch, tabName } = props;
  const hint = useUrl().params.find && ADDRESS_HINT;
  return isSearch ? (
    <Empty title={page?.is_partial ? 'No match in this part of the queue.' : 'No message matches.'}>
      {page?.next ? 'Select Next to continue the search.' : hint}
    </Empty>
  ) : (
    <Empty icon="mail" title={`No message is ${tabName.toLowerCase()}.`}>
      Mail leaves the queue once it is delivered. The History section shows it.
    </Empty>
  );
}

function QueuedMessage({ id }: { id: string }) {
  const { filter, shownAs } = useSearch();
  const details = useApi<MailDetails>(messagePath(id));
  return (
    <WorkDrawer
      noun="message"
      title={`Message ${id}`}
      details={details}
      shownAs={shownAs}
      filter={filter}
      actionsOf={(message) => actionsFor(message, mailActions(filter))}
      buttons={({ state, kept }) =>
        (state !== 'failed' || kept) && <Button onClick={() => download(id)}>Download</Button>
      }
      gone={
        <Empty icon="mail" title="This message is not in the queue.">
          <a href={linkTo('mail/history', { message: id })}>Show its history</a>
        </Empty>
      }
    >
      {(mail) => (
        <>
          <Facts rows={factsOf(mail)} />
          <TextBlock title="Header" text={mail.header} />
        </>
      )}
    </WorkDrawer>
  );
}

/** Some recipients can be resent while others are still deferred. */
function actionsFor({ kept, state }: MailDetails, actions: readonly Action[]): Action[] {
  const states = kept === undefined ? [] : [state, PARTLY_FAILED];
  return actions.map((action) => (action.verb === 'Resend' ? { ...action, states } : action));
}

function factsOf(mail: MailDetails): FactRows {
  const { client, helo, user } = mail;
  const origin = client === '' ? 'this server' : `${client} (${helo})${user && `, user ${user}`}`;
  return [
    ['From', mail.from || NULL_SENDER],
    ['To', mail.to.join(', ')],
    ['State', stateBadge(mail)],
    ['Tries', count(mail.attempts)],
    ['Last reply', mail.reason],
    ['Bounced', mail.failures.map(({ to, reason }) => `${to}: ${reason}`).join('\n')],
    ['Can be resent to', mail.kept?.to.join(', ') ?? ''],
    ['Received', `${age(mail.receivedAt)} ago by ${mail.node} from ${origin}`],
    ['Size', bytes(mail.bytes)],
  ];
}
