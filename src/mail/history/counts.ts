// Event counts over time. They are stored when events are indexed and kept for a week, even if the
// events are trimmed earlier.

import { DELIVERY_EVENT_TYPES, decodeEvents, isDeliveryEvent } from './events.js';
import type { HistoryBucket, HistoryCounts, MailEvent } from './history-types.js';
import { SEGMENT_EVENTS } from './segments.js';
import { type HistoryCommands, type HistoryKeys, readLastId, readPages } from './streams.js';

export const COUNTED_HOURS_MAX = 168;
const HOUR_MS = 3_600_000;
export const COUNTED_MS = COUNTED_HOURS_MAX * HOUR_MS;
const STORED_STEP_MS = 300_000;
const BUCKETS_MAX = 288;

export class EventCounter {
  readonly #stepMs: number;
  readonly #buckets = new Map<number, HistoryBucket>();

  constructor(stepMs = STORED_STEP_MS) {
    this.#stepMs = stepMs;
  }

  bucketAt(time: number): HistoryBucket {
    const at = time - (time % this.#stepMs);
    let bucket = this.#buckets.get(at);
    if (bucket === undefined) {
      bucket = { at, accepted: 0, delivered: 0, deferred: 0, bounced: 0, expired: 0 };
      this.#buckets.set(at, bucket);
    }
    return bucket;
  }

  add(events: readonly MailEvent[]): void {
    for (const { type, at } of events) if (isDeliveryEvent(type)) this.bucketAt(at)[type] += 1;
  }

  /** Adds the stored counts, starting with the bucket that contains `since`. */
  async load(store: HistoryCommands, keys: HistoryKeys, since: number): Promise<void> {
    const stored = await store.command(
      'zrangebyscore',
      keys.counts,
      this.bucketAt(since).at,
      '+inf',
    );
    for (const text of stored as string[]) {
      const [time = 0, ...counts] = text.split(' ').map(Number);
      const bucket = this.bucketAt(time);
      for (const [at, type] of DELIVERY_EVENT_TYPES.entries()) bucket[type] += counts[at] ?? 0;
    }
  }

  /** The score and member of each bucket. */
  encode(): (number | string)[] {
    return [...this.#buckets].flatMap(([at, bucket]) => [
      at,
      [at, ...DELIVERY_EVENT_TYPES.map((type) => bucket[type])].join(' '),
    ]);
  }
}

export async function readCounts(
  store: HistoryCommands,
  keys: HistoryKeys,
  now: number,
  hours: number,
): Promise<HistoryCounts> {
  const spanMs = hours * HOUR_MS;
  const stepMs = Math.ceil(spanMs / BUCKETS_MAX / STORED_STEP_MS) * STORED_STEP_MS;
  const length = Math.ceil(spanMs / stepMs);
  const since = Math.floor(now) - (length - 1) * stepMs;
  const counter = new EventCounter(stepMs);
  const [indexed] = await Promise.all([
    readLastId(store, keys.index),
    counter.load(store, keys, since),
  ]);
  for await (const page of readPages(store, keys.events, indexed, SEGMENT_EVENTS)) {
    counter.add(decodeEvents(page));
  }
  return {
    stepMs,
    buckets: Array.from({ length }, (_, at) => counter.bucketAt(since + at * stepMs)),
  };
}
