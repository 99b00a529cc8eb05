// The rows of a set or hash with the encoding `hashtable`. Every block but the last is full, so a
// position is read in O(1). A deleted row is replaced by the last one.

import { newSpan, type RowCell } from './cell.js';
import { preallocateArray } from './long-array.js';
import { NAME, ROW_LAYOUT, RowBlock, type RowColumn, VALUE } from './row-block.js';
import { INDEXED_ROWS_MIN, RowStore, type RowVisitor, UNINDEXED_ROWS_MAX } from './row-store.js';
import { type KeyHolder, SlotIndex } from './slot-index.js';
import { hashOfCell } from './sought-key.js';

/** A block has 256 cells. */
const BLOCK_CELL_BITS = 8;

const cellSpan = newSpan();
/** The name of the current index lookup. */
let soughtName: RowCell = '';

export class RowTable extends RowStore implements KeyHolder {
  readonly #rowBits: number;
  /** Maps names to positions. Null in a small table and in a frozen view. */
  #index: SlotIndex | null = null;

  constructor(block = RowBlock.empty(ROW_LAYOUT.names)) {
    super(block);
    this.#rowBits = BLOCK_CELL_BITS + 1 - block.width;
  }

  protected get isSmall(): boolean {
    return this.#index === null;
  }

  protected reindex(): void {
    this.#index = null;
    if (this.size > UNINDEXED_ROWS_MAX) this.#buildIndex();
  }

  /** Sizes the index of an empty table for rows that will be loaded. */
  expect(rows: number): void {
    if (rows > UNINDEXED_ROWS_MAX) this.#index = SlotIndex.forElements(rows);
  }

  /** The position of a name, or -1. */
  find(name: RowCell): number {
    if (this.#index === null) return this.blocks[0]!.find(name);
    soughtName = name;
    return this.#index.find(hashOfCell(name), this);
  }

  holds(position: number): boolean {
    return this.blockAt(position).compare(this.rowAt(position), soughtName) === 0;
  }

  text(position: number, column: RowColumn): string {
    return this.blockAt(position).text(this.rowAt(position), column);
  }

  /** Appends a row and returns -1. If the name exists, only returns its position. */
  add(name: RowCell, value: RowCell = ''): number {
    const index = this.#index;
    const hash = index === null ? 0 : hashOfCell(name);
    soughtName = name;
    const found = index === null ? this.blocks[0]!.find(name) : index.find(hash, this);
    if (found >= 0) return found;
    const position = this.size;
    const number = position >>> this.#rowBits;
    if (number === this.blocks.length) this.extend('tail');
    this.beginEdit(number).insert(this.rowAt(position), name, value);
    this.endEdit(number);
    if (index !== null) index.add(hash, position);
    else if (this.size > UNINDEXED_ROWS_MAX) this.#buildIndex();
    return -1;
  }

  /** Returns true if the name existed. */
  delete(name: RowCell): boolean {
    const position = this.find(name);
    if (position >= 0) this.removeAt(position, name);
    return position >= 0;
  }

  visit(start: number, end: number, visitor: RowVisitor): void {
    this.visitRows(start >>> this.#rowBits, this.rowAt(start), end - start, visitor);
  }

  /** Returns the names, the values, or both interleaved. */
  toArray(names = true, values = false): string[] {
    const texts = preallocateArray<string>(names && values ? 2 * this.size : this.size);
    let at = 0;
    for (const block of this.blocks) {
      for (let row = 0; row < block.rows; row++) {
        if (names) texts[at++] = block.text(row, NAME);
        if (values) texts[at++] = block.text(row, VALUE);
      }
    }
    return texts;
  }

  /** Returns a read-only view that later changes do not affect. It has no lookup by name. */
  freeze(): this {
    return this.shareWith(new RowTable()) as this;
  }

  copy(): this {
    const copy = this.freeze();
    copy.#index = this.#index?.copy() ?? null;
    return copy;
  }

  protected blockAt(position: number): RowBlock {
    const number = position >>> this.#rowBits;
    return this.blocks[number] ?? this.openBlock(number);
  }

  protected rowAt(position: number): number {
    return position & ((1 << this.#rowBits) - 1);
  }

  protected setCell(position: number, column: RowColumn, cell: RowCell): void {
    const number = position >>> this.#rowBits;
    this.beginEdit(number).replace(this.rowAt(position), column, cell);
    this.endEdit(number);
  }

  protected setNumber(position: number, value: number): void {
    const number = position >>> this.#rowBits;
    this.beginEdit(number).setNumber(this.rowAt(position), value);
    this.endEdit(number);
  }

  /** Removes the row with this position and name. The last row's number does not move with it. */
  protected removeAt(position: number, name: RowCell): void {
    const last = this.size - 1;
    this.#index?.remove(hashOfCell(name), position);
    if (position < last) {
      this.#index?.move(this.#hashAt(last), last, position);
      this.#copyCell(last, position, NAME);
      if (this.blockAt(last).width === 2) this.#copyCell(last, position, VALUE);
    }
    this.removeRows(last >>> this.#rowBits, this.rowAt(last), 1);
    if (this.size < INDEXED_ROWS_MIN) this.#index = null;
  }

  #copyCell(from: number, to: number, column: RowColumn): void {
    const source = this.blockAt(from);
    const row = this.rowAt(from);
    const isSameBlock = source === this.blockAt(to);
    const cell = isSameBlock ? source.text(row, column) : source.cell(row, column, cellSpan);
    this.setCell(to, column, cell);
  }

  #hashAt(position: number): number {
    return hashOfCell(this.blockAt(position).cell(this.rowAt(position), NAME, cellSpan));
  }

  #buildIndex(): void {
    const index = SlotIndex.forElements(this.size);
    for (let at = 0; at < this.size; at++) index.add(this.#hashAt(at), at);
    this.#index = index;
  }
}
