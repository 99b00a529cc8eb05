// Job events from all producers and workers of a queue. Scripts record events only while the queue
// has a subscriber, so each subscriber renews its subscription every ten seconds, and as soon as
// the store is back after an outage.

import { EventEmitter } from 'node:events';
import { aSignal, requireOptions } from '../../base/library/options.js';
import type { Clock } from '../../platform/time/clock.js';
import { pause } from '../../platform/time/deadline.js';
import { isTemporary } from '../calls/store-errors.js';
import { TIMES } from '../calls/times.js';
import { EventFeed, type StoredEvent } from './event-feed.js';
import { writeEvenIfFull } from './full-store.js';
import type { QueueKeys } from './keys.js';
import { decodeResult } from './results.js';
import { type JobStore, lifecycleOf } from './store.js';
import { SUBSCRIPTION_TTL_MS, subscribers } from './subscribers.js';

const EVENT_NAMES = [
  'added',
  'started',
  'progressed',
  'completed',
  'failed',
  'died',
  'removed',
] as const;

export type JobEventName = (typeof EVENT_NAMES)[number];

export interface JobEvent<Result = unknown> {
  readonly event: JobEventName;
  readonly id: string;
  /** Event time in ms, on the store's clock. */
  readonly at: number;
  /** Set on `completed` events of jobs that keep their result. */
  readonly result?: Result;
  /** Set on `progressed` events. */
  readonly progress?: unknown;
  /** Set on `failed` and `died` events. */
  readonly reason?: string;
}

type EventMap<Result> = { [Name in JobEventName]: [JobEvent<Result>] };

const RENEW_INTERVAL_MS = SUBSCRIPTION_TTL_MS / 3;

export interface ReadOptions {
  /** Stops the iteration. */
  readonly signal?: AbortSignal;
}

/**
 * Emits each job event under its name, and is an async iterable of all future events.
 *
 * @example
 * queue.events.on('failed', ({ id, reason }) => console.warn(id, reason));
 * await queue.events.ready();
 */
export class JobEvents<Result = unknown> extends EventEmitter<EventMap<Result>> {
  readonly #store: JobStore;
  readonly #keys: QueueKeys;
  readonly #clock: Clock;
  readonly #closeController = new AbortController();
  /** Stops the reader that feeds on(). Null while there are no listeners. */
  #emitController: AbortController | null = null;
  #subscriptionsReady: Promise<unknown> = Promise.resolve();

  constructor(store: JobStore, keys: QueueKeys, clock: Clock) {
    super();
    this.#store = store;
    this.#keys = keys;
    this.#clock = clock;
    // A listener does not keep its queue from being garbage collected.
    lifecycleOf(store).onClose(this, () => this.close());
    this.#trackListeners();
  }

  override removeAllListeners(name?: JobEventName): this {
    if (name !== undefined) return super.removeAllListeners(name);
    super.removeAllListeners();
    this.#trackListeners();
    return this;
  }

  /** Resolves once all current listeners and iterators are subscribed. */
  async ready(): Promise<void> {
    await this.#subscriptionsReady;
  }

  /** All events from now on, in order. */
  read(options: ReadOptions = {}): AsyncGenerator<JobEvent<Result>, void, void> {
    requireOptions('E_JOB', 'read(options)', options, { signal: aSignal });
    const { signal } = options;
    const stop = AbortSignal.any([
      this.#closeController.signal,
      ...(signal === undefined ? [] : [signal]),
    ]);
    const renew = this.#renewer(stop);
    const feed = new EventFeed(this.#store, this.#keys, this.#clock, renew);
    const started = this.#renewSubscription()
      .then(() => feed.start())
      .catch(() => {});
    this.#subscriptionsReady = Promise.all([this.#subscriptionsReady, started]);
    return this.#tailEvents(feed, started, stop, renew);
  }

  [Symbol.asyncIterator](): AsyncGenerator<JobEvent<Result>, void, void> {
    return this.read();
  }

  /** Stops all listeners and iterators. */
  close(): void {
    this.#closeController.abort();
  }

  async *#tailEvents(
    feed: EventFeed,
    started: Promise<void>,
    stop: AbortSignal,
    renew: () => void,
  ): AsyncGenerator<JobEvent<Result>, void, void> {
    const timer = this.#clock.every(RENEW_INTERVAL_MS, renew);
    // The caller may never ask for the next event, and then `finally` does not run.
    const close = (): void => {
      subscribers.delete(stop);
      timer.cancel();
      feed.close();
    };
    stop.addEventListener('abort', close);
    subscribers.add(stop);
    try {
      await started;
      while (!stop.aborted) {
        for (const event of await feed.next()) {
          if (stop.aborted) return;
          if (isEvent(event.event)) yield await this.#toJobEvent(event, event.event);
        }
      }
    } finally {
      stop.removeEventListener('abort', close);
      close();
    }
  }

  /** Returns a function that starts a renewal, which is repeated until the store answers. */
  #renewer(stop: AbortSignal): () => void {
    let isPending = false;
    const renew = async (): Promise<void> => {
      isPending = true;
      while (!stop.aborted && (await this.#renewSubscription().then(() => false, isTemporary))) {
        await pause(this.#clock, TIMES.retryMax);
      }
      isPending = false;
    };
    return () => void (isPending || renew());
  }

  /** Extends the deadline until which scripts record events. */
  async #renewSubscription(): Promise<void> {
    const [seconds] = (await this.#store.command('time')) as [string, string];
    const until = Number(seconds) * 1_000 + SUBSCRIPTION_TTL_MS;
    await writeEvenIfFull(this.#store, 'hset', this.#keys.named('settings'), 'listened', until);
  }

  async #toJobEvent({ id, at, text }: StoredEvent, event: JobEventName): Promise<JobEvent<Result>> {
    const start = { event, id, at };
    if (event === 'failed' || event === 'died') return { ...start, reason: text ?? '' };
    if (event !== 'completed' && event !== 'progressed') return start;
    const key = this.#keys.result(id);
    const value = text ?? ((await this.#store.command('get', key).catch(() => '')) as string);
    if (!value) return start;
    if (event === 'progressed') return { ...start, progress: JSON.parse(value.slice(1)) };
    return value.startsWith('!') ? start : { ...start, result: decodeResult(id, value) as Result };
  }

  /** Reads events while there are listeners. */
  #trackListeners(): void {
    (this as EventEmitter).on('newListener', (name: string) => this.#startEmitting(name));
    (this as EventEmitter).on('removeListener', () => this.#stopIfUnused());
  }

  #startEmitting(name: string): void {
    if (!isEvent(name) || this.#emitController !== null) return;
    this.#emitController = new AbortController();
    void this.#emitAll(this.read({ signal: this.#emitController.signal }));
  }

  #stopIfUnused(): void {
    if (EVENT_NAMES.some((name) => this.listenerCount(name) > 0)) return;
    this.#emitController?.abort();
    this.#emitController = null;
  }

  async #emitAll(events: AsyncIterable<JobEvent<Result>>): Promise<void> {
    for await (const event of events) {
      try {
        (this as EventEmitter).emit(event.event, event);
      } catch (error) {
        // A listener's exception becomes an unhandled rejection, and later events still arrive.
        void Promise.reject(error);
      }
    }
  }
}

function isEvent(name: string): name is JobEventName {
  return EVENT_NAMES.includes(name as JobEventName);
}
