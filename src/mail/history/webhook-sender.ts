// Sends history events to one webhook, at least once. A node leases the webhook for a round, sends
// the next events and the due retries, and saves the progress. A failed event is retried on its own
// schedule, so it does not hold up the others. A node that finds the endpoint unavailable backs
// off, which leaves the webhook to nodes that can reach it.

import { nextBackoffMs } from '../../base/async/backoff.js';
import { reasonOf } from '../../base/errors.js';
import { formatDuration, pluralize } from '../../base/text/quantities.js';
import { StoreUnavailableError } from '../../client/connection/store.js';
import type { Timer } from '../../platform/time/clock.js';
import { settledWithin } from '../../platform/time/deadline.js';
import { type HistoryCommands, timeOf } from './streams.js';
import { unsentFailuresMax } from './unsent-failures.js';
import { WebhookEndpoint, type WebhookEndpointOptions } from './webhook-endpoint.js';
import {
  type WebhookBacklog,
  type WebhookProgress,
  WebhookProgressStore,
  type WebhookRetry,
} from './webhook-progress.js';
import type { WebhookTarget } from './webhook-request.js';
import {
  ENDPOINT_PAUSE_MS_MAX,
  RETRIES_MAX,
  RETRY_MS_MAX,
  RETRY_MS_MIN,
  ROUND_EVENTS,
  WebhookRound,
} from './webhook-round.js';

export interface WebhookOptions extends WebhookEndpointOptions {
  readonly store: HistoryCommands;
  readonly namespace: string;
  readonly leaseMs: number;
  readonly historyMaxBytes: number;
  readonly random: () => number;
}

export interface WebhookStatus {
  readonly dropped: number;
  /** The age of the oldest event that has not been sent. */
  readonly lagMs: number;
}

/** Prefix of the problems that a sender reports. `doctor` matches this text. */
export const WEBHOOK_PROBLEM = 'webhook ';

const POLL_MS = 1_000;
const REPORTED_LAG_MS = 60_000;
/** How long dropped events are reported as a problem. */
const DROPS_REPORTED_MS = 3_600_000;
const DROPS_LOGGED_EVERY_MS = 60_000;
const NODE_BACKOFF_MS_MAX = 60_000;
/** A new webhook gets the events since this node configured it, but looks back at most this far. */
const LOOK_BACK_MS_MAX = 10_000;
const STOP_GRACE_MS = 1_000;
/** `endsAt` is in monotonic ms. */
const NO_PAUSE = { ms: 0, endsAt: 0 };

export class WebhookSender {
  /** For logs and metrics, which must not show the URL's path. */
  readonly name: string;
  /** What an operator should know, as of this node's last round; empty if all is well. */
  problem = '';
  readonly #target: WebhookTarget;
  readonly #endpoint: WebhookEndpoint;
  readonly #options: WebhookOptions;
  readonly #progress: WebhookProgressStore;
  readonly #createdAt: number;
  /** The same moment in Unix ms. */
  readonly #configuredAt: number;
  #timer: Timer | null = null;
  #running = Promise.resolve();
  #backoffMs = 0;
  /** Each round rewrites the whole retry list, so failing retries pause. New events do not. */
  #retryPause = NO_PAUSE;
  /** See WebhookRound.makeRoom(). */
  #searchedTo: string | null = null;
  /** Monotonic ms. */
  #dropsLoggedAt = Number.NEGATIVE_INFINITY;

  constructor(target: WebhookTarget, options: WebhookOptions) {
    this.#target = target;
    this.#options = options;
    this.#progress = new WebhookProgressStore(options.store, options.namespace, target.url);
    this.#createdAt = options.clock.monotonic();
    this.name = `${new URL(target.url).host}#${this.#progress.id}`;
    this.#configuredAt = options.clock.now();
    this.#endpoint = new WebhookEndpoint(this.name, target, options);
  }

  start(): void {
    this.#running = this.#run();
  }

  /** Aborts open requests. Their events are sent again. */
  async stop(): Promise<void> {
    this.#timer?.cancel();
    this.#endpoint.close();
    await settledWithin(this.#options.clock, this.#running, STOP_GRACE_MS);
  }

  async status(): Promise<WebhookStatus> {
    const backlog = await this.#progress.read(1);
    const { clock } = this.#options;
    // A webhook that the store refuses to register must not look up to date.
    if (backlog === null) return { dropped: 0, lagMs: clock.monotonic() - this.#createdAt };
    return { dropped: backlog.progress.dropped, lagMs: lagOf(backlog, clock.now()) };
  }

  async #run(): Promise<void> {
    const delayMs = await this.#round().catch((error: unknown) => {
      if (error instanceof StoreUnavailableError) return POLL_MS;
      this.#endpoint.logFailure(reasonOf(error));
      this.#report(`cannot use the store: ${reasonOf(error)}`);
      return this.#backOff();
    });
    if (this.#endpoint.isClosed) return;
    this.#timer = this.#options.clock.after(delayMs, () => this.start());
  }

  /** Returns the delay until the next round. A round without work only reads. */
  async #round(): Promise<number> {
    const { clock } = this.#options;
    if (await this.#progress.isLeasedElsewhere()) {
      // The node that holds the lease reports any problem.
      this.#report(null);
      return POLL_MS;
    }
    const backlog = await this.#progress.read(ROUND_EVENTS);
    if (backlog === null) {
      await this.#progress.create(() =>
        Math.min(clock.monotonic() - this.#createdAt, LOOK_BACK_MS_MAX),
      );
      return 0;
    }
    const { progress, entries, hasLosses } = backlog;
    if (hasLosses) progress.droppedAt = clock.now();
    progress.pause = this.#activePause(progress);
    this.#report(this.#problemOf(backlog));
    if (progress.pause !== undefined)
      return hasLosses ? this.#underLease(backlog, async () => POLL_MS) : POLL_MS;
    const isPaused = clock.monotonic() < this.#retryPause.endsAt;
    const due = isPaused ? [] : progress.retries.filter((retry) => isDue(retry, clock.now()));
    const hasWork = entries.length + due.length > 0 || areFailuresDue(backlog, clock.now());
    if (!hasWork && !hasLosses) return POLL_MS;
    return this.#underLease(backlog, (round) => this.#send(round, backlog, due));
  }

  /** Runs a round and saves its progress. Returns the delay until the next round. */
  async #underLease(
    { version, progress, hasLosses }: WebhookBacklog,
    run: (round: WebhookRound) => Promise<number>,
  ): Promise<number> {
    const { clock, leaseMs, historyMaxBytes } = this.#options;
    const { events, logins } = this.#target;
    const unsentMax = unsentFailuresMax(historyMaxBytes);
    const subscription = { events, logins, unsentMax, leasedAt: clock.now() };
    const lease = (): Promise<boolean> => this.#progress.lease(version, leaseMs, subscription);
    if (!(await lease())) return POLL_MS;
    const renewal = clock.every(leaseMs / 3, () => void lease().catch(() => {}));
    const parts = {
      endpoint: this.#endpoint,
      store: this.#progress,
      clock,
      withJitter: this.#withJitter,
    };
    const round = new WebhookRound(parts, progress);
    const { dropped } = progress;
    try {
      return await run(round);
    } finally {
      renewal.cancel();
      if (hasLosses || progress.dropped > dropped) this.#logDrops(progress.dropped);
      await this.#progress.save(version, progress, round.finished);
    }
  }

  #logDrops(total: number): void {
    const { clock, log } = this.#options;
    if (clock.monotonic() - this.#dropsLoggedAt < DROPS_LOGGED_EVERY_MS) return;
    this.#dropsLoggedAt = clock.monotonic();
    log.warn('Webhook events dropped', { webhook: this.name, total });
  }

  /** Returns the delay until the next round. */
  async #send(
    round: WebhookRound,
    backlog: WebhookBacklog,
    due: readonly WebhookRetry[],
  ): Promise<number> {
    const { progress, entries } = backlog;
    await round.sendNew(entries);
    const hasUnsent = entries.length > 0 && progress.cursor !== entries.at(-1)!.id;
    if (hasUnsent && round.isRetryListFull)
      this.#searchedTo = await round.makeRoom(this.#searchedTo);
    if (areFailuresDue(backlog, this.#options.clock.now())) await round.sendUnsentFailures();
    await round.sendRetries(due.filter((retry) => progress.retries.includes(retry)));
    if (round.sent > 0) {
      this.#backoffMs = 0;
      this.#retryPause = NO_PAUSE;
    }
    if (progress.pause !== undefined) return POLL_MS;
    if (round.sent === 0 && due.length > 0) this.#pauseRetries();
    if (round.finished.length > 0 && !round.isUnavailable) return 0;
    if (round.isUnavailable || (hasUnsent && round.isRetryListFull)) return this.#backOff();
    return hasUnsent || entries.length === ROUND_EVENTS ? 0 : POLL_MS;
  }

  #activePause({ pause }: WebhookProgress): WebhookProgress['pause'] {
    // A restart or a reload tries a gone endpoint again.
    if (pause === undefined || (pause.isGone && pause.from < this.#configuredAt)) return undefined;
    const leftMs = pause.until - this.#options.clock.now();
    // A longer pause comes from a node with a wrong clock.
    return leftMs > 0 && leftMs <= 2 * ENDPOINT_PAUSE_MS_MAX ? pause : undefined;
  }

  #problemOf(backlog: WebhookBacklog): string | null {
    const { pause, retries, dropped, droppedAt = 0 } = backlog.progress;
    const { lastFailure } = this.#endpoint;
    const now = this.#options.clock.now();
    const lagMs = lagOf(backlog, now);
    const cause = lastFailure === '' ? '' : ` (${lastFailure})`;
    if (now - droppedAt < DROPS_REPORTED_MS) {
      const kept =
        backlog.unsent && `; ${pluralize(backlog.unsent.count, 'older failure')} can still be sent`;
      return `has dropped events, ${dropped} in total${cause}${kept ?? ''}`;
    }
    if (pause?.isGone) return 'is paused, because it replied 410 Gone';
    if (retries.length >= RETRIES_MAX) return `has failed for ${retries.length} events${cause}`;
    if (lagMs < REPORTED_LAG_MS) return null;
    return `has an event that has waited for ${formatDuration(lagMs)}${cause}`;
  }

  #report(what: string | null): void {
    this.problem = what === null ? '' : `${WEBHOOK_PROBLEM}${this.name} ${what}`;
  }

  #backOff(): number {
    this.#backoffMs = nextBackoffMs(this.#backoffMs, RETRY_MS_MIN, NODE_BACKOFF_MS_MAX);
    return this.#withJitter(this.#backoffMs);
  }

  #pauseRetries(): void {
    const ms = nextBackoffMs(this.#retryPause.ms, RETRY_MS_MIN, NODE_BACKOFF_MS_MAX);
    this.#retryPause = { ms, endsAt: this.#options.clock.monotonic() + ms };
  }

  readonly #withJitter = (ms: number): number =>
    Math.round(ms * (0.9 + 0.2 * this.#options.random()));
}

function lagOf({ entries, progress, unsent }: WebhookBacklog, now: number): number {
  const times = [...entries.slice(0, 1), ...progress.retries].map(({ id }) => timeOf(id));
  if (unsent !== null) times.push(timeOf(unsent.oldestId));
  return now - Math.min(now, ...times);
}

function areFailuresDue(
  { unsent, progress: { unsentRetry } }: WebhookBacklog,
  now: number,
): boolean {
  return unsent !== null && (unsentRetry === undefined || isDue(unsentRetry, now));
}

/** A due time far in the future comes from a node with a wrong clock. */
function isDue({ dueAt }: WebhookRetry, now: number): boolean {
  return dueAt <= now || dueAt > now + 2 * RETRY_MS_MAX;
}
