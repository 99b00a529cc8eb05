// The members of a large set: a column, so that every position can be read in O(1), and an index. A
// deleted member is replaced by the last one.

import { EntryMap } from './entry-map.js';
import { stringBytes } from './memory.js';
import { TextColumn } from './text-column.js';

/** Estimated memory of an empty table, including spare array capacity. */
const BASE_BYTES = 168;
/** Estimated overhead per member: an array element and an index entry. */
const ENTRY_BYTES = 48;

export class MemberTable {
  bytes = BASE_BYTES;
  readonly #members: TextColumn;
  #positionsByMember: EntryMap<number>;

  /** `expected`: the number of members it will soon have. */
  constructor(expected = 0, members = new TextColumn()) {
    this.#members = members;
    this.#positionsByMember = new EntryMap(expected);
  }

  get members(): Pick<TextColumn, 'length' | 'get' | 'toArray' | typeof Symbol.iterator> {
    return this.#members;
  }

  has(member: string): boolean {
    return this.#positionsByMember.get(member) !== undefined;
  }

  /** Returns true when the member is new. */
  add(member: string): boolean {
    if (this.has(member)) return false;
    this.push(member);
    return true;
  }

  /** The member must not exist yet. */
  push(member: string): void {
    this.bytes += ENTRY_BYTES + stringBytes(member);
    this.#positionsByMember.set(member, this.#members.length);
    this.#members.push(member);
  }

  /** Returns true when the member existed. */
  delete(member: string): boolean {
    const at = this.#positionsByMember.get(member);
    if (at === undefined) return false;
    this.bytes -= ENTRY_BYTES + stringBytes(member);
    const last = this.#members.pop();
    this.#positionsByMember.delete(member);
    if (at === this.#members.length) return true;
    this.#members.set(at, last);
    this.#positionsByMember.set(last, at);
    return true;
  }

  /** Returns a read-only view that later changes do not affect. It has no lookup by name. */
  freeze(): MemberTable {
    return new MemberTable(0, this.#members.copy());
  }

  copy(): MemberTable {
    const copy = this.freeze();
    copy.#positionsByMember = this.#positionsByMember.copy();
    copy.bytes = this.bytes;
    return copy;
  }
}
