// Tells what happens to the jobs of a queue, whoever adds and does them. Steps record events only
// while somebody listens, so each listener says so every ten seconds.

import { EventEmitter } from 'node:events';
import type { Clock } from '../../platform/clock.js';
import { EventFeed, type StoredEvent } from './event-feed.js';
import { writeEvenIfFull } from './full-store.js';
import type { QueueKeys } from './keys.js';
import { resultOf } from './results.js';
import type { JobStore } from './store.js';

const EVENTS = [
  'added',
  'started',
  'progressed',
  'completed',
  'failed',
  'died',
  'removed',
] as const;

export type JobEventName =
  | ('added' | 'started' | 'progressed' | 'completed')
  | ('failed' | 'died' | 'removed');

export interface JobEvent<Result = unknown> {
  readonly event: JobEventName;
  /** That of the job. */
  readonly id: string;
  /** By the clock of the store, ms. */
  readonly at: number;
  /** With `completed`, if the job keeps its result. */
  readonly result?: Result;
  /** With `progressed`. */
  readonly progress?: unknown;
  /** With `failed` and `died`. */
  readonly reason?: string;
}

type EventMap<Result> = { [Name in JobEventName]: [JobEvent<Result>] };

const SAY_MS = 10_000;
const SILENT_MS = 3 * SAY_MS;

export interface ReadOptions {
  /** Ends the events. */
  readonly signal?: AbortSignal;
}

/** Emits each event by its name. Is also an async iterable of all events from now on. */
export class JobEvents<Result = unknown> extends EventEmitter<EventMap<Result>> {
  readonly #store: JobStore;
  readonly #keys: QueueKeys;
  readonly #clock: Clock;
  readonly #closing = new AbortController();
  /** Ends the reading for on(); null while nobody uses it. */
  #emitting: AbortController | null = null;
  #starts: Promise<unknown> = Promise.resolve();

  constructor(store: JobStore, keys: QueueKeys, clock: Clock) {
    super();
    this.#store = store;
    this.#keys = keys;
    this.#clock = clock;
    this.#notice();
  }

  override removeAllListeners(name?: JobEventName): this {
    if (name !== undefined) return super.removeAllListeners(name);
    super.removeAllListeners();
    this.#notice();
    return this;
  }

  /** Resolves when no event will be missed by those who listen or read now. */
  async ready(): Promise<void> {
    await this.#starts;
  }

  /** All events from now on, in order. */
  read({ signal }: ReadOptions = {}): AsyncGenerator<JobEvent<Result>, void, void> {
    const feed = new EventFeed(this.#store, this.#keys, this.#clock);
    const signals = [this.#closing.signal, ...(signal === undefined ? [] : [signal])];
    const stop = AbortSignal.any(signals);
    const started = this.#say()
      .then(() => feed.start())
      .catch(() => {});
    this.#starts = Promise.all([this.#starts, started]);
    return this.#follow(feed, started, stop);
  }

  [Symbol.asyncIterator](): AsyncGenerator<JobEvent<Result>, void, void> {
    return this.read();
  }

  /** Ends all events. */
  close(): void {
    this.#closing.abort();
  }

  async *#follow(
    feed: EventFeed,
    started: Promise<void>,
    stop: AbortSignal,
  ): AsyncGenerator<JobEvent<Result>, void, void> {
    const close = (): void => feed.close();
    stop.addEventListener('abort', close);
    const timer = this.#clock.every(SAY_MS, () => void this.#say().catch(() => {}));
    try {
      await started;
      while (!stop.aborted) {
        for (const event of await feed.next()) {
          if (stop.aborted) return;
          if (isEvent(event.event)) yield await this.#describe(event, event.event);
        }
      }
    } finally {
      timer.cancel();
      stop.removeEventListener('abort', close);
      feed.close();
    }
  }

  /** Steps record events until then. */
  async #say(): Promise<void> {
    const [seconds] = (await this.#store.command('time')) as [string, string];
    const until = Number(seconds) * 1_000 + SILENT_MS;
    await writeEvenIfFull(this.#store, 'hset', this.#keys.named('settings'), 'listened', until);
  }

  async #describe({ id, at, text }: StoredEvent, event: JobEventName): Promise<JobEvent<Result>> {
    const start = { event, id, at };
    if (event === 'failed' || event === 'died') return { ...start, reason: text ?? '' };
    if (event !== 'completed' && event !== 'progressed') return start;
    const key = this.#keys.result(id);
    const value = text ?? ((await this.#store.command('get', key).catch(() => '')) as string);
    if (!value) return start;
    if (event === 'progressed') return { ...start, progress: JSON.parse(value.slice(1)) };
    return value.startsWith('!') ? start : { ...start, result: resultOf(id, value) as Result };
  }

  /** Reads events while there are listeners. */
  #notice(): void {
    (this as EventEmitter).on('newListener', (name: string) => this.#listen(name));
    (this as EventEmitter).on('removeListener', () => this.#leave());
  }

  #listen(name: string): void {
    if (!isEvent(name) || this.#emitting !== null) return;
    this.#emitting = new AbortController();
    void this.#emitAll(this.read({ signal: this.#emitting.signal }));
  }

  #leave(): void {
    if (EVENTS.some((name) => this.listenerCount(name) > 0)) return;
    this.#emitting?.abort();
    this.#emitting = null;
  }

  async #emitAll(events: AsyncIterable<JobEvent<Result>>): Promise<void> {
    for await (const event of events) (this as EventEmitter).emit(event.event, event);
  }
}

function isEvent(name: string): name is JobEventName {
  return EVENTS.includes(name as JobEventName);
}
