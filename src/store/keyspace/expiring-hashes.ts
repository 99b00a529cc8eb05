// The slots of the hashes that have expiring fields, ordered by next expiry, then by key.

import { Column } from './column.js';
import { type DeadlineOwner, DeadlineQueue } from './deadline-queue.js';
import type { KeyTable, Renumbering } from './key-table.js';

export class ExpiringHashes implements DeadlineOwner {
  readonly #table: KeyTable;
  readonly #queue = new DeadlineQueue(this);
  /** By slot; 0 for a slot that is not in the queue. */
  #deadlines = new Column(Float64Array);

  constructor(table: KeyTable) {
    this.#table = table;
  }

  get size(): number {
    return this.#queue.size;
  }

  /** Records a hash's next field expiry. 0 removes the slot from the queue. */
  note(slot: number, at: number): void {
    if (this.expireAt(slot) === at) return;
    this.#deadlines.set(slot, at);
    if (at === 0) this.#queue.remove(slot);
    else this.#queue.update(slot);
  }

  /** The slot with the earliest expiry, or -1. */
  first(): number {
    return this.#queue.first();
  }

  /** Infinity if no field expires. */
  get nextDeadline(): number {
    const slot = this.first();
    return slot < 0 ? Number.POSITIVE_INFINITY : this.expireAt(slot);
  }

  /** Hides a slot from `first`, at most until `resume`. */
  postpone(slot: number): void {
    this.#queue.postpone(slot);
  }

  resume(): void {
    this.#queue.resume();
  }

  renumber({ oldSlots, newSlots }: Renumbering): void {
    const deadlines = new Column(Float64Array);
    oldSlots.forEach((old, slot) => {
      if (this.expireAt(old) !== 0) deadlines.set(slot, this.expireAt(old));
    });
    this.#deadlines = deadlines;
    this.#queue.renumber(newSlots);
  }

  get slotCount(): number {
    return this.#table.slotCount;
  }

  expireAt(slot: number): number {
    return this.#deadlines.get(slot);
  }

  isBefore(slot: number, other: number): boolean {
    return this.#table.isBefore(slot, other);
  }
}
