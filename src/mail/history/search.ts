// A history search. It walks the matching events from the newest to the oldest, a few segments at a
// time, and lists each message at its newest matching event.

import { isFinal } from './events.js';
import type { HistoryPage, MailEvent, MessageHistory } from './history-types.js';
import { eventMatcher, type HistoryQuery } from './query.js';
import type { IndexSegment } from './segments.js';
import { compareIds } from './streams.js';
import { timelineOf } from './timeline.js';
import { CONCURRENT_SEGMENTS, type HistoryView } from './view.js';

/**
 * A cursor has two stream IDs: the end of the history when the search began, and the position
 * reached. The first keeps new events from moving a message to a page that was already returned.
 */
export const CURSOR_PATTERN = /^\d{1,16}-\d{1,16}_\d{1,16}-\d{1,16}$/;
const AFTER_ALL = `${Number.MAX_SAFE_INTEGER}-0`;
const SEGMENTS_PER_PAGE_MAX = 200;
const MESSAGES_PER_PAGE_MAX = 1_000;
/** Bounds the sets that only save repeated work. */
const REMEMBERED_MAX = 100_000;

export interface SearchSources {
  readonly view: HistoryView;
  /** Refusals and unmatched reports, which belong to no message. Oldest first. */
  readonly refusals: readonly MailEvent[];
  readonly timelines: (queueIds: readonly string[]) => Promise<MessageHistory[]>;
}

/** A position in the walk, with the message that is listed there. */
interface WalkStep {
  readonly id: string;
  readonly message?: MessageHistory;
}

export class HistorySearch {
  readonly #sources: SearchSources;
  readonly #query: HistoryQuery;
  readonly #matches: (event: MailEvent) => boolean;
  readonly #newestId: string;
  readonly #beforeId: string;
  /** Messages that the rest of the walk will not list. */
  readonly #passed = new Set<string>();
  /** Recipients whose final event the walk has passed. */
  readonly #settled = new Set<string>();

  constructor(sources: SearchSources, query: HistoryQuery, cursor?: string) {
    const [newestId = sources.view.lastId, beforeId = AFTER_ALL] = cursor?.split('_') ?? [];
    this.#sources = sources;
    this.#query = query;
    this.#matches = eventMatcher(query);
    this.#newestId = newestId;
    this.#beforeId = beforeId;
  }

  /** Yields `limit` messages in all, in at least one page. A page ends when its budget is spent. */
  async *pages(limit: number): AsyncGenerator<Pick<HistoryPage, 'messages' | 'next'>> {
    const { view } = this.#sources;
    let messages: MessageHistory[] = [];
    let left = limit;
    let reachedId = this.#beforeId;
    let readsMax = SEGMENTS_PER_PAGE_MAX;
    for await (const steps of this.#walk()) {
      for (const { id, message } of steps) {
        if (message === undefined) reachedId = id;
        // Only the end of a batch checks the reads, which ensures progress.
        const isSpent = message
          ? left === 0 || messages.length === MESSAGES_PER_PAGE_MAX
          : view.segmentReads >= readsMax;
        if (isSpent) {
          yield { messages, next: `${this.#newestId}_${reachedId}` };
          if (left === 0) return;
          messages = [];
          readsMax = view.segmentReads + SEGMENTS_PER_PAGE_MAX;
        }
        if (message === undefined) continue;
        messages.push(message);
        left -= 1;
        reachedId = id;
      }
    }
    yield { messages, next: null };
  }

  /** Yields batches of steps, newest first. */
  async *#walk(): AsyncGenerator<WalkStep[]> {
    const refusals = this.#sources.refusals
      .filter((event) => this.#isCandidate(event))
      .map((event) => ({ id: event.id, message: timelineOf([event]) }));
    for await (const segments of this.#segmentBatches()) {
      const endId = segments.at(-1)!.firstId;
      const older = refusals.findLastIndex(({ id }) => compareIds(id, endId) < 0);
      const steps = [...(await this.#listedIn(segments)), ...refusals.splice(older + 1)];
      yield [...steps.sort((a, b) => compareIds(b.id, a.id)), { id: endId }];
    }
    yield refusals.reverse();
  }

  /** The batches grow, so that a short page reads little. */
  async *#segmentBatches(): AsyncGenerator<IndexSegment[]> {
    let batch: IndexSegment[] = [];
    let size = 1;
    for await (const segment of this.#sources.view.segmentsFor(this.#query)) {
      if (compareIds(segment.firstId, this.#beforeId) < 0) batch.push(segment);
      if (batch.length < size) continue;
      yield batch;
      batch = [];
      size = Math.min(2 * size, CONCURRENT_SEGMENTS);
    }
    if (batch.length > 0) yield batch;
  }

  async #listedIn(segments: readonly IndexSegment[]): Promise<WalkStep[]> {
    const { view, timelines } = this.#sources;
    for (const set of [this.#passed, this.#settled]) if (set.size > REMEMBERED_MAX) set.clear();
    const candidates = (await view.eventsIn(segments)).filter(
      (event) =>
        !this.#isSuperseded(event) && !this.#passed.has(event.queueId) && this.#isCandidate(event),
    );
    if (candidates.length === 0) return [];
    const eventIds = new Set(candidates.map(({ id }) => id));
    const steps: WalkStep[] = [];
    for (const message of await timelines([...new Set(candidates.map(({ queueId }) => queueId))])) {
      const step = this.#stepOf(message);
      if (step !== null && eventIds.has(step.id)) steps.push(step);
      const isAhead = step !== null && compareIds(step.id, segments.at(-1)!.firstId) < 0;
      if (!isAhead) this.#passed.add(message.id);
    }
    return steps;
  }

  #isCandidate(event: MailEvent): boolean {
    return compareIds(event.id, this.#beforeId) < 0 && this.#matches(event);
  }

  /** Lets a search for waiting recipients skip delivered mail without reading its timelines. */
  #isSuperseded({ type, queueId, to }: MailEvent): boolean {
    const { outcomes } = this.#query;
    if (outcomes === undefined) return false;
    const recipient = `${queueId} ${to}`;
    if (!isFinal(type)) return this.#settled.has(recipient);
    if (!outcomes.includes(type)) this.#settled.add(recipient);
    return false;
  }

  /** Null if no recipient of the message matches. */
  #stepOf(message: MessageHistory): WalkStep | null {
    const { outcomes } = this.#query;
    const isMatch = (event: MailEvent): boolean =>
      compareIds(event.id, this.#newestId) <= 0 && this.#matches(event);
    const recipients = message.recipients.filter(
      ({ outcome, events }) => (outcomes?.includes(outcome) ?? true) && events.some(isMatch),
    );
    const ids = recipients.map(({ events }) => events.findLast(isMatch)!.id).sort(compareIds);
    return ids.length === 0 ? null : { id: ids.at(-1)!, message: { ...message, recipients } };
  }
}
