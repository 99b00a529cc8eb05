// A value for every index of the log, stored as runs: the first index of each run and its value.
// Terms are stored this way so that a search for a conflict takes one step per term, not per entry;
// so are memberships, each in force from the index of its entry. Invariant: the first indexes
// strictly ascend, and the first run begins at the base of the log.

import { assert } from '../../base/assert.js';

export class LogRuns<T> {
  readonly #firsts: number[];
  readonly #values: T[];

  constructor(baseIndex: number, value: T) {
    this.#firsts = [baseIndex];
    this.#values = [value];
  }

  get current(): T {
    return this.#values[this.#values.length - 1]!;
  }

  /** The first index that has the current value. */
  get currentIndex(): number {
    return this.#firsts[this.#firsts.length - 1]!;
  }

  /** The value at `index`, which is not below the base. */
  at(index: number): T {
    return this.#values[this.#runOf(index)]!;
  }

  /** Every index from `index` on has this value. */
  append(index: number, value: T): void {
    if (this.current === value) return;
    assert(index > this.currentIndex, `run at ${index} after ${this.currentIndex}`);
    this.#firsts.push(index);
    this.#values.push(value);
  }

  /** Forgets the values from `index` on, which is above the base. */
  truncateFrom(index: number): void {
    const keep = this.#runOf(index - 1) + 1;
    this.#firsts.length = keep;
    this.#values.length = keep;
  }

  /** Moves the base up to `index`. */
  compactTo(index: number): void {
    const drop = this.#runOf(index);
    this.#firsts.splice(0, drop);
    this.#values.splice(0, drop);
    this.#firsts[0] = index;
  }

  /** The last index up to `index` whose value is accepted; one below the base if there is none. */
  findLast(index: number, accepts: (value: T) => boolean): number {
    let end = index;
    for (let run = this.#firsts.length - 1; run >= 0; run--) {
      const first = this.#firsts[run]!;
      if (first > end) continue;
      if (accepts(this.#values[run]!)) return end;
      end = first - 1;
    }
    return this.#firsts[0]! - 1;
  }

  #runOf(index: number): number {
    let run = this.#firsts.length - 1;
    while (run > 0 && this.#firsts[run]! > index) run--;
    return run;
  }
}
