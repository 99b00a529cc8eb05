// The fields of a hash with the encoding `hashtable`. A row's number is the field's expiry time.

import { newSpan, type RowCell } from './cell.js';
import { type DeadlineOwner, DeadlineQueue } from './deadline-queue.js';
import { NAME, ROW_LAYOUT, RowBlock, VALUE } from './row-block.js';
import { RowTable } from './row-table.js';

const fieldSpan = newSpan();

/** `count` fields have expired at every time in [since, until). */
interface ExpiredCount {
  count: number;
  readonly since: number;
  until: number;
}

export class FieldTable extends RowTable implements DeadlineOwner {
  /** The number of fields that expire. */
  volatileSize = 0;
  /** Null while no field expires. A small table has no queue either, and searches its block. */
  #expiryQueue: DeadlineQueue | null = null;
  /** Caches `expiredAt`, which would be slow while many fields wait to be reclaimed. */
  #expired: ExpiredCount | null = null;

  constructor(block = RowBlock.empty(ROW_LAYOUT.pairs)) {
    super(block);
    this.#countExpiring(block);
  }

  #countExpiring(block: RowBlock): void {
    if (!block.hasNumbers) return;
    for (let row = 0; row < block.rows; row++) if (block.number(row) !== 0) this.volatileSize++;
  }

  protected override reindex(): void {
    super.reindex();
    this.volatileSize = 0;
    this.#expiryQueue = null;
    this.#expired = null;
    for (const block of this.blocks) this.#countExpiring(block);
    if (this.volatileSize > 0) this.#queueAllExpiries();
  }

  get(field: RowCell): string | undefined {
    const position = this.find(field);
    return position < 0 ? undefined : this.text(position, VALUE);
  }

  /** Returns true when the field is new. */
  set(field: RowCell, value: RowCell): boolean {
    const position = this.add(field, value);
    if (position >= 0) this.setCell(position, VALUE, value);
    else if (this.volatileSize > 0 && this.#expiryQueue === null) this.#queueAllExpiries();
    return position < 0;
  }

  /** The position of the field that expires first, or -1. */
  get firstExpiring(): number {
    if (this.volatileSize === 0) return -1;
    if (this.#expiryQueue !== null) return this.#expiryQueue.first();
    let first = -1;
    let earliest = Number.POSITIVE_INFINITY;
    for (let position = 0; position < this.size; position++) {
      const at = this.expireAt(position);
      if (at === 0 || at > earliest) continue;
      if (first < 0 || at < earliest || this.isBefore(position, first)) first = position;
      earliest = at;
    }
    return first;
  }

  /** The number of fields that have expired at `now`. */
  expiredAt(now: number): number {
    if (this.#expiryQueue === null) return this.#scanExpired(now);
    const known = this.#expired;
    if (known !== null && known.since <= now && now < known.until) return known.count;
    const { count, next } = this.#expiryQueue.countExpired(now);
    this.#expired = { count, since: now, until: next };
    return count;
  }

  /** In ms since 1970; 0 for a field that never expires. */
  expireAt(position: number): number {
    return this.blockAt(position).number(this.rowAt(position));
  }

  /** An `at` of 0 removes the expiry. */
  setExpireAt(position: number, at: number): void {
    const old = this.expireAt(position);
    if (old === at) return;
    this.setNumber(position, at);
    if (this.#expired !== null) updateExpiredCount(this.#expired, old, at);
    if (at === 0) {
      this.#expiryQueue?.remove(position);
      if (--this.volatileSize === 0) this.#expiryQueue = null;
      return;
    }
    if (old === 0) this.volatileSize++;
    if (this.isSmall) return;
    this.#expiryQueue ??= new DeadlineQueue(this);
    this.#expiryQueue.update(position);
  }

  get slotCount(): number {
    return this.size;
  }

  isBefore(position: number, other: number): boolean {
    const field = this.blockAt(other).cell(this.rowAt(other), NAME, fieldSpan);
    return this.blockAt(position).compare(this.rowAt(position), field) < 0;
  }

  /** The queue is copied eagerly, which takes about a millisecond per million fields. */
  override freeze(): this {
    const copy = this.shareWith(new FieldTable());
    copy.volatileSize = this.volatileSize;
    copy.#expiryQueue = this.#expiryQueue?.copy(copy) ?? null;
    return copy as this;
  }

  protected override removeAt(position: number, field: RowCell): void {
    const last = this.size - 1;
    this.setExpireAt(position, 0);
    const movedExpiry = this.expireAt(last);
    this.setExpireAt(last, 0);
    super.removeAt(position, field);
    if (this.isSmall) this.#expiryQueue = null;
    else this.#expiryQueue?.shrink();
    if (movedExpiry !== 0) this.setExpireAt(position, movedExpiry);
  }

  #scanExpired(now: number): number {
    let count = 0;
    for (let position = 0; position < this.size && this.volatileSize > 0; position++) {
      const at = this.expireAt(position);
      if (at !== 0 && at <= now) count++;
    }
    return count;
  }

  /** Builds the queue when the table has just stopped being small. */
  #queueAllExpiries(): void {
    if (this.isSmall) return;
    this.#expiryQueue = new DeadlineQueue(this);
    for (let position = 0; position < this.size; position++) {
      if (this.expireAt(position) !== 0) this.#expiryQueue.update(position);
    }
  }
}

/** A field's expiry has changed from `old` to `at`. */
function updateExpiredCount(expired: ExpiredCount, old: number, at: number): void {
  if (old !== 0 && old <= expired.since) expired.count--;
  if (at > expired.since) expired.until = Math.min(expired.until, at);
  else if (at !== 0) expired.count++;
}
