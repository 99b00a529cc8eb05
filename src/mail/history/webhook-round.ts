// One round of requests to a webhook, under its lease. It updates the progress in place. Each step
// ends after a few seconds, or as soon as the endpoint is unavailable.

import { nextBackoffMs } from '../../base/async/backoff.js';
import type { Clock } from '../../platform/time/clock.js';
import { decodeEvents } from './events.js';
import type { MailEvent } from './history-types.js';
import { BEFORE_ALL, compareIds, type HistoryEntry } from './streams.js';
import type { WebhookEndpoint } from './webhook-endpoint.js';
import type { WebhookProgress, WebhookProgressStore, WebhookRetry } from './webhook-progress.js';
import type { WebhookResult } from './webhook-request.js';

export const ROUND_EVENTS = 512;
export const RETRIES_MAX = 512;
export const RETRY_MS_MIN = 1_000;
export const RETRY_MS_MAX = 600_000;
/** The longest Retry-After, and the pause after the status 410. */
export const ENDPOINT_PAUSE_MS_MAX = 3_600_000;
export const STEP_MS = 5_000;
/** Retries and probes stop after this many failures in a row. */
export const FAILURES_MAX = 16;
/** One successful event justifies dropping at most this many rejected events. */
const DROPS_MAX = 128;
/** An unsent failure of this age is dropped when the endpoint rejects it again. */
export const REJECTED_AGE_MS_MAX = 30 * 86_400_000;

interface RoundParts {
  readonly endpoint: WebhookEndpoint;
  readonly store: WebhookProgressStore;
  readonly clock: Clock;
  readonly withJitter: (ms: number) => number;
}

/** The pause in ms that an endpoint has asked for; usually 0. */
export function pauseAskedBy(results: readonly WebhookResult[]): number {
  if (results.some(({ is }) => is === 'gone')) return ENDPOINT_PAUSE_MS_MAX;
  const askedMs = Math.max(0, ...results.map(({ retryAfterMs }) => retryAfterMs));
  return Math.min(askedMs, ENDPOINT_PAUSE_MS_MAX);
}

export class WebhookRound {
  readonly #parts: RoundParts;
  readonly #progress: WebhookProgress;
  /** The number of events that the endpoint has accepted. */
  sent = 0;
  isUnavailable = false;
  /** The IDs of the unsent failures that need not be kept any longer. */
  readonly finished: string[] = [];

  constructor(parts: RoundParts, progress: WebhookProgress) {
    this.#parts = parts;
    this.#progress = progress;
  }

  get isRetryListFull(): boolean {
    return this.#progress.retries.length >= RETRIES_MAX;
  }

  /** Advances the cursor through `entries`, until the retry list is full. */
  async sendNew(entries: readonly HistoryEntry[]): Promise<void> {
    const progress = this.#progress;
    const events = this.#unsent(entries);
    const mayContinue = this.#beginStep();
    while (events.length > 0 && !this.isRetryListFull && mayContinue()) {
      const batch = events.splice(0, this.#parts.endpoint.concurrency);
      const failures = await this.#send(batch);
      progress.retries.push(...[...failures.keys()].map((id) => this.#retryOf(id, 0)));
    }
    const next = entries.findIndex(({ id }) => id === events[0]?.id);
    const passed = next === -1 ? entries : entries.slice(0, next);
    progress.cursor = passed.at(-1)?.id ?? progress.cursor;
    progress.position += passed.length;
    progress.sentAhead &&= progress.sentAhead.filter((id) => compareIds(id, progress.cursor) > 0);
  }

  async sendRetries(due: readonly WebhookRetry[]): Promise<void> {
    const left = [...due];
    const mayContinue = this.#beginStep();
    for (let failures = 0; left.length > 0 && failures < FAILURES_MAX && mayContinue();) {
      const batch = left.splice(0, this.#parts.endpoint.concurrency);
      const failed = await this.#resend(batch);
      failures = failed.size === batch.length ? failures + failed.size : 0;
    }
  }

  /**
   * Sends the next failures that have left the history unsent. The steps cycle through them, so
   * rejected ones do not block the others. A step without success is followed by a backoff.
   */
  async sendUnsentFailures(): Promise<void> {
    const { store, endpoint, clock } = this.#parts;
    const mayContinue = this.#beginStep();
    if (!mayContinue()) return;
    const { id: after = BEFORE_ALL, delayMs = 0 } = this.#progress.unsentRetry ?? {};
    const left = decodeEvents(await store.readUnsent(after, ROUND_EVENTS));
    let reached = after;
    for (let failures = 0; left.length > 0 && failures < FAILURES_MAX && mayContinue();) {
      const batch = left.splice(0, endpoint.concurrency);
      const failed = await this.#send(batch.filter((event) => endpoint.wants(event)));
      for (const { id, at } of batch) {
        const isDropped =
          failed.get(id)?.is === 'rejected' && clock.now() - at > REJECTED_AGE_MS_MAX;
        if (isDropped) this.#countDropped();
        if (isDropped || !failed.has(id)) this.finished.push(id);
      }
      reached = batch.at(-1)!.id;
      failures = failed.size === batch.length ? failures + failed.size : 0;
    }
    this.#progress.unsentRetry =
      this.finished.length > 0
        ? { id: reached, delayMs: 0, dueAt: 0 }
        : this.#retryOf(reached, delayMs);
  }

  /**
   * Unblocks a full retry list. Events from the end of the stream are sent out of turn. If the
   * endpoint accepts one, the oldest retries get a last attempt, and are dropped if it rejects
   * them again. An endpoint that rejects everything therefore loses nothing.
   *
   * The search for an accepted event also continues before `searchedTo`, which the previous call
   * has returned.
   */
  async makeRoom(searchedTo: string | null): Promise<string | null> {
    const sentBefore = this.sent;
    let reached = await this.#probe(null);
    if (this.sent === sentBefore && searchedTo !== null) reached = await this.#probe(searchedTo);
    if (this.sent > sentBefore) await this.#dropRejected();
    return reached;
  }

  /** Goes back from `before` until an event succeeds. Returns the ID reached; null at the cursor. */
  async #probe(before: string | null): Promise<string | null> {
    const progress = this.#progress;
    const entries = await this.#parts.store.readBack(progress.cursor, before, ROUND_EVENTS);
    const mayContinue = this.#beginStep();
    let reached = before;
    for (const [failures, event] of this.#unsent(entries).entries()) {
      if (failures === FAILURES_MAX || !mayContinue()) return reached;
      reached = event.id;
      if ((await this.#send([event])).size > 0) continue;
      progress.sentAhead = [...(progress.sentAhead ?? []), event.id].slice(-RETRIES_MAX);
      return reached;
    }
    return entries.length < ROUND_EVENTS ? null : entries.at(-1)!.id;
  }

  async #dropRejected(): Promise<void> {
    const progress = this.#progress;
    const mayContinue = this.#beginStep();
    // One request at a time, so that an overload cannot be the cause of a rejection.
    for (const retry of progress.retries.slice(0, DROPS_MAX)) {
      if (!mayContinue()) return;
      const failure = (await this.#resend([retry])).get(retry.id);
      // The endpoint has recovered, so ordinary retries will make room.
      if (failure === undefined) return;
      if (failure.is !== 'rejected') continue;
      progress.retries = progress.retries.filter(({ id }) => id !== retry.id);
      this.#countDropped();
    }
  }

  /** Returns the failures by event ID. They move to the end of the retry list. */
  async #resend(batch: readonly WebhookRetry[]): Promise<Map<string, WebhookResult>> {
    const progress = this.#progress;
    const entries = (
      await Promise.all(batch.map(({ id }) => this.#parts.store.readEntry(id)))
    ).flat();
    const failures = await this.#send(this.#unsent(entries));
    progress.retries = [
      ...progress.retries.filter((retry) => !batch.includes(retry)),
      ...batch
        // The next read of the progress tells whether a trimmed event was lost.
        .filter(({ id }) => failures.has(id) || !entries.some((entry) => entry.id === id))
        .map(({ id, delayMs }) => this.#retryOf(id, delayMs)),
    ];
    return failures;
  }

  /** Returns the failures by event ID. */
  async #send(events: readonly MailEvent[]): Promise<Map<string, WebhookResult>> {
    const { endpoint, clock } = this.#parts;
    const results = await endpoint.send(events);
    const failures = new Map(
      results.flatMap((result, at) =>
        result.is === 'sent' ? [] : [[events[at]!.id, result] as const],
      ),
    );
    this.sent += results.length - failures.size;
    this.isUnavailable ||= results.some(({ is }) => is === 'unavailable' || is === 'gone');
    const isGone = results.some(({ is }) => is === 'gone');
    const pauseMs = pauseAskedBy(results);
    if (pauseMs > 0)
      this.#progress.pause = { from: clock.now(), until: clock.now() + pauseMs, isGone };
    return failures;
  }

  #beginStep(): () => boolean {
    const { clock, endpoint } = this.#parts;
    const deadline = clock.monotonic() + STEP_MS;
    return () => !this.isUnavailable && !endpoint.isClosed && clock.monotonic() < deadline;
  }

  #unsent(entries: readonly HistoryEntry[]): MailEvent[] {
    const sentAhead = new Set(this.#progress.sentAhead);
    return decodeEvents(entries).filter(
      (event) => this.#parts.endpoint.wants(event) && !sentAhead.has(event.id),
    );
  }

  #countDropped(): void {
    this.#progress.dropped += 1;
    this.#progress.droppedAt = this.#parts.clock.now();
  }

  #retryOf(id: string, previousDelayMs: number): WebhookRetry {
    const { clock, withJitter } = this.#parts;
    const delayMs = nextBackoffMs(previousDelayMs, RETRY_MS_MIN, RETRY_MS_MAX);
    return { id, delayMs, dueAt: clock.now() + withJitter(delayMs) };
  }
}
