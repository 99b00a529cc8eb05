// Throttles log lines with a sliding window for each key. Beyond `maxKeys`, the least recently used
// key is evicted.

const MAX_KEYS = 100_000;

export interface LogRate {
  readonly max: number;
  readonly windowMs: number;
}

export class LogLimiter {
  readonly #maxKeys: number;
  /** When each line leaves the window of its key, oldest first. The keys are in LRU order. */
  readonly #windows = new Map<string, number[]>();

  constructor(maxKeys = MAX_KEYS) {
    this.#maxKeys = maxKeys;
  }

  /** Counts a line and returns 0, or returns the time in ms until the key has room for one. */
  take(key: string, { max, windowMs }: LogRate, now: number): number {
    const ends = this.#windows.get(key)?.filter((end) => end > now) ?? [];
    this.#windows.delete(key);
    for (const [oldest, itsEnds] of this.#windows) {
      if (itsEnds.at(-1)! > now && this.#windows.size < this.#maxKeys) break;
      this.#windows.delete(oldest);
    }
    this.#windows.set(key, ends);
    if (ends.length >= max) return ends[0]! - now;
    ends.push(now + windowMs);
    return 0;
  }
}
