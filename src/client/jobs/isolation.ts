// Decides when a worker may start a suspect: a job whose lease keeps expiring (lua/expiries.lua),
// and which may be what crashes its workers. A crash costs every leased job an attempt, so the
// worker takes a suspect in these steps:
//
//   1. It takes no jobs until its attempts have ended or have run for ALONE_MS.
//   2. It leases the suspect, and takes no jobs until the suspect has ended or run for ALONE_MS.
//   3. Other jobs pass the remaining suspects (lua/suspects.lua) while the suspect runs, and at
//      least for as long as steps 1 and 2 held them up.
//
// A job with many attempts becomes a suspect later than one with few, although it may have caused
// the same crashes. Such jobs run beside each other, but not beside a suspect.

import type { Clock } from '../../platform/time/clock.js';
import { settledWithin } from '../../platform/time/deadline.js';
import type { Job } from './job.js';
import { LEASE_EXPIRED } from './lua.js';
import type { LeaseCaller, LeaseReply } from './shared-leases.js';

const ALONE_MS = 2_000;
/** A job that has run this long no longer keeps others out, since it may never end. */
const EXCLUSIVE_MS = 300_000;

interface RunningAttempt {
  /** In monotonic ms. */
  readonly startedAt: number;
}

interface LeaseOutcome {
  readonly suspect: LeaseReply['suspect'];
  /** True if no other job is ready. */
  readonly isEmpty: boolean;
}

export class Isolation {
  readonly #clock: Clock;
  readonly #attempts: ReadonlyMap<RunningAttempt, unknown>;
  #suspect: RunningAttempt | undefined;
  /** The attempts at jobs whose leases may have expired twice, oldest first. */
  readonly #crashed = new Set<RunningAttempt>();
  #isDrained = false;
  /** When the last step 1 began, in monotonic ms. */
  #heldSince = 0;
  /** The earliest end of step 3, in monotonic ms. */
  #passingUntil = 0;
  #isStopped = false;
  #wake: () => void = () => {};

  /** `attempts` is the worker's live map of attempts that are running or being acknowledged. */
  constructor(clock: Clock, attempts: ReadonlyMap<RunningAttempt, unknown>) {
    this.#clock = clock;
    this.#attempts = attempts;
  }

  /** The role in which the worker asks for its next lease. */
  get caller(): LeaseCaller {
    if (this.#isExclusive(this.#suspect)) return 'guarding';
    if (this.#crashed.size > 0 && this.#isExclusive([...this.#crashed].at(-1))) return 'passing';
    if (this.#isDrained) return 'idle';
    if (this.#suspect === undefined) return 'worker';
    if (this.#clock.monotonic() < this.#passingUntil) return 'passing';
    this.#suspect = undefined;
    return 'worker';
  }

  #isExclusive(attempt: RunningAttempt | undefined): boolean {
    if (attempt === undefined || !this.#attempts.has(attempt)) return false;
    return this.#clock.monotonic() - attempt.startedAt < EXCLUSIVE_MS;
  }

  /** Call it when an attempt has entered the map. */
  started(attempt: RunningAttempt, { tries, reason }: Pick<Job, 'tries' | 'reason'>): void {
    if (tries >= 2 && reason === LEASE_EXPIRED) this.#crashed.add(attempt);
  }

  /** `started` is the attempt at the first leased job. Resolves when the worker may lease again. */
  async afterLease({ suspect, isEmpty }: LeaseOutcome, started?: RunningAttempt): Promise<void> {
    this.#isDrained = suspect === 'next';
    if (isEmpty) this.#passingUntil = Number.NEGATIVE_INFINITY;
    if (suspect === 'next') {
      this.#heldSince = this.#clock.monotonic();
      await this.#waitForYoungAttempts();
    } else if (suspect === 'taken') {
      this.#suspect = started;
      await this.#waitForYoungAttempts();
      const now = this.#clock.monotonic();
      this.#passingUntil = now + Math.min(now - this.#heldSince, 2 * ALONE_MS);
    }
  }

  /** Call it when an attempt has left the map. Returns true if it may have kept a suspect out. */
  ended(attempt: RunningAttempt): boolean {
    this.#wake();
    const wasLastCrashed = this.#crashed.delete(attempt) && this.#crashed.size === 0;
    return wasLastCrashed || attempt === this.#suspect;
  }

  /** Cancels the current wait and all later ones. */
  stop(): void {
    this.#isStopped = true;
    this.#wake();
  }

  async #waitForYoungAttempts(): Promise<void> {
    while (!this.#isStopped) {
      const youngest = [...this.#attempts.keys()].at(-1);
      if (youngest === undefined) return;
      const leftMs = youngest.startedAt + ALONE_MS - this.#clock.monotonic();
      if (leftMs <= 0) return;
      const woken = new Promise<void>((resolve) => (this.#wake = resolve));
      if (!(await settledWithin(this.#clock, woken, leftMs))) return;
    }
  }
}
