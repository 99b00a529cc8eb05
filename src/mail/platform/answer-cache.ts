// A size-bounded TTL cache for the results of asynchronous lookups. Failures are not kept.

import { BoundedMap } from '../../base/collections/bounded-map.js';
import type { Clock } from '../../platform/time/clock.js';

interface CacheEntry<T> {
  readonly answer: Promise<T>;
  readonly until: number;
}

export class AnswerCache<T> {
  readonly #clock: Clock;
  readonly #ttlMs: number;
  readonly #entries: BoundedMap<CacheEntry<T>>;

  constructor(clock: Clock, keepMs: number, capacity: number) {
    this.#clock = clock;
    this.#ttlMs = keepMs;
    this.#entries = new BoundedMap(capacity);
  }

  to(key: string, load: () => Promise<T>): Promise<T> {
    const now = this.#clock.monotonic();
    const recent = this.#entries.get(key);
    if (recent !== undefined && now < recent.until) return recent.answer;
    const answer = load();
    this.#entries.set(key, { answer, until: now + this.#ttlMs });
    answer.catch(() => this.#entries.delete(key));
    return answer;
  }
}
