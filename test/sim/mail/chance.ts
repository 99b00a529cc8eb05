// Seeded choices.

import type { Rng } from '../../../src/store/base/rng.js';

export class Chance {
  readonly #rng: Rng;

  constructor(rng: Rng) {
    this.#rng = rng;
  }

  /** True with the given probability. */
  of(probability: number): boolean {
    return probability > 0 && this.#rng.float() < probability;
  }

  /** An integer from `min` to `max`, both included. */
  between(min: number, max: number): number {
    return min + this.#rng.below(max - min + 1);
  }

  pick<T>(items: readonly T[]): T {
    return items[this.#rng.below(items.length)]!;
  }
}
