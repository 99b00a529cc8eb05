// Reads the mail history for helios-cli and the HTTP APIs. It sends only short read commands, so it
// needs no write permission and never stalls the store.

import { storeTime } from '../../client/jobs/store.js';
import type { Clock } from '../../platform/time/clock.js';
import { pause } from '../../platform/time/deadline.js';
import { readCounts } from './counts.js';
import { decodeEvents } from './events.js';
import type {
  HistoryCounts,
  HistoryPage,
  MailEvent,
  MailEventType,
  MessageHistory,
} from './history-types.js';
import { eventMatcher, type HistoryQuery } from './query.js';
import { HistorySearch } from './search.js';
import {
  advanceId,
  BEFORE_ALL,
  compareIds,
  type HistoryCommands,
  type HistoryKeys,
  historyKeys,
  readFirst,
  readLastId,
  readPages,
  timeOf,
} from './streams.js';
import { type QueueLookup, readTimelines } from './timeline.js';
import { HistoryView } from './view.js';

/** The gateway reads within the store's process, so the reader yields after this long. */
const SLICE_MS = 5;
const PAGE_EVENTS = 512;
/** Added to the sequence number of these events, so that IDs are unique across the streams. */
const ID_OFFSETS: Partial<Record<MailEventType, number>> = {
  refused: 1_000_000_000,
  unmatched: 2_000_000_000,
};

export class MailHistory {
  readonly #store: HistoryCommands;
  readonly #keys: HistoryKeys;
  readonly #clock: Clock;
  readonly #lookUp: QueueLookup;
  /** Monotonic ms. */
  #yieldAt = 0;

  constructor(store: HistoryCommands, namespace: string, clock: Clock, lookUp: QueueLookup) {
    this.#store = {
      script: (...args) => store.script(...args),
      command: (...args) => store.command(...args).finally(() => this.#yieldIfDue()),
    };
    this.#keys = historyKeys(namespace);
    this.#clock = clock;
    this.#lookUp = lookUp;
  }

  /** The first page of pages(). */
  async search(query: HistoryQuery, limit: number, cursor?: string): Promise<HistoryPage> {
    return (await this.pages(query, limit, cursor).next()).value as HistoryPage;
  }

  /** Yields up to `limit` messages in all, in at least one page. */
  async *pages(query: HistoryQuery, limit: number, cursor?: string): AsyncGenerator<HistoryPage> {
    const view = await HistoryView.open(this.#store, this.#keys, () => this.#yieldIfDue());
    const refusals: MailEvent[] = [];
    // These events have no queue ID.
    const keys = query.id === undefined ? [this.#keys.refusals, this.#keys.unmatched] : [];
    for (const key of keys) {
      for await (const page of readPages(this.#store, key, BEFORE_ALL, PAGE_EVENTS)) {
        refusals.push(...decodeEvents(page).map(withUniqueId));
      }
    }
    refusals.sort((a, b) => compareIds(a.id, b.id));
    const timelines = (ids: readonly string[]): Promise<MessageHistory[]> =>
      readTimelines(view, this.#lookUp, ids).finally(() => this.#yieldIfDue());
    const search = new HistorySearch({ view, refusals, timelines }, query, cursor);
    for await (const page of search.pages(limit)) {
      yield { ...page, oldestAt: (await this.oldestAt()) ?? refusals[0]?.at ?? null };
    }
  }

  /** `id` is a queue ID, or the ID of one of its queue entries. */
  async message(id: string, login?: string): Promise<MessageHistory | null> {
    if (id.startsWith('.') || id === '') return null;
    return (await this.search({ id, login }, 1)).messages[0] ?? null;
  }

  /** Omits the messages of which the history has no event. */
  async messages(queueIds: readonly string[]): Promise<MessageHistory[]> {
    const view = await HistoryView.open(this.#store, this.#keys, () => this.#yieldIfDue());
    return readTimelines(view, this.#lookUp, queueIds);
  }

  /** The time of the oldest event; null if there is none. */
  async oldestAt(): Promise<number | null> {
    const first = await readFirst(this.#store, this.#keys.events);
    return first === null ? null : timeOf(first.id);
  }

  async counts(hours: number): Promise<HistoryCounts> {
    return readCounts(this.#store, this.#keys, await storeTime(this.#store), hours);
  }

  /**
   * Returns a function that yields the matching events since its last call. The first call starts
   * at `query.since`, or else at the present end of the history. After an error, call it again.
   */
  async follow(query: HistoryQuery): Promise<() => AsyncGenerator<MailEvent>> {
    const store = this.#store;
    const matches = eventMatcher(query);
    const { since } = query;
    const start = since === undefined ? null : `${Math.max(0, Math.floor(since) - 1)}-0`;
    const positions = new Map<string, string>();
    for (const key of [this.#keys.events, this.#keys.refusals, this.#keys.unmatched]) {
      positions.set(key, start ?? (await readLastId(store, key)));
    }
    return async function* () {
      for (const [key, position] of positions) {
        for await (const page of readPages(store, key, position, PAGE_EVENTS)) {
          positions.set(key, page.at(-1)!.id);
          yield* decodeEvents(page).filter(matches).map(withUniqueId);
        }
      }
    };
  }

  async #yieldIfDue(): Promise<void> {
    if (this.#clock.monotonic() < this.#yieldAt) return;
    await pause(this.#clock, 0);
    this.#yieldAt = this.#clock.monotonic() + SLICE_MS;
  }
}

/** Tells the reader of an empty result how far back the history reaches. */
export function describeReach(oldestAt: number | null): string {
  return oldestAt === null
    ? 'the history is empty'
    : `the history reaches back to ${new Date(oldestAt).toISOString()}`;
}

function withUniqueId(event: MailEvent): MailEvent {
  const offset = ID_OFFSETS[event.type];
  return offset === undefined ? event : { ...event, id: advanceId(event.id, offset) };
}
