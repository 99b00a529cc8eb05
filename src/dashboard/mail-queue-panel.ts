// The mail queue view, with the same actions as `helios-cli queue`.

import type {
  DomainSummary,
  MailDetails,
  MailEntry,
  MailPage,
  MailState,
} from '../mail/queue/mail-entry.js';
import type { ActionName } from './actions.js';
import type { ApiConnection } from './connection.js';
import { showDetails } from './details.js';
import { byId, element, setText } from './element.js';
import { bytes, count, duration, list, relativeTime } from './format.js';
import { ItemTable, type TableColumn } from './item-table.js';
import {
  type Action,
  type ActionTarget,
  type BulkChangeResult,
  pluralize,
  type SearchFilter,
  WorkList,
} from './work-list.js';

const QUEUE_PATH = 'v1/mail/queue';
const WAITING_STATES = 'active,incoming,deferred,hold';
/** A longer timeout, because the request may scan many messages. */
const TIMEOUT_MS = 20_000;
const SHOWN_RECIPIENTS = 2;
const DOMAINS_SHOWN = 50;

const STATE_TABS = [
  [WAITING_STATES, 'Waiting'],
  ['deferred', 'Deferred'],
  ['hold', 'On hold'],
  ['failed', 'Failed'],
] as const;

function recipientsText({ to }: MailEntry): string {
  const more = to.length > SHOWN_RECIPIENTS ? [`${to.length - SHOWN_RECIPIENTS} more`] : [];
  return list([...to.slice(0, SHOWN_RECIPIENTS), ...more]) || '–';
}

function formatAge(ms: number): string {
  return duration(Math.max(0, (Date.now() - ms) / 1000));
}

const STATE_TEXTS: Readonly<Record<MailState, string>> = {
  incoming: 'is next',
  active: 'is being delivered',
  deferred: 'tried again later',
  hold: 'on hold',
  failed: 'returned',
};

function stateText({ state, at }: MailEntry): string {
  return state === 'deferred' && at !== null ? `next try ${relativeTime(at)}` : STATE_TEXTS[state];
}

const columns: readonly TableColumn<MailEntry>[] = [
  { name: 'To', text: recipientsText },
  { name: 'From', text: ({ from }) => from || 'a delivery status notification' },
  { name: 'Age', isShort: true, text: ({ receivedAt }) => formatAge(receivedAt) },
  { name: 'State', isShort: true, text: stateText },
  { name: 'Tries', text: ({ attempts }) => count(attempts) },
  { name: 'Reason', text: ({ reason }) => reason || '–' },
];

const domainColumns: readonly TableColumn<DomainSummary>[] = [
  { name: 'Domain', text: ({ domain }) => domain || 'notices' },
  { name: 'Messages', text: ({ total }) => count(total) },
  { name: 'Older than 40 min', text: ({ ages }) => count(sum(ages.slice(4))) },
  { name: 'Older than 5 h', text: ({ ages }) => count(sum(ages.slice(7))) },
];

function sum(counts: readonly number[]): number {
  return counts.reduce((all, one) => all + one, 0);
}

export class MailQueuePanel {
  readonly #connection: ApiConnection;
  readonly #notify: (text: string) => void;
  readonly #messageList: WorkList<MailEntry>;
  readonly #domainTable: ItemTable<DomainSummary>;
  readonly #searchInput = byId('find-mail') as HTMLInputElement;
  readonly #searchField = byId('find-mail-by') as HTMLSelectElement;
  readonly #domainSection = byId('mail-domains') as HTMLDetailsElement;
  #mayChange = false;
  #latestRequestId = 0;
  /** The filter of the list currently shown. */
  #activeFilter: SearchFilter = {};

  constructor(connection: ApiConnection, notify: (text: string) => void) {
    this.#connection = connection;
    this.#notify = notify;
    this.#messageList = new WorkList(byId('mail-queue'), {
      what: 'message',
      states: STATE_TABS,
      columns,
      key: ({ id }) => id,
      notify,
      open: (id) => this.#showMessageDetails(id),
      actions: this.#actions(),
      sought: () => this.#activeFilter,
      onChange: () => void this.refresh().catch(() => {}),
    });
    this.#domainTable = new ItemTable(byId('mail-domains-table'), {
      columns: domainColumns,
      key: ({ domain }) => domain,
      open: (domain) => {
        this.#searchField.value = 'to';
        this.#searchInput.value = domain;
        void this.refresh().catch(() => {});
      },
    });
    const search = (): void => void this.refresh().catch(() => {});
    this.#searchInput.onchange = this.#searchField.onchange = search;
    this.#searchInput.addEventListener('search', search);
    this.#domainSection.ontoggle = () => void this.#showDomains().catch(() => {});
  }

  allow(mayChange: boolean): void {
    this.#mayChange = mayChange;
    this.#messageList.allow(mayChange);
  }

  async refresh(): Promise<void> {
    const request = ++this.#latestRequestId;
    const { state, limit } = this.#messageList;
    const sought = this.#readSearchFilter();
    const query = new URLSearchParams({ state, limit: String(limit), ...sought });
    const page = await this.#connection.get<MailPage>(`${QUEUE_PATH}?${query}`, TIMEOUT_MS);
    // A newer request has superseded this response.
    if (request !== this.#latestRequestId) return;
    this.#activeFilter = sought;
    const { counts, messages, total, is_partial: isPartial } = page;
    const waiting = counts.active + counts.incoming + counts.deferred + counts.hold;
    const isFiltered = Object.keys(sought).length > 0;
    // With a filter, only the current tab's count is known.
    const shown = isFiltered ? { [state]: total } : { ...counts, [WAITING_STATES]: waiting };
    this.#messageList.show(shown, messages);
    const [first] = state === WAITING_STATES && !isFiltered && !isPartial ? messages : [];
    const age = first === undefined ? '' : `, the oldest for ${formatAge(first.receivedAt)}`;
    const text = `${pluralize(waiting, 'message')} ${waiting === 1 ? 'waits' : 'wait'}`;
    const some = isPartial ? ' Sorted by next attempt.' : '';
    setText(
      byId('mail-waiting'),
      waiting === 0 ? 'The mail queue is empty.' : `${text}${age}.${some}`,
    );
    byId('mail-domains').hidden = waiting === 0;
    byId('mail-queue-panel').hidden = false;
  }

  #readSearchFilter(): SearchFilter {
    const wanted = this.#searchInput.value.trim();
    return wanted === '' ? {} : { [this.#searchField.value]: wanted };
  }

  #actions(): readonly Action[] {
    const change = (name: ActionName) => (chosen: ActionTarget) => this.#applyAction(name, chosen);
    return [
      {
        verb: 'Retry',
        states: [WAITING_STATES, 'deferred'],
        run: change('retryMail'),
        text: 'Deferred messages are delivered now.',
        done: 'to be delivered now',
      },
      {
        verb: 'Hold',
        states: [WAITING_STATES, 'deferred'],
        run: change('holdMail'),
        text: 'They stay until somebody releases them.',
        done: 'on hold',
      },
      {
        verb: 'Release',
        states: ['hold'],
        run: change('releaseMail'),
        text: 'They are delivered now.',
        done: 'released',
      },
      {
        verb: 'Delete',
        states: [WAITING_STATES, 'deferred', 'hold', 'failed'],
        done: 'deleted',
        text: 'They are deleted permanently. Senders are not notified.',
        run: change('deleteMail'),
      },
    ];
  }

  #applyAction(name: ActionName, chosen: ActionTarget): Promise<BulkChangeResult> {
    if ('ids' in chosen) return this.#connection.change(name, chosen);
    const { state, sought } = chosen;
    // The Waiting tab spans several states. The server picks those that the action applies to.
    const all = state === WAITING_STATES ? { all: true } : { state: [state] };
    return this.#connection.change(name, { ...all, ...sought });
  }

  #showMessageDetails(id: string): void {
    const path = `${QUEUE_PATH}/${encodeURIComponent(id)}`;
    const actions = this.#actions().map((action) => {
      return [action.verb, () => this.#messageList.act(action, [id])] as const;
    });
    showDetails({
      title: `Message ${id}`,
      load: async () => {
        const mail = await this.#connection.get<MailDetails>(path);
        const { state } = mail;
        const place = state === 'incoming' || state === 'active' ? WAITING_STATES : state;
        const available = this.#mayChange
          ? this.#actions().filter(({ states }) => states.includes(place))
          : [];
        const download = state === 'failed' ? [] : ['Download'];
        return {
          facts: detailRows(mail),
          text: mail.header,
          can: [...available.map(({ verb }) => verb), ...download],
        };
      },
      actions: { ...Object.fromEntries(actions), Download: () => this.#download(id, path) },
    });
  }

  async #download(id: string, path: string): Promise<boolean> {
    try {
      const file = URL.createObjectURL(await this.#connection.file(`${path}/body`));
      element('a', { href: file, download: `${id}.eml` }).click();
      URL.revokeObjectURL(file);
    } catch (error) {
      this.#notify((error as Error).message);
    }
    return false;
  }

  async #showDomains(): Promise<void> {
    if (!this.#domainSection.open) return;
    const path = 'v1/mail/summary';
    const { domains } = await this.#connection.get<{ domains: DomainSummary[] }>(path, TIMEOUT_MS);
    this.#domainTable.show(domains.slice(0, DOMAINS_SHOWN));
  }
}

function detailRows(mail: MailDetails): readonly (readonly [string, string])[] {
  const { from, to, bytes: size, receivedAt, reason, client, helo, user, node, failures } = mail;
  const who = client === '' ? 'this server' : `${client} (${helo})${user && `, user ${user}`}`;
  return [
    ['From', from || 'a delivery status notification'],
    ['To', to.join(', ')],
    ['State', stateText(mail)],
    ['Tries', count(mail.attempts)],
    ...(reason === '' ? [] : [['Last reply', reason] as const]),
    ...failures.map(({ to: address, reason: why }) => ['Returned', `${address}: ${why}`] as const),
    ['Received', `${formatAge(receivedAt)} ago by ${node} from ${who}`],
    ['Size', bytes(size)],
  ];
}
