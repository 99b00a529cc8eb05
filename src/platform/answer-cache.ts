// A size-bounded TTL cache for the results of asynchronous lookups.

import type { Clock } from './clock.js';

interface Answer<T> {
  readonly answer: Promise<T>;
  readonly until: number;
}

export class AnswerCache<T> {
  readonly #clock: Clock;
  readonly #keepMs: number;
  readonly #capacity: number;
  /** Entries in insertion order, so the first is evicted first. */
  readonly #answers = new Map<string, Answer<T>>();

  constructor(clock: Clock, keepMs: number, capacity: number) {
    this.#clock = clock;
    this.#keepMs = keepMs;
    this.#capacity = capacity;
  }

  to(key: string, load: () => Promise<T>): Promise<T> {
    const now = this.#clock.monotonic();
    const recent = this.#answers.get(key);
    if (recent !== undefined && now < recent.until) return recent.answer;
    const answer = load();
    this.#answers.delete(key);
    this.#answers.set(key, { answer, until: now + this.#keepMs });
    const [oldest = key] = this.#answers.keys();
    if (this.#answers.size > this.#capacity) this.#answers.delete(oldest);
    return answer;
  }
}
