// Holds what the RateLimiter objects of one name share in a process. A program may name a limiter
// after each tenant, so an entry is dropped once it has expired.

import type { Clock } from '../../platform/time/clock.js';

const SWEEP_INTERVAL_MS = 30_000;

export class SharedLimiters<Entry extends { readonly keptUntil: number }> {
  readonly #clock: Clock;
  readonly #byPrefix = new Map<string, Entry>();
  /** In monotonic ms, like `keptUntil`. */
  #sweepAt = 0;
  #hasTimer = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Also sweeps, because not every clock has background timers. */
  get(prefix: string, now: number): Entry | undefined {
    if (now >= this.#sweepAt) this.#sweep(now);
    return this.#byPrefix.get(prefix);
  }

  add(prefix: string, entry: Entry): void {
    this.#byPrefix.set(prefix, entry);
    if (!this.#hasTimer) this.#sweepLater();
  }

  #sweep(now: number): void {
    this.#sweepAt = now + SWEEP_INTERVAL_MS;
    for (const [prefix, { keptUntil }] of this.#byPrefix) {
      if (keptUntil < now) this.#byPrefix.delete(prefix);
    }
  }

  /** The weak reference keeps the timer from retaining a discarded store. */
  #sweepLater(): void {
    const reference = new WeakRef(this);
    this.#hasTimer = true;
    this.#clock.inBackground?.(SWEEP_INTERVAL_MS, () => {
      const limiters = reference.deref();
      if (limiters === undefined) return;
      limiters.#hasTimer = false;
      limiters.#sweep(limiters.#clock.monotonic());
      if (limiters.#byPrefix.size > 0) limiters.#sweepLater();
    });
  }
}
