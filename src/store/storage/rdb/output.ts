// Encodes the basic elements of RDB data into chunks. The memory of drained chunks is not
// overwritten until `reuse` is called. Call it when they have been written: chunks are allocated
// outside V8's heap, and for each 64 MB of new ones V8 marks the whole keyspace.

import { assert } from '../../../base/assert.js';
import { type ByteSpan, copyBytes } from '../../../base/text/latin1.js';
import type { Steps } from '../../base/steps.js';
import { newSpan } from '../../keyspace/cell.js';
import type { PackedBytes } from '../../keyspace/packed-bytes.js';
import type { RowBlock, RowColumn } from '../../keyspace/row-block.js';
import type { RowStore } from '../../keyspace/row-store.js';

const CHUNK_BYTES = 256 * 1024;
/** Enough chunks for the longest slice of a snapshot. */
const POOLED_BUFFERS_MAX = 16;
/** From this length on, a native copy is faster than a loop over the characters. */
const NATIVE_COPY_BYTES_MIN = 24;

const YIELD_AFTER_BYTES = 2048;

/** Calls `write` for each item, yielding periodically so that other work can run. */
export function* writeEach<T>(out: RdbOutput, items: Iterable<T>, write: (item: T) => void): Steps {
  let end = out.bytes + YIELD_AFTER_BYTES;
  for (const item of items) {
    write(item);
    if (out.bytes < end) continue;
    yield;
    end = out.bytes + YIELD_AFTER_BYTES;
  }
}

/** Like `writeEach`, for the rows of a collection. */
export function* writeRows(
  out: RdbOutput,
  rows: RowStore,
  write: (block: RowBlock, row: number) => void,
): Steps {
  let end = out.bytes + YIELD_AFTER_BYTES;
  for (const block of rows.readBlocks()) {
    for (let row = 0; row < block.rows; row++) {
      write(block, row);
      if (out.bytes < end) continue;
      yield;
      end = out.bytes + YIELD_AFTER_BYTES;
    }
  }
}

const cellSpan = newSpan();

export class RdbOutput {
  /** Valkey 9 and Redis 7.4 have different types for hashes with fields that expire. */
  readonly isForValkey: boolean;
  /** The offset in ms that `time` adds to each timestamp. */
  timeShift = 0;
  #chunks: Buffer[] = [];
  #buffer: Buffer = Buffer.allocUnsafe(CHUNK_BYTES);
  /** Buffers that were filled since the last `reuse`, and buffers that may be filled again. */
  readonly #fullBuffers: Buffer[] = [];
  readonly #freeBuffers: Buffer[] = [];
  #chunkStart = 0;
  #cursor = 0;
  #finishedBytes = 0;

  constructor(isForValkey = false) {
    this.isForValkey = isForValkey;
  }

  /** Bytes written so far, including drained ones. */
  get bytes(): number {
    return this.#finishedBytes + this.#cursor - this.#chunkStart;
  }

  byte(value: number): void {
    this.#reserve(1);
    this.#buffer[this.#cursor++] = value;
  }

  /** An RDB length, unsigned, up to 2^53 - 1. */
  length(value: number): void {
    this.#reserve(9);
    const buffer = this.#buffer;
    if (value < 64) {
      buffer[this.#cursor++] = value;
    } else if (value < 16384) {
      buffer[this.#cursor++] = 0x40 | (value >>> 8);
      buffer[this.#cursor++] = value & 255;
    } else if (value < 2 ** 32) {
      buffer[this.#cursor++] = 0x80;
      this.#cursor = buffer.writeUInt32BE(value, this.#cursor);
    } else {
      buffer[this.#cursor++] = 0x81;
      this.#cursor = buffer.writeUInt32BE(Math.floor(value / 2 ** 32), this.#cursor);
      this.#cursor = buffer.writeUInt32BE(value % 2 ** 32, this.#cursor);
    }
  }

  /** A string with its length; latin1. */
  string(text: string): void {
    this.length(text.length);
    this.raw(text);
  }

  /** A latin1 string without its length. */
  raw(text: string): void {
    this.#reserve(text.length);
    if (text.length < NATIVE_COPY_BYTES_MIN) {
      for (let i = 0; i < text.length; i++) this.#buffer[this.#cursor++] = text.charCodeAt(i);
      return;
    }
    this.#cursor += this.#buffer.latin1Write(text, this.#cursor, text.length);
  }

  /** Bytes with their length. */
  blob(bytes: Uint8Array): void {
    this.length(bytes.length);
    this.copy(bytes);
  }

  /** As `blob`, for a part of a buffer. */
  span({ bytes, start, end }: ByteSpan): void {
    this.length(end - start);
    this.#reserve(end - start);
    copyBytes(bytes, start, end, this.#buffer, this.#cursor);
    this.#cursor += end - start;
  }

  /** As `blob`, for a cell of a row. */
  cell(block: RowBlock, row: number, column: RowColumn): void {
    const cell = block.cell(row, column, cellSpan);
    if (typeof cell === 'string') this.string(cell);
    else this.span(cell);
  }

  /** As `blob`, for a packed collection. */
  packed(collection: PackedBytes): void {
    this.length(collection.length);
    this.#reserve(collection.length);
    collection.copyTo(this.#buffer, this.#cursor);
    this.#cursor += collection.length;
  }

  copy(bytes: Uint8Array): void {
    this.#reserve(bytes.length);
    this.#buffer.set(bytes, this.#cursor);
    this.#cursor += bytes.length;
  }

  double(value: number): void {
    this.#reserve(8);
    this.#cursor = this.#buffer.writeDoubleLE(value, this.#cursor);
  }

  /** A non-negative safe integer as eight bytes, little endian. */
  uint64(value: number): void {
    this.#reserve(8);
    this.#cursor = this.#buffer.writeUInt32LE(value % 2 ** 32, this.#cursor);
    this.#cursor = this.#buffer.writeUInt32LE(Math.floor(value / 2 ** 32), this.#cursor);
  }

  /** Ms since 1970, in eight bytes. */
  time(ms: number): void {
    this.uint64(Math.max(0, ms + this.timeShift));
  }

  /** A 32-bit word, most significant byte first. */
  word(value: number): void {
    this.#reserve(4);
    this.#cursor = this.#buffer.writeUInt32BE(value, this.#cursor);
  }

  /** Returns the bytes written since the last call. */
  drain(): Buffer[] {
    this.#finishChunk();
    const chunks = this.#chunks;
    this.#chunks = [];
    return chunks;
  }

  /** Allows overwriting the memory of all drained chunks. */
  reuse(): void {
    assert(this.#cursor === this.#chunkStart && this.#chunks.length === 0, 'everything is drained');
    while (this.#fullBuffers.length > 0) this.#freeBuffers.push(this.#fullBuffers.pop()!);
    this.#chunkStart = 0;
    this.#cursor = 0;
  }

  #reserve(length: number): void {
    if (this.#cursor + length <= this.#buffer.length) return;
    this.#finishChunk();
    const isKept =
      this.#buffer.length === CHUNK_BYTES && this.#fullBuffers.length < POOLED_BUFFERS_MAX;
    if (isKept) this.#fullBuffers.push(this.#buffer);
    const spare = length <= CHUNK_BYTES ? this.#freeBuffers.pop() : undefined;
    this.#buffer = spare ?? Buffer.allocUnsafe(Math.max(CHUNK_BYTES, length));
    this.#chunkStart = 0;
    this.#cursor = 0;
  }

  #finishChunk(): void {
    if (this.#cursor === this.#chunkStart) return;
    this.#finishedBytes += this.#cursor - this.#chunkStart;
    this.#chunks.push(this.#buffer.subarray(this.#chunkStart, this.#cursor));
    this.#chunkStart = this.#cursor;
  }
}
