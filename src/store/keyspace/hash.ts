// The value of a hash. A small one is a listpack in which fields and values alternate, in the order
// of insertion. A large one is a table (field-table.ts), and stays one. The bytes, or the order in
// the table, are the whole state: a hash rebuilt with `restore` gives the same results for all
// later edits, random choices and scans. A hash whose fields expire is a table.

import { assert } from '../../base/assert.js';
import { FieldTable } from './field-table.js';
import { Listpack } from './listpack.js';
import {
  EXPIRY_COLUMN_BYTES,
  FIELD_EXPIRY_BYTES,
  MutableValue,
  ROW_OVERHEADS,
  rowBytes,
} from './memory.js';
import { DEFAULT_LIMITS, type PackingLimits } from './packing-limits.js';
import { NAME, VALUE } from './row-block.js';
import { countEdits } from './work.js';

export type HashEncoding = 'listpack' | 'hashtable';

interface UnexpiredCopy {
  readonly hash: HashValue;
  /** The copy is valid from this time on. */
  since: number;
  /** The levels that charge for a copy must make a new one whenever the released versions do. */
  readonly countsWork: boolean;
}

export class HashValue extends MutableValue {
  readonly type = 'hash';
  readonly #limits: Readonly<PackingLimits>;
  #listpack: Listpack | null = null;
  /** Null while the hash is packed. */
  #table: FieldTable | null = null;
  /** Caches the result of `liveAt` until the next write, or until expiry has caught up with it. */
  #unexpiredCopy: UnexpiredCopy | null = null;

  constructor(
    limits: Readonly<PackingLimits> = DEFAULT_LIMITS,
    fields: Listpack | FieldTable = new Listpack(),
  ) {
    super();
    this.#limits = limits;
    if (fields instanceof Listpack) this.#listpack = fields;
    else this.#table = fields;
  }

  /** Rebuilds a hash from distinct fields in order, ignoring the packing limits. */
  static restore(
    entries: Iterable<readonly [field: string, value: string]>,
    encoding: HashEncoding,
    limits: Readonly<PackingLimits> = DEFAULT_LIMITS,
  ): HashValue {
    const hash = new HashValue(limits);
    if (encoding === 'hashtable') hash.convertToHashtable();
    for (const [field, value] of entries) hash.#append(field, value);
    countEdits(hash.size);
    return hash;
  }

  copy(): HashValue {
    if (this.#listpack !== null) return HashValue.restore(this, 'listpack', this.#limits);
    countEdits(this.size);
    return new HashValue(this.#limits, this.#table!.copy());
  }

  /** Null for a hashtable. */
  get packed(): Listpack | null {
    return this.#listpack;
  }

  /** Null while the value is packed. */
  get rows(): FieldTable | null {
    return this.#table;
  }

  get bytes(): number {
    const table = this.#table;
    if (table === null) return this.#listpack!.length;
    const expiryBytes = table.volatileSize * FIELD_EXPIRY_BYTES + this.expiryColumnBytes;
    return rowBytes(ROW_OVERHEADS.hash, table) + expiryBytes;
  }

  get expiryColumnBytes(): number {
    return this.volatileSize === 0 ? 0 : this.size * EXPIRY_COLUMN_BYTES;
  }

  get size(): number {
    return this.#listpack === null ? this.#table!.size : this.#listpack.count >> 1;
  }

  get encoding(): HashEncoding {
    return this.#listpack === null ? 'hashtable' : 'listpack';
  }

  has(field: string): boolean {
    return (this.#table?.find(field) ?? this.#findInListpack(field)) >= 0;
  }

  get(field: string): string | undefined {
    const pack = this.#listpack;
    if (pack === null) return this.#table!.get(field);
    const at = this.#findInListpack(field);
    return at < 0 ? undefined : pack.text(pack.next(at));
  }

  /** Returns true when the field is new. */
  set(field: string, value: string): boolean {
    this.#unexpiredCopy = null;
    const limits = this.#limits;
    if (field.length > limits.hashValueBytes || value.length > limits.hashValueBytes) {
      this.convertToHashtable();
    }
    const pack = this.#listpack;
    if (pack === null) return this.#table!.set(field, value);
    const at = this.#findInListpack(field);
    if (at >= 0) {
      pack.replace(pack.next(at), value);
      return false;
    }
    if (this.size >= limits.hashEntries) this.convertToHashtable();
    this.#append(field, value);
    return true;
  }

  /** Returns true when the field existed. */
  delete(field: string): boolean {
    this.#unexpiredCopy = null;
    const pack = this.#listpack;
    if (pack === null) return this.#table!.delete(field);
    const at = this.#findInListpack(field);
    if (at >= 0) pack.remove(at, pack.next(pack.next(at)), 2);
    return at >= 0;
  }

  /** The number of fields that expire. */
  get volatileSize(): number {
    return this.#table?.volatileSize ?? 0;
  }

  /** When the next field expires, in ms since 1970; Infinity if none does. */
  get nextExpiry(): number {
    const first = this.#table?.firstExpiring ?? -1;
    return first < 0 ? Number.POSITIVE_INFINITY : this.#table!.expireAt(first);
  }

  /** When a field expires, in ms since 1970; 0 for never, -1 for no such field. */
  expireAt(field: string): number {
    const table = this.#table;
    if (table === null) return this.has(field) ? 0 : -1;
    const position = table.find(field);
    return position < 0 ? -1 : table.expireAt(position);
  }

  expireAtPosition(position: number): number {
    return this.#table?.expireAt(position) ?? 0;
  }

  /** Sets when an existing field expires; 0 for never. */
  setExpireAt(field: string, at: number): void {
    if (at === 0 && this.volatileSize === 0) return;
    this.#unexpiredCopy = null;
    this.convertToHashtable();
    this.#table!.setExpireAt(this.#table!.find(field), at);
  }

  /** Deletes up to `budget` expired fields, ordered by expiry and name. Returns the count. */
  deleteExpired(
    now: number,
    budget = Number.POSITIVE_INFINITY,
    onDelete: ((field: string) => void) | null = null,
  ): number {
    let removed = 0;
    for (; removed < budget && this.nextExpiry <= now; removed++) {
      const table = this.#table!;
      const field = table.text(table.firstExpiring, NAME);
      table.delete(field);
      onDelete?.(field);
    }
    // The copy has deleted the same fields in the same order, so it stays valid while it is ahead.
    const known = this.#unexpiredCopy;
    if (known !== null && (known.countsWork || this.nextExpiry > known.since))
      this.#unexpiredCopy = null;
    return removed;
  }

  /** The value of a field, unless it has expired by then. */
  getAt(now: number, field: string): string | undefined {
    if (this.nextExpiry > now) return this.get(field);
    const end = this.expireAt(field);
    return end > 0 && end <= now ? undefined : this.get(field);
  }

  /** The number of fields that have not expired at `now`. */
  sizeAt(now: number): number {
    return this.nextExpiry > now ? this.size : this.size - this.#table!.expiredAt(now);
  }

  hasExpired(now: number, position: number): boolean {
    const end = this.expireAtPosition(position);
    return end > 0 && end <= now;
  }

  /** Whether `liveAt` has cached a copy, which a record could not hold. */
  get hasUnexpiredCopy(): boolean {
    return this.#unexpiredCopy !== null;
  }

  /** Returns this hash, or a copy without the fields that have expired at `now`. */
  liveAt(now: number, countsWork = false): HashValue {
    if (this.nextExpiry > now) return this;
    let copy = this.#unexpiredCopy;
    if (copy === null || copy.since > now || (countsWork && copy.hash.nextExpiry <= now)) {
      if (countsWork) countEdits(this.size);
      copy = { hash: new HashValue(this.#limits, this.#table!.copy()), since: now, countsWork };
      this.#unexpiredCopy = copy;
    }
    for (let at = copy.hash.nextExpiry; at <= now; at = copy.hash.nextExpiry) {
      copy.hash.deleteExpired(at);
      if (!countsWork) copy.since = at;
    }
    return copy.hash;
  }

  /** Field and value at a position in [0, size). */
  at(position: number): [field: string, value: string] {
    const pack = this.#listpack;
    assert(position < this.size, 'hash position in range');
    if (pack === null)
      return [this.#table!.text(position, NAME), this.#table!.text(position, VALUE)];
    const at = pack.seek(2 * position);
    return [pack.text(at), pack.text(pack.next(at))];
  }

  /** Returns alternating fields and values. */
  toArray(): string[] {
    return this.#collect(true, true);
  }

  fields(): string[] {
    return this.#collect(true, false);
  }

  values(): string[] {
    return this.#collect(false, true);
  }

  /** In order of position. The hash must not change during the iteration. */
  *[Symbol.iterator](): IterableIterator<[field: string, value: string]> {
    const table = this.#table;
    if (table !== null) {
      for (let i = 0; i < table.size; i++) yield this.at(i);
      return;
    }
    const items = this.toArray();
    for (let i = 0; i < items.length; i += 2) yield [items[i]!, items[i + 1]!];
  }

  /** Each field with its value and when it expires, in order of position; 0 for never. */
  *withExpiries(): IterableIterator<[field: string, value: string, expireAt: number]> {
    for (let i = 0; i < this.size; i++) yield [...this.at(i), this.expireAtPosition(i)];
  }

  /** Returns a read-only copy-on-write view. The hash must not be packed. */
  freeze(): HashValue {
    return new HashValue(this.#limits, this.#table!.freeze());
  }

  /** Changes to the encoding for large hashes, which is permanent. */
  convertToHashtable(): void {
    if (this.#listpack === null) return;
    const items = this.toArray();
    this.#listpack.releaseScratch();
    this.#table = new FieldTable();
    this.#listpack = null;
    for (let i = 0; i < items.length; i += 2) this.#table.set(items[i]!, items[i + 1]!);
  }

  #findInListpack(field: string): number {
    return this.#listpack!.find(field, this.#listpack!.first, 2);
  }

  #append(field: string, value: string): void {
    if (this.#listpack === null) {
      this.#table!.set(field, value);
    } else {
      this.#listpack.push(field);
      this.#listpack.push(value);
    }
  }

  #collect(fields: boolean, values: boolean): string[] {
    const pack = this.#listpack;
    if (pack === null) return this.#table!.toArray(fields, values);
    const items: string[] = [];
    for (let at = pack.first; at < pack.end;) {
      if (fields) items.push(pack.text(at));
      at = pack.next(at);
      if (values) items.push(pack.text(at));
      at = pack.next(at);
    }
    return items;
  }
}
