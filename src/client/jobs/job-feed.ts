// Leases jobs for one worker. Unlike a caller of JobQueue.lease(), a worker with spare capacity
// keeps watching the queue. A lease that empties the queue therefore wakes no other worker, and
// this worker waits for a wake-up without polling first.

import type { Clock } from '../../platform/time/clock.js';
import type { Job } from './job.js';
import type { LeaseCaller, LeaseReply, SharedLeases } from './shared-leases.js';
import type { WakeUps } from './wake-ups.js';

export interface JobFeedParts {
  readonly leases: SharedLeases;
  readonly wakeUps: WakeUps;
  readonly clock: Clock;
  readonly closing: AbortSignal;
  /** True if an ack is about to be sent, so a lease request can share its script call. */
  readonly isAcking: () => boolean;
}

const IDLE_WAIT_MS_MAX = 3_600_000;

export class JobFeed<Payload> {
  /** From the last lease. */
  suspect: LeaseReply['suspect'] = null;
  readonly #deps: JobFeedParts;
  /** The queue is assumed empty until this monotonic time, unless a wake-up arrives. */
  #emptyUntil = Number.NEGATIVE_INFINITY;
  #lastCaller: LeaseCaller | null = null;

  constructor(parts: JobFeedParts) {
    this.#deps = parts;
  }

  /** True if the last lease left no job for its caller. */
  get isEmpty(): boolean {
    return this.#emptyUntil !== Number.NEGATIVE_INFINITY;
  }

  /** Waits until there may be jobs, and leases up to `max`. The caller must repeat or close(). */
  async next(
    max: number,
    leaseMs: number,
    signal: AbortSignal,
    caller: LeaseCaller = 'watcher',
  ): Promise<Job<Payload>[]> {
    const { leases, wakeUps, clock, closing, isAcking } = this.#deps;
    const emptyMs = this.#emptyUntil - clock.monotonic();
    // The queue may have been empty only for a caller that passes suspects.
    const wantsSuspects = passesSuspects(this.#lastCaller) && !passesSuspects(caller);
    this.#lastCaller = caller;
    if (emptyMs > 0 && !wantsSuspects && !closing.aborted && !isAcking()) {
      await wakeUps.wait(IDLE_WAIT_MS_MAX, emptyMs, signal);
      if (signal.aborted || closing.aborted) return [];
    }
    this.#emptyUntil = Number.NEGATIVE_INFINITY;
    const { jobs, dueMs, suspect } = await leases.ask({ max, leaseMs, caller });
    this.suspect = suspect;
    if (dueMs !== 0) this.#emptyUntil = clock.monotonic() + dueMs;
    return jobs as Job<Payload>[];
  }

  /** Wakes another worker if this one was waiting for a delayed job or the end of a lease. */
  close(): void {
    if (Number.isFinite(this.#emptyUntil)) void this.#deps.wakeUps.ring();
  }
}

function passesSuspects(caller: LeaseCaller | null): boolean {
  return caller === 'passing' || caller === 'guarding';
}
