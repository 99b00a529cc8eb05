// Reads the stream of events of a queue (lua/following.lua) from now on, on a connection of its
// own.

import type { Clock } from '../../platform/clock.js';
import { pause } from '../../platform/deadline.js';
import type { QueueKeys } from './keys.js';
import { type JobStore, lookMsOf, type Waiter } from './store.js';

export interface StoredEvent {
  readonly event: string;
  readonly id: string;
  /** Null if it is too large for an event. */
  readonly text: string | null;
  /** By the clock of the store, ms. */
  readonly at: number;
}

type Entry = readonly [id: string, fields: readonly string[]];

const COUNT = 1_000;
const PAUSE_MS = 200;
const NOTHING = '0-0';

export class EventFeed {
  readonly #store: JobStore;
  readonly #key: string;
  readonly #clock: Clock;
  #waiter: Waiter | null = null;
  #closed = false;
  /** The id of the last entry that was read; null before the first call. */
  #last: string | null = null;

  constructor(store: JobStore, keys: QueueKeys, clock: Clock) {
    this.#store = store;
    this.#key = keys.named('events');
    this.#clock = clock;
  }

  /** From here on no event is missed. */
  async start(): Promise<void> {
    this.#last ??= await this.#newest();
  }

  /**
   * The next events, in order; none if there are none for a while, or if the store cannot be
   * reached. Then some may be missing: the stream has a limited length, and a store can lose it.
   */
  async next(): Promise<readonly StoredEvent[]> {
    try {
      await this.start();
      const entries = await this.#read(lookMsOf(this.#store));
      this.#last = entries.at(-1)?.[0] ?? this.#last;
      if (entries.length === 0) await this.#goBack();
      return entries.map(eventOf);
    } catch {
      if (!this.#closed) await pause(this.#clock, PAUSE_MS);
      return [];
    }
  }

  /** Ends next(). */
  close(): void {
    this.#closed = true;
    this.#waiter?.close();
  }

  async #read(ms: number): Promise<readonly Entry[]> {
    if (this.#closed) return [];
    this.#waiter ??= this.#store.openWaiter();
    const last = this.#last ?? NOTHING;
    if (this.#waiter.ask === undefined) {
      await pause(this.#clock, Math.min(ms, PAUSE_MS));
      const range = ['xrange', this.#key, `(${last}`, '+', 'COUNT', COUNT] as const;
      return (await this.#store.command(...range)) as readonly Entry[];
    }
    const read = ['xread', 'COUNT', COUNT, 'BLOCK', ms, 'STREAMS', this.#key, last] as const;
    const reply = (await this.#waiter.ask(ms, ...read)) as readonly [[string, Entry[]]] | null;
    return reply?.[0][1] ?? [];
  }

  /** A stream that was deleted begins again, perhaps with lower ids. */
  async #goBack(): Promise<void> {
    const newest = await this.#newest();
    if (isBefore(newest, this.#last ?? NOTHING)) this.#last = newest;
  }

  async #newest(): Promise<string> {
    const range = ['xrevrange', this.#key, '+', '-', 'COUNT', 1] as const;
    const entries = (await this.#store.command(...range)) as readonly Entry[];
    return entries[0]?.[0] ?? NOTHING;
  }
}

function eventOf([at, fields]: Entry): StoredEvent {
  const [, event = '', , id = '', kind, text = ''] = fields;
  return { event, id, text: kind === 'large' ? null : text, at: Number.parseInt(at, 10) };
}

function isBefore(one: string, other: string): boolean {
  const [ms = 0, seq = 0] = one.split('-').map(Number);
  const [otherMs = 0, otherSeq = 0] = other.split('-').map(Number);
  return ms < otherMs || (ms === otherMs && seq < otherSeq);
}
