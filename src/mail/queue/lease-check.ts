// Tells whether this node still holds the lease of a message. A node that was frozen or cut off
// must not complete a delivery, because the message may have been sent or held meanwhile.

import type { Job } from '../../client/jobs/job.js';
import type { JobQueue } from '../../client/jobs/queue.js';
import type { Clock } from '../../platform/time/clock.js';

export class LeaseLostError extends Error {}

/** Monotonic time stands still while a machine is suspended, and the wall clock can be set back. */
interface Moment {
  readonly monotonic: number;
  readonly wall: number;
}

/** A renewal that was answered this quickly counts even for a lease that is shorter. */
const PROMPT_REPLY_MS = 1_000;

export class LeaseCheck {
  readonly #queue: Pick<JobQueue, 'extend'>;
  readonly #isStoreUp: () => boolean;
  readonly #clock: Clock;
  /** When each lease was last requested. A reply says nothing about the time after its request. */
  readonly #requestedAt = new WeakMap<object, Moment>();

  constructor(queue: Pick<JobQueue, 'extend'>, isStoreUp: () => boolean, clock: Clock) {
    this.#queue = queue;
    this.#isStoreUp = isStoreUp;
    this.#clock = clock;
  }

  /** See LanePolicy. */
  beforeLease(): (jobs: readonly object[]) => void {
    const moment = this.#now();
    return (jobs) => {
      for (const job of jobs) this.#requestedAt.set(job, moment);
    };
  }

  /**
   * Resolves when at least half of the lease is left, and an outcome could be recorded. Asks the
   * store only if that is in doubt. Rejects with LeaseLostError or the store's error.
   */
  async confirm(job: Job, leaseMs: number): Promise<void> {
    if (this.#isStoreUp() && this.#ageOf(job) < leaseMs / 2) return;
    do {
      const moment = this.#now();
      if (!(await this.#queue.extend(job, leaseMs))) {
        throw new LeaseLostError('this node has lost the lease of the message');
      }
      this.#requestedAt.set(job, moment);
    } while (this.#ageOf(job) >= Math.max(leaseMs / 2, PROMPT_REPLY_MS));
  }

  #now(): Moment {
    return { monotonic: this.#clock.monotonic(), wall: this.#clock.now() };
  }

  #ageOf(job: Job): number {
    const then = this.#requestedAt.get(job);
    if (then === undefined) return Number.POSITIVE_INFINITY;
    const { monotonic, wall } = this.#now();
    return Math.max(monotonic - then.monotonic, wall - then.wall);
  }
}
