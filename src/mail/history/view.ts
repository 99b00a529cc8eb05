// One reader's view of the history. It loads the index from the newest segment backwards, as far as
// needed, and caches events. Events that no node has indexed yet are indexed in memory.

import { BoundedMap } from '../../base/collections/bounded-map.js';
import { decodeEvents } from './events.js';
import type { MailEvent } from './history-types.js';
import { conditionsOf, type HistoryQuery } from './query.js';
import {
  buildSegment,
  decodeSegment,
  type IndexSegment,
  queueIdHashes,
  queueIdMatcher,
  SEGMENT_EVENTS,
  segmentMatcher,
} from './segments.js';
import {
  BEFORE_ALL,
  type HistoryCommands,
  type HistoryKeys,
  readBackwards,
  readPages,
  readRange,
  timeOf,
} from './streams.js';

const INDEX_PAGE_SEGMENTS = 256;
export const CONCURRENT_SEGMENTS = 8;
/** Enough for a history of the default size. */
const CACHED_SEGMENTS_MAX = 768;
/** The `accepted` events of a message come first, and lie within this time of each other. */
const ACCEPTANCE_MS_MAX = 60_000;

export class HistoryView {
  readonly #store: HistoryCommands;
  readonly #keys: HistoryKeys;
  readonly #yieldIfDue: () => Promise<void>;
  /** The loaded pages of the index. Pages and their segments are sorted newest first. */
  readonly #index: IndexSegment[][] = [];
  #isIndexComplete = false;
  /** The segments after the end of the index, oldest first. */
  readonly #tail: IndexSegment[] = [];
  /** Least recently used first. */
  readonly #cache = new BoundedMap<readonly MailEvent[], IndexSegment>(CACHED_SEGMENTS_MAX);
  /** The number of segments that were read from the store. */
  segmentReads = 0;

  private constructor(store: HistoryCommands, keys: HistoryKeys, yieldIfDue: () => Promise<void>) {
    this.#store = store;
    this.#keys = keys;
    this.#yieldIfDue = yieldIfDue;
  }

  /** `yieldIfDue` is awaited between the parts of work that needs no command. */
  static async open(
    store: HistoryCommands,
    keys: HistoryKeys,
    yieldIfDue = async (): Promise<void> => {},
  ): Promise<HistoryView> {
    const view = new HistoryView(store, keys, yieldIfDue);
    await view.#loadIndexPage();
    await view.catchUp();
    return view;
  }

  get lastId(): string {
    return (this.#tail.at(-1) ?? this.#index[0]?.[0])?.lastId ?? BEFORE_ALL;
  }

  /** Extends the view to the end of the stream. */
  async catchUp(): Promise<void> {
    const pages = readPages(this.#store, this.#keys.events, this.lastId, SEGMENT_EVENTS);
    for await (const page of pages) this.#tail.push(buildSegment(page, decodeEvents(page), 0));
  }

  /** The segments that may contain a match, newest first. */
  async *segmentsFor(query: HistoryQuery): AsyncGenerator<IndexSegment> {
    const { since = 0, until = Number.POSITIVE_INFINITY } = query;
    const mayMatch = segmentMatcher(conditionsOf(query));
    for await (const page of this.#pages()) {
      for (const segment of page) {
        if (timeOf(segment.lastId) < since) return;
        if (timeOf(segment.firstId) <= until && mayMatch(segment)) yield segment;
      }
    }
  }

  /** The events of a few consecutive results of segmentsFor(), newest first. */
  async eventsIn(segments: readonly IndexSegment[]): Promise<MailEvent[]> {
    return (await Promise.all(segments.map((segment) => this.#load(segment)))).flat();
  }

  /** All events of each message, oldest first. One pass over the index serves all messages. */
  async eventsOfEach(queueIds: readonly string[]): Promise<Map<string, MailEvent[]>> {
    const found = new Map(queueIds.map((id) => [id, [] as MailEvent[]]));
    const acceptedAt = new Map<string, number>();
    let open = queueIds;
    let mayMatch = queueIdMatcher(open);
    for await (const page of this.#pages()) {
      const candidates = page.filter(mayMatch);
      while (candidates.length > 0) {
        for (const event of await this.eventsIn(candidates.splice(0, CONCURRENT_SEGMENTS))) {
          const events = found.get(event.queueId);
          events?.push(event);
          if (events && event.type === 'accepted') acceptedAt.set(event.queueId, event.at);
        }
        await this.#yieldIfDue();
      }
      const reachedAt = timeOf(page.at(-1)!.firstId);
      const left = open.filter((id) => (acceptedAt.get(id) ?? 0) - ACCEPTANCE_MS_MAX <= reachedAt);
      if (left.length === 0) break;
      if (left.length < open.length) mayMatch = queueIdMatcher(left);
      open = left;
    }
    for (const events of found.values()) events.reverse();
    return found;
  }

  /** All events of a message, oldest first. */
  async eventsOf(queueId: string): Promise<MailEvent[]> {
    return (await this.eventsOfEach([queueId])).get(queueId)!;
  }

  /** All segments, newest first. No page is empty. */
  async *#pages(): AsyncGenerator<readonly IndexSegment[]> {
    if (this.#tail.length > 0) yield this.#tail.toReversed();
    for (let at = 0; ; at += 1) {
      if (at === this.#index.length && !this.#isIndexComplete) await this.#loadIndexPage();
      if (at === this.#index.length) return;
      yield this.#index[at]!;
      await this.#yieldIfDue();
    }
  }

  async #loadIndexPage(): Promise<void> {
    const oldest = this.#index.at(-1)?.at(-1);
    const range = ['-', oldest === undefined ? '+' : `(${oldest.lastId}`] as const;
    const page = await readBackwards(this.#store, this.#keys.index, range, INDEX_PAGE_SEGMENTS);
    if (page.length > 0) this.#index.push(page.map(decodeSegment));
    this.#isIndexComplete = page.length < INDEX_PAGE_SEGMENTS;
  }

  /** Newest first. */
  async #load(segment: IndexSegment): Promise<readonly MailEvent[]> {
    let events = this.#cache.get(segment);
    if (events === undefined) {
      const range = [segment.firstId, segment.lastId] as const;
      const entries = await readRange(this.#store, this.#keys.events, range, SEGMENT_EVENTS);
      events = decodeEvents(entries).reverse();
      segment.queueIds ??= queueIdHashes(events);
      this.segmentReads += 1;
    }
    this.#cache.set(segment, events);
    return events;
  }
}
