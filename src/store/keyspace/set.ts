// The value of a set. A small one is packed: integers in an intset, in numeric order; other members
// in a listpack, in the order of insertion. A large one is a table (row-table.ts). An intset can
// become a listpack or hashtable, and a listpack a hashtable, but never the reverse. The bytes, or
// the order in the table, are the whole state: a set rebuilt with `restore` gives the same results
// for all later edits, random choices and scans.

import { assert } from '../../base/assert.js';
import { parseInt64 } from '../../base/text/numbers.js';
import { cellText, newSpan, type RowCell } from './cell.js';
import { type Int64, Intset } from './intset.js';
import { Listpack } from './listpack.js';
import { MutableValue, ROW_OVERHEADS, rowBytes } from './memory.js';
import { DEFAULT_LIMITS, type PackingLimits } from './packing-limits.js';
import { NAME } from './row-block.js';
import { RowTable } from './row-table.js';
import { countEdits } from './work.js';

export type SetEncoding = 'intset' | 'listpack' | 'hashtable';

export class SetValue extends MutableValue {
  readonly type = 'set';
  readonly #limits: Readonly<PackingLimits>;
  #packed: Intset | Listpack | null = null;
  /** Null while the set is packed. */
  #table: RowTable | null = null;

  constructor(
    limits: Readonly<PackingLimits> = DEFAULT_LIMITS,
    members: Intset | Listpack | RowTable = new Intset(),
  ) {
    super();
    this.#limits = limits;
    if (members instanceof RowTable) this.#table = members;
    else this.#packed = members;
  }

  /** Rebuilds a set from distinct members in order, ignoring the packing limits. */
  static restore(
    members: Iterable<string>,
    encoding: SetEncoding,
    limits: Readonly<PackingLimits> = DEFAULT_LIMITS,
  ): SetValue {
    const set = new SetValue(limits);
    set.convertTo(encoding);
    for (const member of members) {
      if (encoding === 'intset') set.#addInteger(parseInt64(member)!);
      else set.#append(member);
    }
    countEdits(set.size);
    return set;
  }

  copy(): SetValue {
    if (this.#packed !== null) return SetValue.restore(this, this.encoding, this.#limits);
    countEdits(this.size);
    return new SetValue(this.#limits, this.#table!.copy());
  }

  /** Null for a hashtable. */
  get packed(): Intset | Listpack | null {
    return this.#packed;
  }

  /** Null while the value is packed. */
  get rows(): RowTable | null {
    return this.#table;
  }

  get bytes(): number {
    const { rows } = this;
    return rows === null ? this.packed!.length : rowBytes(ROW_OVERHEADS.set, rows);
  }

  get size(): number {
    return this.#packed === null ? this.#table!.size : this.#packed.count;
  }

  get encoding(): SetEncoding {
    if (this.#packed === null) return 'hashtable';
    return this.#packed instanceof Intset ? 'intset' : 'listpack';
  }

  has(cell: RowCell): boolean {
    const pack = this.#packed;
    if (pack === null) return this.#table!.find(cell) >= 0;
    const member = cellText(cell);
    if (pack instanceof Listpack) return pack.find(member, pack.first, 1) >= 0;
    const value = parseInt64(member);
    return value !== null && pack.isAt(pack.place(value), value);
  }

  /** Returns true when the member is new. */
  add(cell: RowCell): boolean {
    if (this.#packed === null) return this.#table!.add(cell) < 0;
    const member = cellText(cell);
    if (this.#packed instanceof Intset) {
      const value = parseInt64(member);
      if (value !== null) {
        const isNew = this.#addInteger(value);
        if (this.size > this.#limits.setIntegers) this.convertTo('hashtable');
        return isNew;
      }
    } else if (this.has(member)) {
      return false;
    }
    this.convertTo(this.#fitsListpack(member) ? 'listpack' : 'hashtable');
    this.#append(member);
    return true;
  }

  /** Returns true when the member existed. */
  delete(member: string): boolean {
    const pack = this.#packed;
    if (pack === null) return this.#table!.delete(member);
    if (pack instanceof Listpack) {
      const at = pack.find(member, pack.first, 1);
      if (at >= 0) pack.remove(at, pack.next(at), 1);
      return at >= 0;
    }
    const value = parseInt64(member);
    const position = value === null ? 0 : pack.place(value);
    if (value === null || !pack.isAt(position, value)) return false;
    pack.remove(position);
    return true;
  }

  /** The member at a position in [0, size). */
  at(position: number): string {
    assert(position >= 0 && position < this.size, 'set position in range');
    const pack = this.#packed;
    if (pack === null) return this.#table!.text(position, NAME);
    return pack instanceof Intset ? String(pack.at(position)) : pack.text(pack.seek(position));
  }

  /** All members by position, in a new array. */
  toArray(): string[] {
    const pack = this.#packed;
    if (pack === null) return this.#table!.toArray();
    if (pack instanceof Intset) return pack.toArray();
    const members: string[] = [];
    for (let at = pack.first; at < pack.end; at = pack.next(at)) members.push(pack.text(at));
    return members;
  }

  /** Calls `visit` in order of position until it returns true. A span is valid during the call. */
  visitUntil(visit: (member: RowCell) => boolean): void {
    if (this.#table === null) {
      this.toArray().some(visit);
      return;
    }
    const span = newSpan();
    for (const block of this.#table.blocks) {
      for (let row = 0; row < block.rows; row++) if (visit(block.cell(row, NAME, span))) return;
    }
  }

  /** In order of position. The set must not change during the iteration. */
  [Symbol.iterator](): IterableIterator<string> {
    const members = this.#packed === null ? this.#table!.names() : this.toArray();
    return members[Symbol.iterator]();
  }

  /** Returns a read-only copy-on-write view. The set must not be packed. */
  freeze(): SetValue {
    return new SetValue(this.#limits, this.#table!.freeze());
  }

  /** Upgrades the encoding; it never downgrades. */
  convertTo(encoding: SetEncoding): void {
    const pack = this.#packed;
    if (pack === null || encoding === 'intset' || encoding === this.encoding) return;
    const members = this.toArray();
    pack.releaseScratch();
    this.#packed = encoding === 'listpack' ? new Listpack() : null;
    if (encoding === 'hashtable') this.#table = new RowTable();
    for (const member of members) this.#append(member);
  }

  #fitsListpack(member: string): boolean {
    return this.size < this.#limits.setEntries && member.length <= this.#limits.setValueBytes;
  }

  #addInteger(value: Int64): boolean {
    const intset = this.#packed as Intset;
    const position = intset.place(value);
    if (intset.isAt(position, value)) return false;
    intset.insert(position, value);
    return true;
  }

  #append(member: string): void {
    if (this.#packed === null) this.#table!.add(member);
    else (this.#packed as Listpack).push(member);
  }
}
