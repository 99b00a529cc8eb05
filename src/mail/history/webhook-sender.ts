// Sends history events to one webhook, at least once. A node leases the webhook for a round, sends
// the next events and the due retries, and saves the progress. A failed event is retried on its own
// schedule, so it does not hold up the others. A node whose requests all fail backs off, which
// leaves the webhook to nodes that can reach it.

import { setMaxListeners } from 'node:events';
import { nextBackoffMs } from '../../base/backoff.js';
import { reasonOf } from '../../base/errors.js';
import { StoreUnavailableError } from '../../client/connection/store.js';
import type { Logger } from '../../observe/logger.js';
import type { Clock, Timer } from '../../platform/clock.js';
import { settledWithin } from '../../platform/deadline.js';
import { decodeEvents } from './events.js';
import { type HistoryCommands, type HistoryEntry, timeOf } from './streams.js';
import {
  type WebhookBacklog,
  type WebhookProgress,
  WebhookProgressStore,
  type WebhookRetry,
} from './webhook-progress.js';
import { postEvent, type WebhookTarget } from './webhook-request.js';

export interface WebhookOptions {
  readonly store: HistoryCommands;
  readonly namespace: string;
  readonly leaseMs: number;
  readonly clock: Clock;
  readonly log: Logger;
  readonly random: () => number;
  readonly onRequest: (webhook: string, result: 'sent' | 'failed') => void;
}

export interface WebhookStatus {
  readonly dropped: number;
  /** The age of the oldest event that has not been sent. */
  readonly lagMs: number;
}

const POLL_MS = 1_000;
const ROUND_EVENTS = 512;
const CONCURRENCY = 32;
/** New events wait in the stream while this many await a retry. */
const RETRIES_MAX = 512;
const RETRY_MS_MIN = 1_000;
const RETRY_MS_MAX = 600_000;
const NODE_BACKOFF_MS_MAX = 60_000;
/** A new webhook gets the events since this node configured it, but looks back at most this far. */
const LOOK_BACK_MS_MAX = 10_000;
const STOP_GRACE_MS = 1_000;
/** `endsAt` is in monotonic ms. */
const NO_PAUSE = { ms: 0, endsAt: 0 };

export class WebhookSender {
  /** For logs and metrics, which must not show the URL's path. */
  readonly name: string;
  readonly #target: WebhookTarget;
  readonly #options: WebhookOptions;
  readonly #progress: WebhookProgressStore;
  readonly #stopping = new AbortController();
  readonly #createdAt: number;
  #timer: Timer | null = null;
  #running = Promise.resolve();
  #backoffMs = 0;
  /** Each round rewrites the whole retry list, so failing retries pause. New events do not. */
  #retryPause = NO_PAUSE;
  #lastFailure = '';

  constructor(target: WebhookTarget, options: WebhookOptions) {
    this.#target = target;
    this.#options = options;
    this.#progress = new WebhookProgressStore(options.store, options.namespace, target.url);
    this.#createdAt = options.clock.monotonic();
    this.name = `${new URL(target.url).host}#${this.#progress.id}`;
    setMaxListeners(CONCURRENCY, this.#stopping.signal);
  }

  start(): void {
    this.#running = this.#run();
  }

  /** Aborts open requests. Their events are sent again. */
  async stop(): Promise<void> {
    this.#timer?.cancel();
    this.#stopping.abort();
    await settledWithin(this.#options.clock, this.#running, STOP_GRACE_MS);
  }

  async status(): Promise<WebhookStatus> {
    const backlog = await this.#progress.read(1);
    const { clock } = this.#options;
    // A webhook that the store refuses to register must not look up to date.
    if (backlog === null) return { dropped: 0, lagMs: clock.monotonic() - this.#createdAt };
    const now = clock.now();
    const times = [...backlog.entries, ...backlog.progress.retries].map(({ id }) => timeOf(id));
    return { dropped: backlog.progress.dropped, lagMs: now - Math.min(now, ...times) };
  }

  async #run(): Promise<void> {
    const delayMs = await this.#round().catch((error: unknown) => {
      if (error instanceof StoreUnavailableError) return POLL_MS;
      this.#logFailure(reasonOf(error));
      return this.#backOff();
    });
    if (this.#stopping.signal.aborted) return;
    this.#timer = this.#options.clock.after(delayMs, () => this.start());
  }

  /** Returns the delay until the next round. A round without work only reads. */
  async #round(): Promise<number> {
    const { clock, leaseMs } = this.#options;
    if (await this.#progress.isLeasedElsewhere()) return POLL_MS;
    const backlog = await this.#progress.read(ROUND_EVENTS);
    if (backlog === null) {
      await this.#progress.create(() =>
        Math.min(clock.monotonic() - this.#createdAt, LOOK_BACK_MS_MAX),
      );
      return 0;
    }
    const { version, progress, entries } = backlog;
    const isPaused = clock.monotonic() < this.#retryPause.endsAt;
    const due = isPaused ? [] : progress.retries.filter((retry) => isDue(retry, clock.now()));
    const hasNew = entries.length > 0 && progress.retries.length < RETRIES_MAX;
    if (!hasNew && due.length === 0) return entries.length > 0 ? this.#backOff() : POLL_MS;
    if (!(await this.#progress.lease(version, leaseMs))) return POLL_MS;
    const renew = (): void => void this.#progress.lease(version, leaseMs).catch(() => {});
    const renewal = clock.every(leaseMs / 3, renew);
    let isReachable: boolean;
    try {
      await this.#sendRetries(progress, due);
      isReachable = await this.#sendNew(backlog);
    } finally {
      renewal.cancel();
      await this.#progress.save(version, progress);
    }
    if (isReachable) return entries.length === ROUND_EVENTS ? 0 : POLL_MS;
    return this.#backOff();
  }

  #backOff(): number {
    this.#backoffMs = nextBackoffMs(this.#backoffMs, RETRY_MS_MIN, NODE_BACKOFF_MS_MAX);
    return this.#withJitter(this.#backoffMs);
  }

  /** Stops after a batch in which every request failed. */
  async #sendRetries(progress: WebhookProgress, due: WebhookRetry[]): Promise<void> {
    while (due.length > 0) {
      const batch = due.splice(0, CONCURRENCY);
      const entries = (
        await Promise.all(batch.map(({ id }) => this.#progress.readEntry(id)))
      ).flat();
      const { failedIds, hasOnlyFailures } = await this.#send(entries);
      progress.dropped += batch.length - entries.length;
      progress.retries = [
        ...progress.retries.filter((retry) => !batch.includes(retry)),
        ...batch
          .filter(({ id }) => failedIds.includes(id))
          .map(({ id, delayMs }) => this.#retryOf(id, delayMs)),
      ];
      if (hasOnlyFailures) return this.#pauseRetries();
    }
  }

  #pauseRetries(): void {
    const ms = nextBackoffMs(this.#retryPause.ms, RETRY_MS_MIN, NODE_BACKOFF_MS_MAX);
    this.#retryPause = { ms, endsAt: this.#options.clock.monotonic() + ms };
  }

  /** Stops and returns false if every request of a batch failed, or if too many events have. */
  async #sendNew({ progress, entries }: WebhookBacklog): Promise<boolean> {
    for (let at = 0; at < entries.length; at += CONCURRENCY) {
      if (progress.retries.length >= RETRIES_MAX) return false;
      const batch = entries.slice(at, at + CONCURRENCY);
      const { failedIds, hasOnlyFailures } = await this.#send(batch);
      progress.cursor = batch.at(-1)!.id;
      progress.position += batch.length;
      progress.retries.push(...failedIds.map((id) => this.#retryOf(id, 0)));
      if (hasOnlyFailures) return false;
    }
    return true;
  }

  async #send(
    entries: readonly HistoryEntry[],
  ): Promise<{ failedIds: string[]; hasOnlyFailures: boolean }> {
    const { clock, log, onRequest } = this.#options;
    const events = decodeEvents(entries).filter(({ type }) => this.#target.events.includes(type));
    const reasons = await Promise.all(
      events.map((event) => postEvent(this.#target, event, clock, this.#stopping.signal)),
    );
    for (const reason of reasons) onRequest(this.name, reason === null ? 'sent' : 'failed');
    const failure = reasons.find((reason) => reason !== null);
    const hasSuccess = reasons.includes(null);
    if (hasSuccess) {
      this.#backoffMs = 0;
      this.#retryPause = NO_PAUSE;
    }
    if (failure !== undefined) this.#logFailure(failure);
    else if (hasSuccess && this.#lastFailure !== '') {
      this.#lastFailure = '';
      log.info('Webhook recovered', { webhook: this.name });
    }
    return {
      failedIds: events.filter((_, at) => reasons[at] !== null).map(({ id }) => id),
      hasOnlyFailures: failure !== undefined && !hasSuccess,
    };
  }

  #retryOf(id: string, previousDelayMs: number): WebhookRetry {
    const delayMs = nextBackoffMs(previousDelayMs, RETRY_MS_MIN, RETRY_MS_MAX);
    return { id, delayMs, dueAt: this.#options.clock.now() + this.#withJitter(delayMs) };
  }

  #withJitter(ms: number): number {
    return Math.round(ms * (0.9 + 0.2 * this.#options.random()));
  }

  #logFailure(reason: string): void {
    if (reason === this.#lastFailure || this.#stopping.signal.aborted) return;
    this.#lastFailure = reason;
    this.#options.log.warn('Webhook failed; retrying', { webhook: this.name, reason });
  }
}

/** A due time far in the future comes from a node with a wrong clock. */
function isDue({ dueAt }: WebhookRetry, now: number): boolean {
  return dueAt <= now || dueAt > now + 2 * RETRY_MS_MAX;
}
