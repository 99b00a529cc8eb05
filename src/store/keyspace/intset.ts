// An intset, the format of Redis for small sets of integers: u32 bytes of an integer (2, 4 or 8),
// u32 count, the integers in ascending order. They get wider when one does not fit, and stay so.
// JavaScript compares numbers and bigints by value.

import { assert } from '../../base/assert.js';
import type { ByteSpan } from '../../base/text/latin1.js';
import { int32At, PackedBytes } from './packed-bytes.js';

export type Int64 = number | bigint;

const HEADER_BYTES = 8;
const EMPTY = Buffer.from([2, 0, 0, 0, 0, 0, 0, 0]);

/** An intset starts with its integer size, and a listpack with its length: 7, or at least 9. */
export function isIntset(bytes: Buffer, start: number): boolean {
  const first = int32At(bytes, start);
  return first === 2 || first === 4 || first === 8;
}

export class Intset extends PackedBytes {
  /** Wraps the intset at `start`. It may grow in place to `room` bytes. */
  constructor(bytes: Buffer = EMPTY, start = 0, room = EMPTY.length) {
    super(bytes, start, HEADER_BYTES + bytes[start]! * (int32At(bytes, start + 4) >>> 0), room);
  }

  get count(): number {
    const { bytes, start } = this;
    return int32At(bytes, start + 4) >>> 0;
  }

  /** The integer at a position in [0, count). */
  at(position: number): Int64 {
    assert(position >= 0 && position < this.count, 'intset position in range');
    return this.#read(position, this.#integerBytes);
  }

  /** The position of an integer, or of the first one above it. */
  place(value: Int64): number {
    const width = this.#integerBytes;
    let low = 0;
    let high = this.count;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#read(middle, width) < value) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Whether an integer is at the position that `place` returned for it. */
  isAt(position: number, value: Int64): boolean {
    return position < this.count && this.#read(position, this.#integerBytes) === value;
  }

  insert(position: number, value: Int64): void {
    const width = this.#integerBytes;
    if (widthOf(value) > width) {
      this.#widenAndInsert(position, value, widthOf(value));
    } else {
      const at = HEADER_BYTES + position * width;
      this.splice(at, 0, width);
      writeInteger(this.bytes, this.start + at, value, width);
    }
    this.bytes.writeUInt32LE(this.count + 1, this.start + 4);
  }

  remove(position: number): void {
    const width = this.#integerBytes;
    this.splice(HEADER_BYTES + position * width, width, 0);
    this.bytes.writeUInt32LE(this.count - 1, this.start + 4);
  }

  toArray(): string[] {
    const width = this.#integerBytes;
    return Array.from({ length: this.count }, (_, i) => String(this.#read(i, width)));
  }

  get #integerBytes(): number {
    return this.bytes[this.start]!;
  }

  #read(position: number, width: number): Int64 {
    const { bytes } = this;
    const at = this.start + HEADER_BYTES + position * width;
    if (width === 2) return bytes.readInt16LE(at);
    if (width === 4) return bytes.readInt32LE(at);
    const high = bytes.readInt32LE(at + 4);
    const value = high * 2 ** 32 + bytes.readUInt32LE(at);
    return Number.isSafeInteger(value) ? value : bytes.readBigInt64LE(at);
  }

  /** Resizes before writing the width, so that the shared EMPTY buffer is never modified. */
  #widenAndInsert(position: number, value: Int64, width: number): void {
    const { count } = this;
    const old = this.#integerBytes;
    const values = Array.from({ length: count }, (_, i) => this.#read(i, old));
    values.splice(position, 0, value);
    this.splice(HEADER_BYTES, count * old, values.length * width);
    this.bytes.writeUInt32LE(width, this.start);
    values.forEach((each, i) => {
      writeInteger(this.bytes, this.start + HEADER_BYTES + i * width, each, width);
    });
  }
}

function widthOf(value: Int64): 2 | 4 | 8 {
  if (typeof value === 'bigint' || value < -(2 ** 31) || value >= 2 ** 31) return 8;
  return value < -(2 ** 15) || value >= 2 ** 15 ? 4 : 2;
}

function writeInteger(bytes: Buffer, at: number, value: Int64, width: number): void {
  if (width === 8) bytes.writeBigInt64LE(BigInt(value), at);
  else bytes.writeIntLE(Number(value), at, width);
}

/** Validates an intset. Returns a description of the defect, or null. */
export function checkIntset({ bytes, start, end }: ByteSpan): string | null {
  if (end - start < HEADER_BYTES) return 'an intset is truncated';
  const width = int32At(bytes, start);
  if (width !== 2 && width !== 4 && width !== 8) return 'an intset has an invalid integer size';
  const count = int32At(bytes, start + 4) >>> 0;
  const first = start + HEADER_BYTES;
  if (first + width * count !== end) return 'an intset has the wrong size';
  const isSorted =
    width === 8
      ? isAscending(new Intset(bytes, start, end - start))
      : isAscendingNarrow(bytes, first, end, width);
  return isSorted ? null : 'an intset is not sorted';
}

/** A fast path for 16- and 32-bit integers, since a snapshot can hold millions. */
function isAscendingNarrow(bytes: Buffer, start: number, end: number, width: 2 | 4): boolean {
  // The last two bytes of an integer have its sign.
  const skipped = 4 - width;
  let last = -(2 ** 31) - 1;
  for (let at = start; at < end; at += width) {
    const next = int32At(bytes, at - skipped) >> (8 * skipped);
    if (next <= last) return false;
    last = next;
  }
  return true;
}

function isAscending(intset: Intset): boolean {
  const { count } = intset;
  for (let i = 1; i < count; i++) if (intset.at(i - 1) >= intset.at(i)) return false;
  return true;
}
