// In-process sliding-window rate limiter, used during store outages and to throttle log lines.
// Beyond `maxKeys`, the least recently used key is evicted.

const MAX_KEYS = 100_000;

interface WindowEntry {
  readonly at: number;
  readonly amount: number;
  readonly name: string | undefined;
}

export class LocalLimiter {
  readonly #maxKeys: number;
  /** The uses within each key's window, oldest first. Keys are in LRU order. */
  readonly #windows = new Map<string, WindowEntry[]>();

  constructor(maxKeys = MAX_KEYS) {
    this.#maxKeys = maxKeys;
  }

  /**
   * Charges `amount` and returns 0, or returns the retry delay in ms if that would exceed the
   * limit. A use with a `name` counts once per window.
   */
  take(
    key: string,
    limit: { max: number; windowMs: number },
    now: number,
    amount = 1,
    name?: string,
  ): number {
    const uses = this.#windows.get(key) ?? [];
    this.#windows.delete(key);
    this.#windows.set(key, uses);
    if (this.#windows.size > this.#maxKeys) this.#evictOldest();
    const expired = uses.findIndex(({ at }) => at > now - limit.windowMs);
    uses.splice(0, expired === -1 ? uses.length : expired);
    if (name !== undefined && uses.some((use) => use.name === name)) return 0;
    const used = uses.reduce((sum, use) => sum + use.amount, 0);
    if (used + amount > limit.max) return (uses[0]?.at ?? now) + limit.windowMs - now;
    uses.push({ at: now, amount, name });
    return 0;
  }

  release(key: string, name: string): void {
    const others = this.#windows.get(key)?.filter((use) => use.name !== name);
    if (others !== undefined) this.#windows.set(key, others);
  }

  #evictOldest(): void {
    for (const key of this.#windows.keys()) {
      this.#windows.delete(key);
      return;
    }
  }
}
