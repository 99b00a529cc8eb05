// Tails a queue's event stream (lua/following.lua) on a dedicated connection.

import type { Clock } from '../../platform/clock.js';
import { pause } from '../../platform/deadline.js';
import type { QueueKeys } from './keys.js';
import { type JobStore, pollIntervalMs, type Waiter } from './store.js';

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
const RETRY_DELAY_MS = 200;
const STREAM_START = '0-0';

export class EventFeed {
  readonly #store: JobStore;
  readonly #key: string;
  readonly #clock: Clock;
  #waiter: Waiter | null = null;
  #isClosed = false;
  /** The id of the last entry that was read; null before the first call. */
  #lastId: string | null = null;

  constructor(store: JobStore, keys: QueueKeys, clock: Clock) {
    this.#store = store;
    this.#key = keys.named('events');
    this.#clock = clock;
  }

  /** Records the current end of the stream. next() returns the events after it. */
  async start(): Promise<void> {
    this.#lastId ??= await this.#readNewestId();
  }

  /**
   * Returns the next events in order, or an empty list after a timeout or store error. An outage
   * can lose events, because the stream is capped.
   */
  async next(): Promise<readonly StoredEvent[]> {
    try {
      await this.start();
      const entries = await this.#readEntries(pollIntervalMs(this.#store));
      this.#lastId = entries.at(-1)?.[0] ?? this.#lastId;
      if (entries.length === 0) await this.#rewindIfRecreated();
      return entries.map(parseEvent);
    } catch {
      if (!this.#isClosed) await pause(this.#clock, RETRY_DELAY_MS);
      return [];
    }
  }

  /** Closes the connection, which unblocks next(). */
  close(): void {
    this.#isClosed = true;
    this.#waiter?.close();
  }

  async #readEntries(ms: number): Promise<readonly RawEvent[]> {
    if (this.#isClosed) return [];
    this.#waiter ??= this.#store.openWaiter();
    const last = this.#lastId ?? STREAM_START;
    if (this.#waiter.ask === undefined) {
      await pause(this.#clock, Math.min(ms, RETRY_DELAY_MS));
      const range = ['xrange', this.#key, `(${last}`, '+', 'COUNT', READ_COUNT] as const;
      return (await this.#store.command(...range)) as readonly RawEvent[];
    }
    const read = ['xread', 'COUNT', READ_COUNT, 'BLOCK', ms, 'STREAMS', this.#key, last] as const;
    const reply = (await this.#waiter.ask(ms, ...read)) as ReadReply;
    if (reply === null) return [];
    return (Array.isArray(reply) ? reply[0]?.[1] : Object.values(reply)[0]) ?? [];
  }

  /** Rewinds if the stream was deleted and recreated with lower ids. */
  async #rewindIfRecreated(): Promise<void> {
    const newest = await this.#readNewestId();
    if (isBefore(newest, this.#lastId ?? STREAM_START)) this.#lastId = newest;
  }

  async #readNewestId(): Promise<string> {
    const range = ['xrevrange', this.#key, '+', '-', 'COUNT', 1] as const;
    const entries = (await this.#store.command(...range)) as readonly RawEvent[];
    return entries[0]?.[0] ?? STREAM_START;
  }
}

function parseEvent([at, fields]: RawEvent): StoredEvent {
  const [, event = '', , id = '', kind, text = ''] = fields;
  return { event, id, text: kind === 'large' ? null : text, at: Number.parseInt(at, 10) };
}

function isBefore(one: string, other: string): boolean {
  const [ms = 0, seq = 0] = one.split('-').map(Number);
  const [otherMs = 0, otherSeq = 0] = other.split('-').map(Number);
  return ms < otherMs || (ms === otherMs && seq < otherSeq);
}
