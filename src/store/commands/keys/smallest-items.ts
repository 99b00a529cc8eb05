// Selects the smallest items of a sequence, in memory proportional to their number (SORT LIMIT).

import type { CommandContext } from '../spec.js';
import { admitWorkingBytes } from '../working-memory.js';

/** Fewer surplus items are not worth a sort. */
const SURPLUS_ITEMS_MIN = 32;

export class SmallestItems<T> {
  readonly #context: CommandContext;
  readonly #count: number;
  readonly #compare: (a: T, b: T) => number;
  readonly #bytesOf: (item: T) => number;
  readonly #items: T[] = [];
  /** The smallest item that was dropped. Larger ones cannot be in the result either. */
  #bound: T | undefined;

  constructor(
    context: CommandContext,
    count: number,
    compare: (a: T, b: T) => number,
    bytesOf: (item: T) => number,
  ) {
    this.#context = context;
    this.#count = count;
    this.#compare = compare;
    this.#bytesOf = bytesOf;
  }

  /** Throws if the items do not fit into memory. */
  add(item: T): void {
    if (this.#bound !== undefined && this.#compare(item, this.#bound) >= 0) return;
    admitWorkingBytes(this.#context, this.#bytesOf(item));
    if (this.#items.push(item) >= 2 * this.#count + SURPLUS_ITEMS_MIN) this.#dropSurplus();
  }

  sorted(): readonly T[] {
    this.#dropSurplus();
    return this.#items;
  }

  #dropSurplus(): void {
    const dropped = this.#items.sort(this.#compare).splice(this.#count);
    this.#bound = dropped[0];
    for (const item of dropped) admitWorkingBytes(this.#context, -this.#bytesOf(item));
  }
}
