// Finds the members of a large sorted set. The index maps a member's hash to its block, in which
// the member's row has the same hash as its tag. Rows can therefore move within a block at no cost.
//
// A ZSCAN cursor is a `textHash`, so that it is valid on every node. A member's hash starts with
// the first bits of its `textHash`, which lets a scan read one range of the index. The other bits,
// which select the bucket, come from this process's keyed hash.

import type { RowCell } from './cell.js';
import type { RowBlock } from './row-block.js';
import { type KeyHolder, SlotIndex } from './slot-index.js';
import { hashOfCell } from './sought-key.js';
import { textHash } from './text-hash.js';

const KEYED_MASK = 2 ** 18 - 1;
const BLOCK_ID_MASK = 2 ** 30 - 1;

/** The current lookup. ZADD uses the same member up to three times. */
const sought = { member: null as RowCell | null, hash: 0 };

export function memberHash(member: RowCell): number {
  if (typeof member === 'string' && member === sought.member) return sought.hash;
  sought.member = member;
  sought.hash = (textHash(member) & ~KEYED_MASK) | (hashOfCell(member) & KEYED_MASK);
  return sought.hash;
}

export class MemberIndex implements KeyHolder {
  /** The member's row after a successful `find`. */
  foundRow = 0;
  #blockIds: SlotIndex;
  #blocksById = new Map<number, RowBlock>();
  #nextId = 0;

  constructor(expected: number) {
    this.#blockIds = SlotIndex.forElements(expected);
  }

  find(member: RowCell): RowBlock | null {
    const id = this.#blockIds.find(memberHash(member), this);
    return id < 0 ? null : this.#blocksById.get(id)!;
  }

  holds(id: number): boolean {
    const block = this.#blocksById.get(id)!;
    let row = block.findTag(sought.hash, 0);
    while (row >= 0 && block.compare(row, sought.member!) !== 0) {
      row = block.findTag(sought.hash, row + 1);
    }
    this.foundRow = row;
    return row >= 0;
  }

  /** Gives a new block its id. */
  addBlock(block: RowBlock): void {
    while (this.#blocksById.has(this.#nextId)) this.#nextId = (this.#nextId + 1) & BLOCK_ID_MASK;
    block.id = this.#nextId;
    this.setBlock(block);
  }

  /** Registers a block that has an id already, such as a clone. */
  setBlock(block: RowBlock): void {
    this.#blocksById.set(block.id, block);
  }

  deleteBlock(block: RowBlock): void {
    this.#blocksById.delete(block.id);
  }

  addRows(block: RowBlock, from: number, to: number): void {
    for (let row = from; row < to; row++) this.#blockIds.add(block.tag(row), block.id);
  }

  removeRows(block: RowBlock, from: number, to: number): void {
    for (let row = from; row < to; row++) this.#blockIds.remove(block.tag(row), block.id);
  }

  /** Records that all rows of `block` move between the blocks with these ids. */
  moveRows(block: RowBlock, fromId: number, toId: number): void {
    for (let row = 0; row < block.rows; row++) this.#blockIds.move(block.tag(row), fromId, toId);
  }

  /** Visits the members whose `textHash` is in [from, to) and some others, possibly twice. */
  visitNear(from: number, to: number, visit: (block: RowBlock, row: number) => void): void {
    const first = (from & ~KEYED_MASK) >>> 0;
    const last = ((to - 1) | KEYED_MASK) >>> 0;
    this.#blockIds.visitRange(first, last, (hash, id) => {
      const block = this.#blocksById.get(id)!;
      for (let row = block.findTag(hash, 0); row >= 0; row = block.findTag(hash, row + 1))
        visit(block, row);
    });
  }

  copy(): MemberIndex {
    const copy = new MemberIndex(0);
    copy.#blockIds = this.#blockIds.copy();
    copy.#blocksById = new Map(this.#blocksById);
    return copy;
  }
}
