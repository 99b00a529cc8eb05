// Paces the polls of one caller that waits for a lock. Waiters are served in order, so a free lock
// stays unused until the first one polls. That one therefore polls most often.

import type { Clock } from '../../platform/time/clock.js';

const PAUSE_MS_MIN = 5;
/** Well below WAITER_MS, after which a waiter loses its place. */
const PAUSE_MS_MAX = 400;
/** The limit far back in a long line, where a lost place is restored long before its turn. */
const FAR_PAUSE_MS_MAX = 1200;
/** The first waiter's pause, as a share of the time for which the lock has not moved on. */
const PAUSE_SHARE = 1 / 4;
const TIMER_MS_MAX = 2 ** 31 - 1;

interface Sleep {
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

export class LockWaiter {
  readonly #clock: Clock;
  #waitersAhead = -1;
  #advancedAt = 0;
  #sleep: Sleep | null = null;
  #isWoken = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Ends the current pause, or skips the next one. */
  wake(): void {
    this.#isWoken = true;
    this.#sleep?.resolve();
  }

  /** Rejects the current pause, if there is one. */
  fail(error: unknown): void {
    this.#sleep?.reject(error);
  }

  /** Resolves when the next poll is due, but at the latest after `leftMs`. */
  pause(waitersAhead: number, leftMs: number): Promise<void> {
    const now = this.#clock.monotonic();
    if (waitersAhead !== this.#waitersAhead) this.#advancedAt = now;
    this.#waitersAhead = waitersAhead;
    const turnMs = Math.max(PAUSE_MS_MIN, (now - this.#advancedAt) * PAUSE_SHARE);
    const nearMs = Math.min((waitersAhead + 1) * turnMs, PAUSE_MS_MAX);
    const farMs = Math.min(waitersAhead * PAUSE_MS_MIN, FAR_PAUSE_MS_MAX);
    return this.pauseUntilWoken(Math.min(Math.max(nearMs, farMs), leftMs));
  }

  /** Resolves on wake(), but at the latest after `ms`. */
  async pauseUntilWoken(ms: number): Promise<void> {
    const timer = this.#clock.after(Math.min(ms, TIMER_MS_MAX), () => this.wake());
    try {
      if (this.#isWoken) return;
      await new Promise<void>((resolve, reject) => (this.#sleep = { resolve, reject }));
    } finally {
      timer.cancel();
      this.#sleep = null;
      this.#isWoken = false;
    }
  }
}
