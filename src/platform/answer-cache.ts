// Answers that others need time for. The same question gets the same answer for a while.

import type { Clock } from './clock.js';

interface Answer<T> {
  readonly answer: Promise<T>;
  readonly until: number;
}

export class AnswerCache<T> {
  readonly #clock: Clock;
  readonly #keepMs: number;
  readonly #most: number;
  /** By question, the oldest first. */
  readonly #answers = new Map<string, Answer<T>>();

  /** `most`: how many there may be. */
  constructor(clock: Clock, keepMs: number, most: number) {
    this.#clock = clock;
    this.#keepMs = keepMs;
    this.#most = most;
  }

  to(question: string, ask: () => Promise<T>): Promise<T> {
    const now = this.#clock.monotonic();
    const recent = this.#answers.get(question);
    if (recent !== undefined && now < recent.until) return recent.answer;
    const answer = ask();
    this.#answers.delete(question);
    this.#answers.set(question, { answer, until: now + this.#keepMs });
    const [oldest = question] = this.#answers.keys();
    if (this.#answers.size > this.#most) this.#answers.delete(oldest);
    return answer;
  }
}
