// An answer that many ask for. It is made at most once a second, however many ask, and again when
// its subject has changed. An answer that takes long is kept for longer, so that those who ask do
// not load the node.

import type { Clock } from '../platform/clock.js';

const KEPT_MS = 1000;
/** An answer may be slow for another reason than work, as an election. */
const KEPT_MS_MAX = 10_000;

interface Options {
  /** A value that differs when the last answer is out of date. */
  readonly subject?: () => unknown;
  /** The part of the time in which answers may be made. */
  readonly share?: number;
  /** How long an answer is kept at most, ms. */
  readonly keptMax?: number;
}

export class CachedValue<T> {
  readonly #clock: Clock;
  readonly #make: () => Promise<T>;
  readonly #subject: () => unknown;
  readonly #share: number;
  readonly #keptMax: number;
  #last: Promise<T> | null = null;
  /** Monotonic ms. */
  #keptUntil = 0;
  #madeOf: unknown;
  /** Of the last one; an earlier one may still be under way. */
  #began = 0;

  constructor(clock: Clock, make: () => Promise<T>, options: Options = {}) {
    this.#clock = clock;
    this.#make = make;
    this.#subject = options.subject ?? (() => null);
    this.#share = options.share ?? 1;
    this.#keptMax = options.keptMax ?? KEPT_MS_MAX;
  }

  get(): Promise<T> {
    const now = this.#clock.monotonic();
    const subject = this.#subject();
    if (this.#last === null || now >= this.#keptUntil || subject !== this.#madeOf) {
      // Until it is there, others wait for the same one.
      this.#keptUntil = now + this.#keptMax;
      this.#madeOf = subject;
      this.#began = now;
      this.#last = this.#timed(now);
    }
    return this.#last;
  }

  async #timed(began: number): Promise<T> {
    let ms = 0;
    try {
      const answer = await this.#make();
      ms = (this.#clock.monotonic() - began) / this.#share;
      return answer;
    } finally {
      if (began === this.#began) {
        this.#keptUntil = began + Math.min(this.#keptMax, Math.max(KEPT_MS, ms));
      }
    }
  }
}
