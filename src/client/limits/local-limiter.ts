// In-process sliding-window rate limiter, used during store outages and to throttle log lines.
// Beyond `maxKeys`, the least recently used key is evicted.

const MAX_KEYS = 100_000;

export interface LocalLimit {
  readonly max: number;
  readonly windowMs: number;
}

interface LocalWindow {
  /** By name, oldest first. */
  readonly uses: Map<string | symbol, { readonly at: number; readonly amount: number }>;
  used: number;
  /** When the newest use expires. */
  endsAt: number;
}

export class LocalLimiter {
  readonly #maxKeys: number;
  /** In LRU order. */
  readonly #windows = new Map<string, LocalWindow>();

  constructor(maxKeys = MAX_KEYS) {
    this.#maxKeys = maxKeys;
  }

  /**
   * Charges `amount` and returns 0, or returns the retry delay in ms if that would exceed the
   * limit. A use with a `name` counts once per window.
   */
  take(key: string, limit: LocalLimit, now: number, amount = 1, name?: string): number {
    const waitMs = this.waitFor(key, limit, now, amount);
    const window: LocalWindow = this.#windows.get(key) ?? { uses: new Map(), used: 0, endsAt: 0 };
    this.#windows.delete(key);
    this.expire(now);
    this.#windows.set(key, window);
    if (name !== undefined && window.uses.has(name)) return 0;
    if (waitMs > 0) return waitMs;
    window.uses.set(name ?? Symbol(), { at: now, amount });
    window.used += amount;
    window.endsAt = now + limit.windowMs;
    return 0;
  }

  /** What take() would return for a new use. */
  waitFor(key: string, { max, windowMs }: LocalLimit, now: number, amount: number): number {
    const window = this.#windows.get(key);
    for (const [name, use] of window?.uses ?? []) {
      const leftMs = use.at + windowMs - now;
      if (leftMs > 0) return window!.used + amount > max ? leftMs : 0;
      removeUse(window!, name);
    }
    return amount > max ? windowMs : 0;
  }

  /** The amount in the key's window at its last check. */
  used(key: string): number {
    return this.#windows.get(key)?.used ?? 0;
  }

  release(key: string, name: string): void {
    const window = this.#windows.get(key);
    if (window === undefined) return;
    removeUse(window, name);
    if (window.uses.size === 0) this.#windows.delete(key);
  }

  reset(key: string): void {
    this.#windows.delete(key);
  }

  /** Drops the least recently used keys while they have expired, or leave no room for another. */
  expire(now: number): void {
    for (const [key, { endsAt }] of this.#windows) {
      if (endsAt > now && this.#windows.size < this.#maxKeys) return;
      this.#windows.delete(key);
    }
  }
}

function removeUse(window: LocalWindow, name: string | symbol): void {
  window.used -= window.uses.get(name)?.amount ?? 0;
  window.uses.delete(name);
}
