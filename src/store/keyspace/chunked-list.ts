// The elements of a list with the encoding `quicklist`. Operations at both ends take O(1) amortised
// time; those in the middle change one block after a walk over the row counts from the nearer end.

import { assert } from '../../base/assert.js';
import { newSpan, type RowCell } from './cell.js';
import type { Listpack } from './listpack.js';
import { preallocateArray } from './long-array.js';
import { NAME, ROW_LAYOUT, RowBlock } from './row-block.js';
import { RowStore, type RowVisitor } from './row-store.js';
import { countReads } from './work.js';

/** A block is full at this many rows, or at this size. */
export const CHUNK_MAX = 256;
const CHUNK_BYTES_MAX = 32 * 1024;
/** Neighbouring blocks are merged if together they fill at most this share of a block. */
const MERGED_SHARE_MAX = 3 / 4;
/** Opening a list in a record reads every element, so only short lists are stored there. */
const INLINE_BYTES_MAX = 2048;

const elementSpan = newSpan();

/** Gets the distance of a match from where the search began. Returns true to stop the search. */
export type OnMatch = (distance: number) => boolean;

export class ChunkedList extends RowStore {
  /** The row of the position last passed to #locate. */
  #locatedRow = 0;

  constructor(block = RowBlock.empty(ROW_LAYOUT.names)) {
    super(block);
  }

  protected get isSmall(): boolean {
    return this.textBytes <= INLINE_BYTES_MAX;
  }

  protected reindex(): void {}

  /** The element at a position; undefined outside [0, size). */
  get(at: number): string | undefined {
    if (at < 0 || at >= this.size) return undefined;
    return this.blocks[this.#locate(at)]!.text(this.#locatedRow, NAME);
  }

  /** Replaces the element at a position in [0, size) and returns the old one. */
  set(at: number, value: RowCell): string {
    assert(at >= 0 && at < this.size, 'list position in range');
    const number = this.#locate(at);
    const block = this.beginEdit(number);
    const old = block.text(this.#locatedRow, NAME);
    block.replace(this.#locatedRow, NAME, value);
    this.endEdit(number);
    this.#mergeAround(number);
    return old;
  }

  /** Inserts a value before the element at `at`, or at the end when `at` is the size. */
  insertAt(at: number, value: RowCell): void {
    assert(at >= 0 && at <= this.size, 'list position in range');
    let number = this.#locate(at);
    let row = this.#locatedRow;
    const isFull = fillOf(this.blocks[number]!) >= 1;
    const isAtEnd = at === 0 || at === this.size;
    if (isFull && isAtEnd) {
      number = this.extend(at === 0 ? 'head' : 'tail');
      row = 0;
    }
    this.beginEdit(number).insert(row, value);
    this.endEdit(number);
    if (isFull && !isAtEnd) this.split(number);
  }

  /** Appends the elements of a listpack. */
  appendAll(pack: Listpack): void {
    for (let at = pack.first; at < pack.end;) {
      const last = this.blocks.length - 1;
      const number = fillOf(this.blocks[last]!) >= 1 ? this.extend('tail') : last;
      const block = this.beginEdit(number);
      for (; at < pack.end && fillOf(block) < 1; at = pack.next(at)) {
        pack.span(at, elementSpan);
        block.insert(block.rows, elementSpan);
      }
      this.endEdit(number);
    }
  }

  /** Removes and returns the element at a position in [0, size). */
  removeAt(at: number): string {
    assert(at >= 0 && at < this.size, 'list position in range');
    const number = this.#locate(at);
    const removed = this.blocks[number]!.text(this.#locatedRow, NAME);
    this.removeRows(number, this.#locatedRow, 1);
    this.#mergeAround(number);
    return removed;
  }

  /** Removes up to `limit` occurrences of `value`. Returns the number removed. */
  removeEqual(value: string, limit: number, fromTail: boolean): number {
    const { blocks, size } = this;
    let read = 0;
    for (let i = 0; i < blocks.length && size - this.size < limit; i++) {
      const number = fromTail ? blocks.length - 1 - i : i;
      read += this.#removeFromBlock(number, value, limit - (size - this.size), fromTail);
    }
    countReads(read, value);
    if (this.size < size) this.compactBlocks(areMergeable);
    return size - this.size;
  }

  /** Removes all elements outside [start, end), which must be within [0, size]. */
  trim(start: number, end: number): void {
    if (start >= end) {
      this.removeRows(0, 0, this.size);
      return;
    }
    const last = this.#locate(end - 1);
    this.removeRows(last, this.#locatedRow + 1, this.size - end);
    this.#countSeek(start);
    this.removeRows(0, 0, start);
    this.#mergeAround(0);
  }

  visit(start: number, end: number, visitor: RowVisitor): void {
    if (start >= end) return;
    const number = this.#locate(start);
    this.visitRows(number, this.#locatedRow, end - start, visitor);
  }

  /** The elements in [start, end), which must be within [0, size]. */
  slice(start: number, end: number): string[] {
    const result = preallocateArray<string>(Math.max(0, end - start));
    let at = 0;
    this.visit(start, end, (block, from, to) => {
      for (let row = from; row < to; row++) result[at++] = block.text(row, NAME);
    });
    return result;
  }

  /** See `ListValue.search`. */
  search(value: RowCell, fromTail: boolean, limit: number, onMatch: OnMatch): number {
    const { blocks } = this;
    const step = fromTail ? -1 : 1;
    let read = 0;
    for (let i = 0; i < blocks.length && read < limit; i++) {
      const block = blocks[fromTail ? blocks.length - 1 - i : i]!;
      const count = Math.min(block.rows, limit - read);
      const first = fromTail ? block.rows - 1 : 0;
      const end = first + step * count;
      let row = block.find(value, first, end);
      for (; row >= 0; row = block.find(value, row + step, end)) {
        const distance = read + Math.abs(row - first);
        if (onMatch(distance)) return distance + 1;
      }
      read += count;
    }
    return read;
  }

  copy(): ChunkedList {
    return this.shareWith(new ChunkedList());
  }

  /** Returns the block of a position in [0, size], and sets #locatedRow. */
  #locate(at: number): number {
    const { blocks } = this;
    this.#countSeek(at);
    if (at < this.size >> 1) {
      let number = 0;
      let row = at;
      while (row >= blocks[number]!.rows) row -= blocks[number++]!.rows;
      this.#locatedRow = row;
      return number;
    }
    let number = blocks.length - 1;
    let start = this.size - blocks[number]!.rows;
    while (start > at) start -= blocks[--number]!.rows;
    this.#locatedRow = at - start;
    return number;
  }

  #countSeek(at: number): void {
    countReads(Math.min(at, this.size - at) >> 10);
  }

  /** May leave the block empty. Returns how many of its elements were compared. */
  #removeFromBlock(number: number, value: string, limit: number, fromTail: boolean): number {
    const searched = this.blocks[number]!;
    const { rows } = searched;
    const end = fromTail ? -1 : rows;
    const matches: number[] = [];
    for (let row = fromTail ? rows - 1 : 0; matches.length < limit; row += fromTail ? -1 : 1) {
      row = searched.find(value, row, end);
      if (row < 0) break;
      matches.push(row);
    }
    const lastMatch = matches.at(-1);
    if (lastMatch === undefined) return rows;
    const block = this.beginEdit(number);
    for (const row of fromTail ? matches : matches.reverse()) block.remove(row, row + 1);
    this.endEdit(number);
    if (matches.length < limit) return rows;
    return fromTail ? rows - lastMatch : lastMatch + 1;
  }

  #mergeAround(number: number): void {
    const { blocks } = this;
    const last = Math.min(number, blocks.length - 2);
    for (let first = last; first >= Math.max(0, number - 1); first--) {
      if (areMergeable(blocks[first]!, blocks[first + 1]!)) this.mergeWithNext(first);
    }
  }
}

/** 1 or more for a full block. */
function fillOf(block: RowBlock): number {
  return Math.max(block.rows / CHUNK_MAX, block.length / CHUNK_BYTES_MAX);
}

function areMergeable(block: RowBlock, next: RowBlock): boolean {
  if (block.rows + next.rows > MERGED_SHARE_MAX * CHUNK_MAX) return false;
  return block.length + next.length <= MERGED_SHARE_MAX * CHUNK_BYTES_MAX;
}
