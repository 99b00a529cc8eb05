// Tails a queue's event stream (lua/following.lua) on a dedicated connection.

import type { Clock } from '../../platform/time/clock.js';
import { pause } from '../../platform/time/deadline.js';
import { isTemporary } from '../calls/store-errors.js';
import { TIMES } from '../calls/times.js';
import type { QueueKeys } from './keys.js';
import { type JobStore, pollIntervalMs, storeTime, type Waiter } from './store.js';

export interface StoredEvent {
  readonly event: string;
  readonly id: string;
  /** The result, progress or failure reason. Null if it was too large for the stream. */
  readonly text: string | null;
  /** Event time in ms, on the store's clock. */
  readonly at: number;
}

type RawEvent = readonly [id: string, fields: readonly string[]];
/** With its RESP3 reply mapping, ioredis returns an object. */
type ReadReply = [key: string, RawEvent[]][] | Record<string, RawEvent[]> | null;

const READ_COUNT = 1_000;
const STREAM_START = '0-0';

export class EventFeed {
  readonly #store: JobStore;
  readonly #key: string;
  readonly #clock: Clock;
  readonly #onOutage: () => void;
  #waiter: Waiter | null = null;
  #isClosed = false;
  /** The id of the last entry that was read; null before the first call. */
  #lastId: string | null = null;
  /** When that entry was read, in monotonic ms. */
  #lastReadAt = 0;
  /** True after a timeout or a lost connection, when the stream may be a different one. */
  #isInDoubt = false;
  #abortRead: (error: Error) => void = () => {};

  /** `onOutage` is called whenever the store is unavailable for a read. */
  constructor(store: JobStore, keys: QueueKeys, clock: Clock, onOutage = (): void => {}) {
    this.#onOutage = onOutage;
    this.#store = store;
    this.#key = keys.named('events');
    this.#clock = clock;
  }

  /** Records the current end of the stream. next() returns the events after it. */
  async start(): Promise<void> {
    if (this.#lastId !== null) return;
    const newest = await this.#newestIdUpTo('+');
    if (this.#lastId === null) this.#advanceTo(newest);
  }

  /**
   * Returns the next events in order, or an empty list after a timeout or store error. An outage
   * can lose events, because the stream is capped.
   */
  async next(): Promise<readonly StoredEvent[]> {
    try {
      await this.start();
      if (this.#isInDoubt && !this.#isClosed) await this.#rewindIfRecreated();
      const entries = await this.#readEntries(pollIntervalMs(this.#store));
      if (entries.length > 0) this.#advanceTo(entries.at(-1)![0]);
      else this.#isInDoubt = true;
      return entries.map(parseEvent);
    } catch (error) {
      this.#isInDoubt = true;
      if (this.#isClosed) return [];
      if (isTemporary(error)) this.#onOutage();
      await pause(this.#clock, TIMES.retryMax);
      return [];
    }
  }

  /** Closes the connection, which unblocks next(). */
  close(): void {
    this.#isClosed = true;
    this.#waiter?.close();
  }

  #advanceTo(id: string): void {
    this.#lastId = id;
    this.#lastReadAt = this.#clock.monotonic();
  }

  /** A lost connection is replaced, because its client would repeat the read with the old id. */
  #openWaiter(): Waiter {
    const waiter = this.#store.openWaiter();
    waiter.onLost?.(() => {
      if (this.#waiter !== waiter) return;
      this.#waiter = null;
      this.#isInDoubt = true;
      this.#abortRead(new Error('the connection was closed'));
      if (!this.#isClosed) waiter.close();
    });
    return waiter;
  }

  async #readEntries(ms: number): Promise<readonly RawEvent[]> {
    if (this.#isClosed) return [];
    this.#waiter ??= this.#openWaiter();
    const last = this.#lastId ?? STREAM_START;
    if (this.#waiter.ask === undefined) {
      await pause(this.#clock, Math.min(ms, TIMES.retryMax));
      const range = ['xrange', this.#key, `(${last}`, '+', 'COUNT', READ_COUNT] as const;
      return (await this.#store.command(...range)) as readonly RawEvent[];
    }
    const read = ['xread', 'COUNT', READ_COUNT, 'BLOCK', ms, 'STREAMS', this.#key, last] as const;
    const asked = this.#waiter.ask(ms, ...read) as Promise<ReadReply>;
    const reply = await new Promise<ReadReply>((resolve, reject) => {
      this.#abortRead = reject;
      asked.then(resolve, reject);
    });
    if (reply === null) return [];
    return (Array.isArray(reply) ? reply[0]?.[1] : Object.values(reply)[0]) ?? [];
  }

  /**
   * A stream that was recreated under an earlier clock has new events with lower ids. A stream that
   * was restored has old events there, so this rewinds only to the time of the last read.
   */
  async #rewindIfRecreated(): Promise<void> {
    let id = await this.#newestIdUpTo(this.#lastId ?? STREAM_START);
    if (id !== this.#lastId && id !== STREAM_START) {
      const now = await storeTime(this.#store);
      const readAt = Math.max(0, Math.floor(now - (this.#clock.monotonic() - this.#lastReadAt)));
      if (readAt < Number.parseInt(id, 10)) id = await this.#newestIdUpTo(String(readAt));
    }
    this.#lastId = id;
    this.#isInDoubt = false;
  }

  async #newestIdUpTo(end: string): Promise<string> {
    const range = ['xrevrange', this.#key, end, '-', 'COUNT', 1] as const;
    const entries = (await this.#store.command(...range)) as readonly RawEvent[];
    return entries[0]?.[0] ?? STREAM_START;
  }
}

function parseEvent([at, fields]: RawEvent): StoredEvent {
  const [, event = '', , id = '', kind, text = ''] = fields;
  return { event, id, text: kind === 'large' ? null : text, at: Number.parseInt(at, 10) };
}
