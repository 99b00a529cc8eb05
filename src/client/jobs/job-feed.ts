// Leases jobs for one worker. Unlike a caller of JobQueue.lease(), a worker with spare capacity
// keeps watching the queue. A step that leaves no job behind therefore wakes no other worker, and
// this worker waits without asking again.

import type { Clock } from '../../platform/clock.js';
import type { Job } from './job.js';
import type { SharedLeases } from './shared-leases.js';
import type { WakeUps } from './wake-ups.js';

export interface JobFeedParts {
  readonly leases: SharedLeases;
  readonly wakeUps: WakeUps;
  readonly clock: Clock;
  readonly closing: AbortSignal;
  /** True if an ack is about to be sent, which a lease can join. */
  readonly isAcking: () => boolean;
}

const WAIT_MS = 3_600_000;

export class JobFeed<Payload> {
  readonly #parts: JobFeedParts;
  /** Until this monotonic time, only a wake-up can bring a job. */
  #emptyUntil = Number.NEGATIVE_INFINITY;

  constructor(parts: JobFeedParts) {
    this.#parts = parts;
  }

  /** Waits until there may be jobs, and leases up to `max`. The caller must ask again or close(). */
  async next(max: number, leaseMs: number, signal: AbortSignal): Promise<Job<Payload>[]> {
    const { leases, wakeUps, clock, closing, isAcking } = this.#parts;
    const emptyMs = this.#emptyUntil - clock.monotonic();
    if (emptyMs > 0 && !closing.aborted && !isAcking()) {
      await wakeUps.wait(WAIT_MS, emptyMs, signal);
      if (signal.aborted) return [];
    }
    this.#emptyUntil = Number.NEGATIVE_INFINITY;
    const { jobs, dueMs } = await leases.ask({ max, leaseMs, keepsWatching: true });
    if (dueMs !== 0) this.#emptyUntil = clock.monotonic() + dueMs;
    return jobs as Job<Payload>[];
  }

  /** Wakes another worker if this one was waiting for a delayed job or the end of a lease. */
  close(): void {
    if (Number.isFinite(this.#emptyUntil)) void this.#parts.wakeUps.ring();
  }
}
