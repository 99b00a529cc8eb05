// Caches an asynchronously computed value for a second. Expensive values are cached for longer, so
// that polling cannot overload the node.

import type { Clock } from '../platform/time/clock.js';

const TTL_MS_MIN = 1000;
/** Caps the TTL, because a slow computation may only have waited, for example for an election. */
const TTL_MS_MAX = 10_000;

interface Options {
  /** The cached value is discarded when the result of this function changes. */
  readonly version?: () => unknown;
  /** The largest fraction of time to spend recomputing the value. */
  readonly dutyCycle?: number;
  readonly maxTtlMs?: number;
}

export class CachedValue<T> {
  readonly #clock: Clock;
  readonly #compute: () => Promise<T>;
  readonly #currentVersion: () => unknown;
  readonly #dutyCycle: number;
  readonly #maxTtlMs: number;
  #cachedResult: Promise<T> | null = null;
  /** Monotonic ms. */
  #expiresAt = 0;
  #cachedVersion: unknown;
  /** When the latest computation began. An earlier one may still be running. */
  #refreshStartedAt = 0;

  constructor(clock: Clock, compute: () => Promise<T>, options: Options = {}) {
    this.#clock = clock;
    this.#compute = compute;
    this.#currentVersion = options.version ?? (() => null);
    this.#dutyCycle = options.dutyCycle ?? 1;
    this.#maxTtlMs = options.maxTtlMs ?? TTL_MS_MAX;
  }

  /** A refresh uses `compute`, so that it can run on the connection of the current request. */
  get(compute = this.#compute): Promise<T> {
    const now = this.#clock.monotonic();
    const version = this.#currentVersion();
    if (this.#cachedResult === null || now >= this.#expiresAt || version !== this.#cachedVersion) {
      // Concurrent callers share the pending computation.
      this.#expiresAt = now + this.#maxTtlMs;
      this.#cachedVersion = version;
      this.#refreshStartedAt = now;
      this.#cachedResult = this.#refresh(now, compute);
    }
    return this.#cachedResult;
  }

  async #refresh(began: number, compute: () => Promise<T>): Promise<T> {
    let ms = 0;
    try {
      const value = await compute();
      ms = (this.#clock.monotonic() - began) / this.#dutyCycle;
      return value;
    } finally {
      if (began === this.#refreshStartedAt) {
        this.#expiresAt = began + Math.min(this.#maxTtlMs, Math.max(TTL_MS_MIN, ms));
      }
    }
  }
}
