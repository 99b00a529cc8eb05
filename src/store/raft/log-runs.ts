// A value for every index of the log, stored as runs: the first index of each run and its value.
// Terms are stored this way so that a search for a conflict takes one step per term, not per entry;
// so are memberships, each in force from the index of its entry. Invariant: the first indexes
// strictly ascend, and the first run begins at the base of the log.

import { assert } from '../../base/assert.js';

export class LogRuns<T> {
  readonly #runStarts: number[];
  readonly #values: T[];

  constructor(baseIndex: number, value: T) {
    this.#runStarts = [baseIndex];
    this.#values = [value];
  }

  get current(): T {
    return this.#values[this.#values.length - 1]!;
  }

  /** The first index that has the current value. */
  get currentIndex(): number {
    return this.#runStarts[this.#runStarts.length - 1]!;
  }

  /** The value at `index`, which is not below the base. */
  at(index: number): T {
    return this.#values[this.#runContaining(index)]!;
  }

  /** Every index from `index` on has this value. */
  append(index: number, value: T): void {
    if (this.current === value) return;
    assert(index > this.currentIndex, `run at ${index} after ${this.currentIndex}`);
    this.#runStarts.push(index);
    this.#values.push(value);
  }

  /** Forgets the values from `index` on, which is above the base. */
  truncateFrom(index: number): void {
    const keep = this.#runContaining(index - 1) + 1;
    this.#runStarts.length = keep;
    this.#values.length = keep;
  }

  /** Moves the base up to `index`. */
  compactTo(index: number): void {
    const drop = this.#runContaining(index);
    this.#runStarts.splice(0, drop);
    this.#values.splice(0, drop);
    this.#runStarts[0] = index;
  }

  /** The last index up to `index` whose value is accepted; one below the base if there is none. */
  findLast(index: number, accepts: (value: T) => boolean): number {
    let end = index;
    for (let run = this.#runStarts.length - 1; run >= 0; run--) {
      const first = this.#runStarts[run]!;
      if (first > end) continue;
      if (accepts(this.#values[run]!)) return end;
      end = first - 1;
    }
    return this.#runStarts[0]! - 1;
  }

  #runContaining(index: number): number {
    let run = this.#runStarts.length - 1;
    while (run > 0 && this.#runStarts[run]! > index) run--;
    return run;
  }
}
