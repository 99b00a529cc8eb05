// Up to a few hundred rows of a collection in one run of bytes. A row has a name, in a hash also a
// value, and a number: its score or its expiry time. A block lives in its key's record or in a
// buffer of its own.
//
//   header, [gap], cells in row order, [gap], directory
//
//   header     u16 rows, u8 entry size, u8 MARKER, u16 padding, u16 surplus (key-table.ts)
//   directory  one entry per row in reverse order, then the u16 offset of the first cell
//   entry      u16 end of the row, [u16 end of the name, or i32 tag], [f64 number]
//
// The gaps make edits at both ends cheap. Entries get their numbers with the first one that is not
// 0. A cell that is long or does not fit is kept as a string, and takes no bytes in the block.

import { type ByteSpan, copyBytes, latin1 } from '../../base/text/latin1.js';
import {
  cellByte,
  cellLength,
  cellText,
  commonPrefix,
  compareTexts,
  newSpan,
  putCell,
  type RowCell,
} from './cell.js';
import { int32At } from './packed-bytes.js';
import { returnScratchBuffer, SCRATCH_BUFFER_BYTES, takeScratchBuffer } from './scratch-buffers.js';
import type { OldChunk } from './undo/old-chunks.js';

export const NAME = 0;
export const VALUE = 1;
export type RowColumn = typeof NAME | typeof VALUE;

/** What a row has besides its number. Each value is the size of an entry without the number. */
export const ROW_LAYOUT = { names: 2, pairs: 4, taggedNames: 6 } as const;
export type RowLayout = (typeof ROW_LAYOUT)[keyof typeof ROW_LAYOUT];

const ENTRY_SIZE_AT = 2;
const MARKER_AT = 3;
const PADDING_AT = 4;
const SURPLUS_AT = 6;
const HEADER_BYTES = 8;
/** No listpack or intset has this value in its fourth byte. */
const MARKER = 255;
const OFFSET_BYTES = 2;
const NUMBER_BYTES = 8;

const CELL_BYTES_MAX = 4096;
const DATA_BYTES_MAX = 48 * 1024;
/** Offsets have 16 bits. */
const CAPACITY_MAX = 65_535;
const GROWTH_BYTES_MIN = 128;

/** An empty block for each layout. They have no spare room, so they are never written. */
const EMPTY_BLOCKS = Object.values(ROW_LAYOUT).map((layout) =>
  Buffer.from([0, 0, layout, MARKER, 0, 0, 0, 0, HEADER_BYTES, 0]),
);

const nameSpan = newSpan();
const valueSpan = newSpan();
const numberValue = new Float64Array(1);
const numberWords = new Int32Array(numberValue.buffer);

export function isRowBlock(bytes: Buffer, start: number): boolean {
  return bytes[start + MARKER_AT] === MARKER;
}

/** The surplus that the key table has counted for the block in a record. Edits do not change it. */
export function storedSurplus(bytes: Buffer, start: number): number {
  return uint16At(bytes, start + SURPLUS_AT);
}

export function storeSurplus(bytes: Buffer, start: number, surplus: number): void {
  putUint16(bytes, start + SURPLUS_AT, surplus);
}

export interface EditObserver {
  /** From `row` on, `removed` rows are about to be replaced by `added` others. */
  beforeEdit(row: number, removed: number, added: number): void;
  /** The block is about to move into a record, where its edits cannot be observed. */
  detach(): void;
}

export class RowBlock {
  sharers = 0;
  /** A snapshot's history of this block. */
  observer: EditObserver | null = null;
  /** An open savepoint's history of this block (undo/old-chunks.ts). */
  old: (EditObserver & OldChunk<RowBlock>) | null = null;
  savedIn = 0;
  /** Identifies the block and its clones in the index of a sorted set. */
  id = 0;
  /** Cells per row. */
  readonly width: 1 | 2;
  rows = 0;
  /** The total length of all cells. */
  textBytes = 0;
  /** The bytes that would round each cell up to a multiple of eight, for the legacy estimate. */
  padding = 0;
  #bytes: Buffer;
  #start = 0;
  /** The position in #bytes of the directory's last field. */
  #top = 0;
  #entrySize = 0;
  #storage: 'borrowed' | 'scratch' | 'own' = 'borrowed';
  /** By cell number, the cells outside the block, and '' for the others. Null if there are none. */
  #outside: string[] | null = null;

  /** Wraps the block that was stored at `start` with this `room`. */
  constructor(bytes: Buffer, start: number, room: number) {
    this.#bytes = bytes;
    this.#start = start;
    this.#top = start + room - OFFSET_BYTES;
    this.#entrySize = bytes[start + ENTRY_SIZE_AT]!;
    this.width = this.layout === ROW_LAYOUT.pairs ? 2 : 1;
    this.rows = uint16At(bytes, start);
    this.padding = uint16At(bytes, start + PADDING_AT);
    this.textBytes = this.#dataBytes;
  }

  /** Without a capacity, the block grows into a scratch buffer. Call `store` or `keep` later. */
  static empty(layout: RowLayout, capacity = 0): RowBlock {
    const bytes = EMPTY_BLOCKS[(layout >> 1) - 1]!;
    const block = new RowBlock(bytes, 0, bytes.length);
    if (capacity > 0) block.#reallocate(bytes.length + capacity);
    return block;
  }

  get layout(): RowLayout {
    return (this.#entrySize % NUMBER_BYTES) as RowLayout;
  }

  /** The size without the gaps. */
  get length(): number {
    return HEADER_BYTES + this.#dataBytes + this.rows * this.#entrySize + OFFSET_BYTES;
  }

  /** False if all numbers are certainly 0. */
  get hasNumbers(): boolean {
    return this.#entrySize > NUMBER_BYTES;
  }

  /** Whether `store` would save all cells. */
  get isSelfContained(): boolean {
    return this.#outside === null;
  }

  get ownsBuffer(): boolean {
    return this.#storage === 'own';
  }

  /** Returns a string or `span`, which is valid until the block changes. */
  cell(row: number, column: RowColumn, span: ByteSpan): RowCell {
    const start = this.#cellStart(row, column);
    const end = this.#cellEnd(row, column);
    if (start === end) return this.#outsideCell(row, column);
    span.bytes = this.#bytes;
    span.start = this.#start + start;
    span.end = this.#start + end;
    return span;
  }

  text(row: number, column: RowColumn): string {
    const start = this.#cellStart(row, column);
    const end = this.#cellEnd(row, column);
    if (start === end) return this.#outsideCell(row, column);
    return latin1(this.#bytes, this.#start + start, this.#start + end);
  }

  /** The total length of a row's cells. */
  rowLength(row: number): number {
    return this.#cellLength(row, NAME) + (this.width === 2 ? this.#cellLength(row, VALUE) : 0);
  }

  number(row: number): number {
    if (!this.hasNumbers) return 0;
    const bytes = this.#bytes;
    const at = this.#numberPosition(row);
    numberWords[0] = int32At(bytes, at);
    numberWords[1] = int32At(bytes, at + 4);
    return numberValue[0]!;
  }

  tag(row: number): number {
    return int32At(this.#bytes, this.#tagPosition(row));
  }

  setTag(row: number, tag: number): void {
    putInt32(this.#bytes, this.#tagPosition(row), tag);
  }

  /** The first row from `from` on that has this tag, or -1. */
  findTag(tag: number, from: number): number {
    const bytes = this.#bytes;
    const entrySize = this.#entrySize;
    const { rows } = this;
    for (let row = from, at = this.#tagPosition(from); row < rows; row++, at -= entrySize) {
      if (bytes[at] === (tag & 255) && int32At(bytes, at) === tag) return row;
    }
    return -1;
  }

  /** Negative if the row's name sorts before `name`, and 0 if they are equal. */
  compare(row: number, name: RowCell): number {
    const start = this.#rowStart(row);
    const length = this.#cellEnd(row, NAME) - start;
    if (length === 0) return compareTexts(this.#outsideCell(row, NAME), cellText(name));
    const at = this.#start + start;
    const limit = Math.min(length, cellLength(name));
    const same = commonPrefix(this.#bytes, at, name, limit);
    if (same === limit) return length - cellLength(name);
    return this.#bytes[at + same]! - cellByte(name, same);
  }

  /** The first row with this name from `from` up or down to `end`, which is excluded; or -1. */
  find(name: RowCell, from = 0, end = this.rows): number {
    const length = cellLength(name);
    const step = from < end ? 1 : -1;
    const text = this.#outside === null && length > 0 ? null : cellText(name);
    // Names often share a prefix or a suffix, so first test the byte that differed last time.
    let probe = length - 1;
    let probeByte = length === 0 ? 0 : cellByte(name, probe);
    for (let row = from; ; row += step) {
      row = this.#nextCandidate(row, end, length, probe, probeByte);
      if (row === end) return -1;
      const start = this.#rowStart(row);
      const stored = this.#cellEnd(row, NAME) - start;
      if (stored === 0) {
        if (this.#outsideCell(row, NAME) === text) return row;
      } else if (stored === length && this.#bytes[this.#start + start + probe] === probeByte) {
        probe = commonPrefix(this.#bytes, this.#start + start, name, length);
        if (probe === length) return row;
        probeByte = cellByte(name, probe);
      }
    }
  }

  /**
   * Skips rows whose name cannot have this length and this byte at `probe`. Returns the next row to
   * compare, or `end`. The loop makes no calls, which lets V8 move its checks of the buffer out.
   */
  #nextCandidate(from: number, end: number, length: number, probe: number, byte: number): number {
    const bytes = this.#bytes;
    const step = from < end ? 1 : -1;
    const entryStep = step * this.#entrySize;
    const toNameEnd = (this.width - 1) * OFFSET_BYTES - this.#entrySize;
    const probeAt = this.#start + probe;
    let at = this.#top - from * this.#entrySize;
    for (let row = from; row !== end; row = (row + step) | 0, at = (at - entryStep) | 0) {
      // The low bytes of the offsets are enough to rule out most lengths.
      const startLow = bytes[at]!;
      const storedLow = (bytes[(at + toNameEnd) | 0]! - startLow) & 255;
      if (storedLow === 0) return row;
      if (storedLow !== (length & 255)) continue;
      if (bytes[probeAt + (startLow | (bytes[at + 1]! << 8))] === byte) return row;
    }
    return end;
  }

  /** Makes room for `count` more rows with numbers, whose cells have this total length. */
  reserveRows(count: number, textBytes: number): void {
    const needed = this.length + textBytes + count * (this.layout + NUMBER_BYTES);
    if (needed > this.#capacity) this.#reallocate(needed);
  }

  /** Inserts a row before `row`. The cells must not be spans of this block. */
  insert(row: number, name: RowCell, value: RowCell = '', number = 0): void {
    this.#beforeEdit(row, 0, 1);
    const dataBytes = this.#dataBytes;
    const nameBytes = storedLength(name, dataBytes);
    const valueBytes = storedLength(value, dataBytes + nameBytes);
    const size = nameBytes + valueBytes;
    const start = row === 0 && this.rows > 0 ? this.#openFront(size) : this.#openRow(row, size);
    const entry = this.#top - (row + 1) * this.#entrySize;
    this.rows++;
    putUint16(this.#bytes, entry, start + size);
    if (this.width === 1) {
      this.#outside?.splice(row, 0, '');
    } else {
      this.#outside?.splice(2 * row, 0, '', '');
      putUint16(this.#bytes, entry + OFFSET_BYTES, start + nameBytes);
      this.#writeCell(2 * row + VALUE, value, start + nameBytes, valueBytes);
    }
    this.#writeCell(this.width * row, name, start, nameBytes);
    this.#writeNumber(row, number);
    this.#writeHeader();
  }

  /** Appends the rows [from, to) of another block. This block must have rows or a capacity. */
  append(source: RowBlock, from: number, to: number): void {
    const hasTags = this.layout === ROW_LAYOUT.taggedNames && source.layout === this.layout;
    if (source.hasNumbers && !this.hasNumbers) this.#addNumbers();
    const dataBytes = source.#rowStart(to) - source.#rowStart(from);
    this.#reserve(dataBytes + (to - from) * source.#entrySize);
    const fits = this.#dataBytes + dataBytes <= DATA_BYTES_MAX;
    if (
      fits &&
      this.isSelfContained &&
      source.isSelfContained &&
      this.#entrySize === source.#entrySize
    ) {
      this.#appendBytes(source, from, to);
      return;
    }
    for (let row = from; row < to; row++) {
      const value = this.width === 1 ? '' : source.cell(row, VALUE, valueSpan);
      this.insert(this.rows, source.cell(row, NAME, nameSpan), value, source.number(row));
      if (hasTags) this.setTag(this.rows - 1, source.tag(row));
    }
  }

  /** The cell must not be a span of this block. */
  replace(row: number, column: RowColumn, cell: RowCell): void {
    this.#beforeEdit(row, 1, 1);
    this.#replaceCell(row, column, cell);
    if (this.#outside !== null) this.#reviewOutside(this.#outside);
    this.#writeHeader();
  }

  setNumber(row: number, number: number): void {
    this.#beforeEdit(row, 1, 1);
    this.#writeNumber(row, number);
  }

  #writeNumber(row: number, number: number): void {
    if (!this.hasNumbers) {
      if (Object.is(number, 0)) return;
      this.#addNumbers();
    }
    const bytes = this.#bytes;
    const at = this.#numberPosition(row);
    numberValue[0] = number;
    putInt32(bytes, at, numberWords[0]!);
    putInt32(bytes, at + 4, numberWords[1]!);
  }

  /** Removes the rows [from, to). */
  remove(from: number, to: number): void {
    this.#beforeEdit(from, to - from, 0);
    this.#countRows(from, to, -1);
    const end = this.#rowStart(to);
    if (from === 0) putUint16(this.#bytes, this.#top, end);
    else this.#shiftCells(to, end, this.#rowStart(from) - end);
    this.#moveEntries(to, from - to);
    this.rows -= to - from;
    if (this.#outside !== null) {
      this.#outside.splice(from * this.width, (to - from) * this.width);
      this.#reviewOutside(this.#outside);
    }
    this.#writeHeader();
  }

  /** Moves the block into a record. */
  store(target: Buffer, at: number, room: number): void {
    if (target === this.#bytes && at === this.#start && room === this.#capacity) return;
    this.observer?.detach();
    this.old?.detach();
    this.#moveTo(target, at, room, 0);
    this.#storage = 'borrowed';
  }

  /** Gives the block a buffer of its own, with room to grow and at most `slack` further bytes. */
  keep(slack = 0): void {
    // This runs after every write, and reading the directory would often be a cache miss.
    const dataBytes = this.isSelfContained ? this.textBytes : this.#dataBytes;
    const length = HEADER_BYTES + dataBytes + this.rows * this.#entrySize + OFFSET_BYTES;
    const capacityMax = length + length / 3 + 2 * GROWTH_BYTES_MIN + slack;
    if (!this.ownsBuffer || this.#capacity > capacityMax) this.#reallocate(length + (length >> 4));
  }

  /** Like `keep`, for a block that is not expected to grow. */
  seal(): void {
    const { length } = this;
    if (!this.ownsBuffer || this.#capacity > length + (length >> 3)) this.#reallocate(length);
  }

  clone(): RowBlock {
    const copy = new RowBlock(this.#bytes, this.#start, this.#capacity);
    copy.id = this.id;
    copy.textBytes = this.textBytes;
    copy.#outside = this.#outside?.slice() ?? null;
    copy.#reallocate(this.length + (this.length >> 6));
    return copy;
  }

  #beforeEdit(row: number, removed: number, added: number): void {
    this.observer?.beforeEdit(row, removed, added);
    this.old?.beforeEdit(row, removed, added);
  }

  get #capacity(): number {
    return this.#top + OFFSET_BYTES - this.#start;
  }

  get #dataBytes(): number {
    return this.#rowStart(this.rows) - this.#rowStart(0);
  }

  /** The gap between the cells and the directory. */
  get #backGap(): number {
    return this.#top - this.rows * this.#entrySize - this.#start - this.#rowStart(this.rows);
  }

  /** With `rows`, the end of the last row. */
  #rowStart(row: number): number {
    return uint16At(this.#bytes, this.#top - row * this.#entrySize);
  }

  #cellStart(row: number, column: RowColumn): number {
    return column === NAME ? this.#rowStart(row) : this.#cellEnd(row, NAME);
  }

  #cellEnd(row: number, column: RowColumn): number {
    const entry = this.#top - (row + 1) * this.#entrySize;
    return uint16At(this.#bytes, entry + (this.width - 1 - column) * OFFSET_BYTES);
  }

  #cellLength(row: number, column: RowColumn): number {
    const stored = this.#cellEnd(row, column) - this.#cellStart(row, column);
    return stored > 0 ? stored : this.#outsideCell(row, column).length;
  }

  #tagPosition(row: number): number {
    return this.#top - (row + 1) * this.#entrySize + OFFSET_BYTES;
  }

  #numberPosition(row: number): number {
    return this.#top - row * this.#entrySize - NUMBER_BYTES;
  }

  #outsideCell(row: number, column: RowColumn): string {
    return this.#outside === null ? '' : this.#outside[row * this.width + column]!;
  }

  #countCell(length: number, sign: 1 | -1): void {
    this.textBytes += (sign * length) | 0;
    this.padding += (sign * (-length & 7)) | 0;
  }

  #countRows(from: number, to: number, sign: 1 | -1): void {
    for (let row = from; row < to; row++) {
      this.#countCell(this.#cellLength(row, NAME), sign);
      if (this.width === 2) this.#countCell(this.#cellLength(row, VALUE), sign);
    }
  }

  /** The fast path of `append`, which copies cells and entries as they are. */
  #appendBytes(source: RowBlock, from: number, to: number): void {
    const first = this.rows;
    this.#beforeEdit(first, 0, to - from);
    const offset = this.#rowStart(first);
    const oldOffset = source.#rowStart(from);
    const dataBytes = source.#rowStart(to) - oldOffset;
    const entrySize = this.#entrySize;
    this.rows += to - from;
    const entriesFrom = source.#top - to * entrySize;
    const entriesTo = this.#top - this.rows * entrySize;
    moveBytes(
      source.#bytes,
      source.#start + oldOffset,
      dataBytes,
      this.#bytes,
      this.#start + offset,
    );
    moveBytes(source.#bytes, entriesFrom, (to - from) * entrySize, this.#bytes, entriesTo);
    this.#addToOffsets(first, offset - oldOffset);
    this.#countRows(first, this.rows, 1);
    this.#writeHeader();
  }

  /** `stored` is the number of bytes that are reserved for the cell at `offset`. */
  #writeCell(cellNumber: number, cell: RowCell, offset: number, stored: number): void {
    const length = cellLength(cell);
    this.#countCell(length, 1);
    if (stored === length) {
      putCell(this.#bytes, this.#start + offset, cell);
      return;
    }
    this.#outside ??= new Array<string>(this.rows * this.width).fill('');
    this.#outside[cellNumber] = cellText(cell);
  }

  #replaceCell(row: number, column: RowColumn, cell: RowCell): void {
    this.#countCell(this.#cellLength(row, column), -1);
    const before = this.#cellEnd(row, column) - this.#cellStart(row, column);
    const stored = storedLength(cell, this.#dataBytes - before);
    if (stored !== before) {
      this.#reserve(stored - before);
      const nameEnd = this.#cellEnd(row, NAME);
      this.#shiftCells(row, this.#cellEnd(row, column), stored - before);
      const entry = this.#top - (row + 1) * this.#entrySize;
      if (column === VALUE) putUint16(this.#bytes, entry + OFFSET_BYTES, nameEnd);
    }
    const cellNumber = row * this.width + column;
    if (this.#outside !== null) this.#outside[cellNumber] = '';
    this.#writeCell(cellNumber, cell, this.#cellStart(row, column), stored);
  }

  /** Takes the outside cells back once the block is small enough for a record. */
  #reviewOutside(outside: readonly string[]): void {
    if (this.textBytes <= CELL_BYTES_MAX) {
      for (const [number, text] of outside.entries()) {
        const column = number % this.width === 0 ? NAME : VALUE;
        if (text !== '') this.#replaceCell(Math.floor(number / this.width), column, text);
      }
    }
    if (this.textBytes === this.#dataBytes) this.#outside = null;
  }

  /** Makes room for a row of `size` bytes and for its entry. Returns the row's offset. */
  #openRow(row: number, size: number): number {
    this.#reserve(size + this.#entrySize);
    const start = this.#rowStart(row);
    if (row < this.rows) {
      this.#shiftCells(row, start, size);
      this.#moveEntries(row, 1);
    }
    return start;
  }

  /** Like `#openRow` for row 0, using the gap before the cells. */
  #openFront(size: number): number {
    const needed = size + this.#entrySize;
    if (this.#rowStart(0) - HEADER_BYTES < size || this.#backGap < this.#entrySize) {
      this.#reserve(needed);
      const rowsThatFit = Math.floor((this.#capacity - this.length) / needed);
      this.#moveTo(this.#bytes, this.#start, this.#capacity, rowsThatFit * size);
    }
    const start = this.#rowStart(0) - size;
    this.#moveEntries(0, 1);
    putUint16(this.#bytes, this.#top, start);
    return start;
  }

  /** Moves the cells from `offset` on, and adjusts the entries from `row` on. */
  #shiftCells(row: number, offset: number, distance: number): void {
    const from = this.#start + offset;
    const end = this.#start + this.#rowStart(this.rows);
    if (from < end) this.#bytes.copyWithin(from + distance, from, end);
    this.#addToOffsets(row, distance);
  }

  #addToOffsets(row: number, distance: number): void {
    const bytes = this.#bytes;
    const entrySize = this.#entrySize;
    const end = this.#top - row * entrySize;
    for (let column = 0; column < this.width; column++) {
      const first = this.#top - this.rows * entrySize + column * OFFSET_BYTES;
      for (let at = first; at < end; at += entrySize) {
        putUint16(bytes, at, uint16At(bytes, at) + distance);
      }
    }
  }

  /** Adds `distance` to the row numbers from `row` on. */
  #moveEntries(row: number, distance: number): void {
    if (row === this.rows) return;
    const entrySize = this.#entrySize;
    const first = this.#top - this.rows * entrySize;
    this.#bytes.copyWithin(first - distance * entrySize, first, this.#top - row * entrySize);
  }

  #addNumbers(): void {
    this.#reserve(this.rows * NUMBER_BYTES);
    const bytes = this.#bytes;
    const narrow = this.#entrySize;
    const wide = narrow + NUMBER_BYTES;
    for (let count = this.rows; count > 0; count--) {
      const from = this.#top - count * narrow;
      const to = this.#top - count * wide;
      for (let i = 0; i < wide; i++) bytes[to + i] = i < narrow ? bytes[from + i]! : 0;
    }
    this.#entrySize = wide;
    this.#writeHeader();
  }

  /** Widens the gap after the cells to at least `more` bytes. */
  #reserve(more: number): void {
    if (more <= this.#backGap) return;
    const needed = this.length + more;
    if (needed <= this.#capacity) {
      this.#moveTo(this.#bytes, this.#start, this.#capacity, 0);
    } else if (this.#storage === 'borrowed' && needed <= SCRATCH_BUFFER_BYTES) {
      this.#moveTo(takeScratchBuffer(), 0, SCRATCH_BUFFER_BYTES, 0);
      this.#storage = 'scratch';
    } else {
      this.#reallocate(needed + (needed >> 2) + GROWTH_BYTES_MIN);
    }
  }

  #reallocate(capacity: number): void {
    const bytes = Buffer.allocUnsafeSlow(Math.min(capacity, CAPACITY_MAX));
    this.#moveTo(bytes, 0, bytes.length, 0);
    this.#storage = 'own';
  }

  /** Lays the block out at `at`, which may be its present place, with a gap before the cells. */
  #moveTo(target: Buffer, at: number, room: number, frontGap: number): void {
    const source = this.#bytes;
    const oldOffset = this.#rowStart(0);
    const offset = HEADER_BYTES + frontGap;
    const top = at + room - OFFSET_BYTES;
    const entryBytes = this.rows * this.#entrySize;
    moveBytes(source, this.#start + oldOffset, this.#dataBytes, target, at + offset);
    moveBytes(source, this.#top - entryBytes, entryBytes, target, top - entryBytes);
    if (this.#storage === 'scratch' && source !== target) returnScratchBuffer(source);
    this.#bytes = target;
    this.#start = at;
    this.#top = top;
    putUint16(target, top, offset);
    if (offset !== oldOffset) this.#addToOffsets(0, offset - oldOffset);
    this.#writeHeader();
  }

  #writeHeader(): void {
    const bytes = this.#bytes;
    const start = this.#start;
    putUint16(bytes, start, this.rows);
    bytes[start + ENTRY_SIZE_AT] = this.#entrySize;
    bytes[start + MARKER_AT] = MARKER;
    putUint16(bytes, start + PADDING_AT, this.padding);
  }
}

/** The bytes that a cell takes in a block whose other cells take `dataBytes`. */
function storedLength(cell: RowCell, dataBytes: number): number {
  const length = cellLength(cell);
  return length <= CELL_BYTES_MAX && dataBytes + length <= DATA_BYTES_MAX ? length : 0;
}

function moveBytes(source: Buffer, from: number, length: number, target: Buffer, to: number): void {
  if (source === target) source.copyWithin(to, from, from + length);
  else copyBytes(source, from, from + length, target, to);
}

function uint16At(bytes: Buffer, at: number): number {
  return bytes[at]! | (bytes[at + 1]! << 8);
}

function putUint16(bytes: Buffer, at: number, value: number): void {
  bytes[at] = value;
  bytes[at + 1] = value >> 8;
}

function putInt32(bytes: Buffer, at: number, value: number): void {
  putUint16(bytes, at, value);
  putUint16(bytes, at + 2, value >> 16);
}
