// The fields of a large hash: two columns, so that every position can be read in O(1), and an
// index. A deleted field is replaced by the last one.

import { assert } from '../../base/assert.js';
import { type DeadlineOwner, DeadlineQueue } from './deadline-queue.js';
import { EntryMap } from './entry-map.js';
import { stringBytes } from './memory.js';
import { TextColumn } from './text-column.js';

/** Estimated memory of an empty table, including spare array capacity. */
const BASE_BYTES = 264;
/** Estimated overhead per field: two array elements and an index entry. */
const ENTRY_BYTES = 56;
/** Size of a field's expiry time and its queue entry. */
const EXPIRY_BYTES = 16;

export class FieldTable {
  bytes = BASE_BYTES;
  readonly #fields: TextColumn;
  readonly #values: TextColumn;
  #positionsByField = new EntryMap<number>();
  /** Null while no field expires. */
  #expiry: FieldExpiry | null = null;

  constructor(fields = new TextColumn(), values = new TextColumn()) {
    this.#fields = fields;
    this.#values = values;
  }

  get size(): number {
    return this.#fields.length;
  }

  has(field: string): boolean {
    return this.#positionsByField.get(field) !== undefined;
  }

  get(field: string): string | undefined {
    const at = this.#positionsByField.get(field);
    return at === undefined ? undefined : this.#values.get(at);
  }

  /** Returns true when the field is new. */
  set(field: string, value: string): boolean {
    const at = this.#positionsByField.get(field);
    if (at !== undefined) {
      this.bytes += stringBytes(value) - stringBytes(this.#values.get(at));
      this.#values.set(at, value);
      return false;
    }
    this.bytes += ENTRY_BYTES + stringBytes(field) + stringBytes(value);
    this.#positionsByField.set(field, this.#fields.length);
    this.#fields.push(field);
    this.#values.push(value);
    return true;
  }

  /** Returns true when the field existed. */
  delete(field: string): boolean {
    const at = this.#positionsByField.get(field);
    if (at === undefined) return false;
    this.bytes -= ENTRY_BYTES + stringBytes(field) + stringBytes(this.#values.get(at));
    const movedExpiry = this.#expiry === null ? 0 : this.#removeExpiries(at);
    const lastField = this.#fields.pop();
    const lastValue = this.#values.pop();
    this.#positionsByField.delete(field);
    if (at === this.#fields.length) return true;
    this.#fields.set(at, lastField);
    this.#values.set(at, lastValue);
    this.#positionsByField.set(lastField, at);
    if (movedExpiry !== 0) this.setExpireAt(at, movedExpiry);
    return true;
  }

  /** The position of a field, or -1. */
  find(field: string): number {
    return this.#positionsByField.get(field) ?? -1;
  }

  /** The number of fields that expire. */
  get volatileSize(): number {
    return this.#expiry?.queue.size ?? 0;
  }

  /** The position of the field that expires first, or -1. */
  get firstExpiring(): number {
    return this.#expiry?.queue.first() ?? -1;
  }

  /** In ms since 1970; 0 for a field that never expires. */
  expireAt(position: number): number {
    return this.#expiry?.expireAt(position) ?? 0;
  }

  /** An `at` of 0 removes the expiry. */
  setExpireAt(position: number, at: number): void {
    const old = this.expireAt(position);
    if (old === at) return;
    this.#expiry ??= new FieldExpiry(this.#fields);
    const { times, queue } = this.#expiry;
    if (old === 0) this.bytes += EXPIRY_BYTES;
    if (at === 0) {
      this.bytes -= EXPIRY_BYTES;
      queue.remove(position);
    }
    times[position] = at;
    if (at !== 0) queue.update(position);
    else if (queue.size === 0) this.#expiry = null;
  }

  /** Clears the expiries at `position` and of the last field, and returns the last field's. */
  #removeExpiries(position: number): number {
    const last = this.size - 1;
    this.setExpireAt(position, 0);
    const moved = this.expireAt(last);
    this.setExpireAt(last, 0);
    return moved;
  }

  /** Field and value at a position in [0, size). */
  at(position: number): [field: string, value: string] {
    assert(position < this.size, 'hash position in range');
    return [this.#fields.get(position), this.#values.get(position)];
  }

  /** Returns the fields, the values, or both interleaved. */
  toArray(fields: boolean, values: boolean): string[] {
    if (!values) return this.#fields.toArray();
    if (!fields) return this.#values.toArray();
    const items: string[] = [];
    for (let i = 0; i < this.size; i++) items.push(this.#fields.get(i), this.#values.get(i));
    return items;
  }

  /** Returns a read-only view that later changes do not affect. It has no lookup by name. */
  freeze(): FieldTable {
    const copy = new FieldTable(this.#fields.copy(), this.#values.copy());
    copy.#expiry = this.#expiry?.copy(copy.#fields) ?? null;
    return copy;
  }

  copy(): FieldTable {
    const copy = this.freeze();
    copy.#positionsByField = this.#positionsByField.copy();
    copy.bytes = this.bytes;
    return copy;
  }
}

/** The fields of a table that expire. */
class FieldExpiry implements DeadlineOwner {
  /** Expiry times by position; 0 or undefined for a field that never expires. */
  readonly times: number[];
  readonly queue: DeadlineQueue;
  readonly #fields: TextColumn;

  /** `queue` is copied. */
  constructor(fields: TextColumn, times: number[] = [], queue?: DeadlineQueue) {
    this.#fields = fields;
    this.times = times;
    this.queue = queue?.copy(this) ?? new DeadlineQueue(this);
  }

  get slotCount(): number {
    return this.#fields.length;
  }

  expireAt(position: number): number {
    return this.times[position] ?? 0;
  }

  isBefore(position: number, other: number): boolean {
    return this.#fields.get(position) < this.#fields.get(other);
  }

  /** An eager copy is cheap enough: about a millisecond per million fields. */
  copy(fields: TextColumn): FieldExpiry {
    return new FieldExpiry(fields, this.times.slice(), this.queue);
  }
}
