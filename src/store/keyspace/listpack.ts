// A listpack, the compact format of Redis 7 for sequences of strings and integers:
//
//   u32 total bytes, u16 count, entries, 255
//
// An entry is its encoding and data, followed by their length in base 128, stored backwards. A text
// that is an integer in canonical form is stored as one, in the fewest bytes. So equal texts have
// equal bytes.

import { assert } from '../../base/assert.js';
import { type ByteSpan, copyBytes, latin1, putInteger, putLatin1 } from '../../base/text/latin1.js';
import {
  formatDouble,
  parseDouble,
  parseInt64,
  parseShortDecimal,
} from '../../base/text/numbers.js';
import { cellByte, cellLength, cellText, type RowCell } from './cell.js';
import { int32At, PackedBytes } from './packed-bytes.js';
import { countReads } from './work.js';

const HEADER_BYTES = 6;
const TERMINATOR = 255;
const EMPTY = Buffer.from([7, 0, 0, 0, 0, 0, TERMINATOR]);
/** The count has 16 bits, and its highest value means "unknown". */
export const ENTRIES_MAX = 65_534;
const UNKNOWN_COUNT = 65_535;

const INT64_ENCODING = 0xf4;
/** Bytes of the entries that begin with 0xf1 to 0xf4. */
const INTEGER_SIZES = [4, 5, 6, 10] as const;

/** Bounds of the scratch buffer. It shrinks again after a very long entry. */
const SCRATCH_BYTES_MIN = 1024;
const SCRATCH_SHRINK_BYTES = 65_536;

/** Scratch space for the entry being searched or inserted. */
const scratch = { bytes: Buffer.allocUnsafeSlow(SCRATCH_BYTES_MIN), size: 0 };

/** Entries per search step. Hash fields are every second entry. */
export type Stride = 1 | 2;

export class Listpack extends PackedBytes {
  /** Wraps the listpack at `start`. It may grow in place to `room` bytes. */
  constructor(bytes: Buffer = EMPTY, start = 0, room = EMPTY.length) {
    super(bytes, start, int32At(bytes, start), room);
  }

  /** Unreliable for a stream node with more than ENTRIES_MAX entries. */
  get count(): number {
    return this.bytes[this.start + 4]! | (this.bytes[this.start + 5]! << 8);
  }

  /** Offset of the first entry. */
  get first(): number {
    return HEADER_BYTES;
  }

  /** Offset just past the last entry. */
  get end(): number {
    return this.length - 1;
  }

  next(at: number): number {
    return at + entryBytesAt(this.bytes, this.start + at);
  }

  /** The offset `count` entries after `at`. */
  skip(at: number, count: number): number {
    const { bytes, start } = this;
    let from = start + at;
    for (let left = count; left > 0; left--) from += entryBytesAt(bytes, from);
    return from - start;
  }

  previous(at: number): number {
    const { bytes, start } = this;
    let byte = bytes[start + at - 1]!;
    let size = byte & 127;
    let digits = 1;
    for (; byte >= 128; digits++) {
      byte = bytes[start + at - 1 - digits]!;
      size += (byte & 127) * 128 ** digits;
    }
    return at - digits - size;
  }

  /** Offset of the entry at a position in [0, count]. */
  seek(position: number): number {
    const { count } = this;
    assert(position >= 0 && position <= count, 'listpack position in range');
    countReads(Math.min(position, count - position) >> 2);
    let at = this.end;
    if (position * 2 > count) {
      for (let left = count - position; left > 0; left--) at = this.previous(at);
      return at;
    }
    return this.skip(this.first, position);
  }

  text(at: number): string {
    const { bytes } = this;
    const from = this.start + at;
    const first = bytes[from]!;
    if (first < 0x80) return String(first);
    if (first < 0xc0) return latin1(bytes, from + 1, from + 1 + (first & 63));
    const head = headerBytesAt(bytes, from);
    if (head === 0) return String(integerAt(bytes, from));
    return latin1(bytes, from + head, from + head + textLength(bytes, from));
  }

  /** Points `span` at an entry's text. Integers use a scratch buffer that the next call reuses. */
  span(at: number, span: ByteSpan): ByteSpan {
    const { bytes } = this;
    const from = this.start + at;
    const head = headerBytesAt(bytes, from);
    if (head === 0) {
      span.bytes = digitBytes;
      span.start = 0;
      span.end = putInteger(digitBytes, 0, integerAt(bytes, from));
    } else {
      span.bytes = bytes;
      span.start = from + head;
      span.end = span.start + textLength(bytes, from);
    }
    return span;
  }

  /** Returns an entry as a number, or NaN if it is not numeric. */
  number(at: number): number {
    const from = this.start + at;
    const { bytes } = this;
    const head = headerBytesAt(bytes, from);
    if (head === 0) {
      const integer = integerAt(bytes, from);
      return typeof integer === 'number' ? integer : Number(integer);
    }
    const short = parseShortDecimal(bytes, from + head, from + head + textLength(bytes, from));
    return Number.isNaN(short) ? (parseDouble(this.text(at)) ?? Number.NaN) : short;
  }

  /** An entry that is known to be an integer. */
  integer(at: number): number | bigint {
    return integerAt(this.bytes, this.start + at);
  }

  /** The offset of the first entry from `at` on that has the text, or -1. */
  find(text: string, at: number, step: Stride): number {
    encode(text);
    const { bytes, start } = this;
    const first = scratch.bytes[0]!;
    // Names often share a prefix, so the last byte of the data is tested before the others.
    const probe = scratch.size - 2;
    const probeByte = scratch.bytes[probe]!;
    let from = start + at;
    let read = 0;
    for (let byte = bytes[from]!; byte !== TERMINATOR; byte = bytes[from]!) {
      if (byte === first && bytes[from + probe] === probeByte && equalsScratch(bytes, from))
        return from - start;
      from += entryBytesAt(bytes, from);
      if (step === 2) from += entryBytesAt(bytes, from);
      read++;
    }
    countReads(read >> 2);
    return -1;
  }

  /** Whether an entry equals the text most recently searched or written. */
  isSame(at: number): boolean {
    return equalsScratch(this.bytes, this.start + at);
  }

  hasText(at: number, text: string): boolean {
    encode(text);
    return this.isSame(at);
  }

  insert(at: number, text: string): void {
    encode(text);
    this.#spliceEntry(at, 0, 1);
  }

  insertNumber(at: number, value: number): void {
    if (Number.isSafeInteger(value)) finishEntry(encodeInteger(value));
    else encode(formatDouble(value));
    this.#spliceEntry(at, 0, 1);
  }

  push(text: string): void {
    this.insert(this.end, text);
  }

  pushInteger(value: number | bigint): void {
    finishEntry(encodeInteger(value));
    this.#spliceEntry(this.end, 0, 1);
  }

  replaceInteger(at: number, value: number): void {
    finishEntry(encodeInteger(value));
    this.#spliceEntry(at, entryBytesAt(this.bytes, this.start + at), 0);
  }

  replace(at: number, text: string): void {
    encode(text);
    this.#spliceEntry(at, entryBytesAt(this.bytes, this.start + at), 0);
  }

  /** Removes the entries between two offsets, of which there are `count`. */
  remove(from: number, to: number, count: number): void {
    this.splice(from, to - from, 0);
    this.#setHeader(this.count - count);
  }

  /** Replaces `removed` bytes with the entry in `scratch`. */
  #spliceEntry(at: number, removed: number, added: number): void {
    const { size } = scratch;
    this.splice(at, removed, size);
    copyBytes(scratch.bytes, 0, size, this.bytes, this.start + at);
    this.#setHeader(Math.min(this.count + added, UNKNOWN_COUNT));
  }

  #setHeader(count: number): void {
    const { bytes, start, length } = this;
    bytes[start] = length & 255;
    bytes[start + 1] = (length >> 8) & 255;
    bytes[start + 2] = (length >> 16) & 255;
    bytes[start + 3] = length >>> 24;
    bytes[start + 4] = count & 255;
    bytes[start + 5] = count >> 8;
  }
}

/** Builds a listpack from raw byte strings. */
export class ListpackBuilder {
  #bytes = Buffer.allocUnsafeSlow(SCRATCH_BYTES_MIN);
  #end = HEADER_BYTES;
  #count = 0;

  begin(): void {
    this.#end = HEADER_BYTES;
    this.#count = 0;
  }

  push(text: RowCell): void {
    if (typeof text === 'string' || mayBeInteger(text)) encode(cellText(text));
    else encodeSpan(text);
    const { bytes, size } = scratch;
    // Leave room for the terminator.
    if (this.#end + size >= this.#bytes.length) {
      const grown = Buffer.allocUnsafeSlow(2 * (this.#end + size));
      this.#bytes.copy(grown, 0, 0, this.#end);
      this.#bytes = grown;
    }
    copyBytes(bytes, 0, size, this.#bytes, this.#end);
    this.#end += size;
    this.#count++;
  }

  /** Sets the span to the listpack, which is valid until the next call of `begin`. */
  finish(span: ByteSpan): void {
    assert(this.#count <= ENTRIES_MAX, 'a listpack has at most 65534 entries');
    this.#bytes[this.#end++] = TERMINATOR;
    this.#bytes.writeUInt32LE(this.#end, 0);
    this.#bytes.writeUInt16LE(this.#count, 4);
    span.bytes = this.#bytes;
    span.start = 0;
    span.end = this.#end;
  }
}

const digitBytes = Buffer.allocUnsafeSlow(20);

/** Compares the entry at an offset with `scratch`. A different length shows in the first bytes. */
function equalsScratch(bytes: Buffer, from: number): boolean {
  const { bytes: wanted, size } = scratch;
  for (let i = 0; i < size; i++) if (bytes[from + i] !== wanted[i]) return false;
  return true;
}

/** The size of an entry, including its trailing length field. */
function entryBytesAt(bytes: Buffer, at: number): number {
  const first = bytes[at]!;
  if (first < 0x80) return 2;
  if (first < 0xc0) return first - 0x80 + 2;
  if (first < 0xe0) return 3;
  if (first > 0xf0) return INTEGER_SIZES[first - 0xf1]!;
  const size = headerBytesAt(bytes, at) + textLength(bytes, at);
  return size + backLengthBytes(size);
}

/** The size of a string entry's header; 0 for an integer. */
function headerBytesAt(bytes: Buffer, at: number): 0 | 1 | 2 | 5 {
  const first = bytes[at]!;
  if (first < 0x80 || first > 0xf0) return 0;
  if (first < 0xc0) return 1;
  if (first < 0xe0) return 0;
  return first < 0xf0 ? 2 : 5;
}

function textLength(bytes: Buffer, at: number): number {
  const first = bytes[at]!;
  if (first < 0xc0) return first & 63;
  return first < 0xf0 ? ((first & 15) << 8) | bytes[at + 1]! : bytes.readUInt32LE(at + 1);
}

function integerAt(bytes: Buffer, at: number): number | bigint {
  const first = bytes[at]!;
  if (first < 0x80) return first;
  if (first < 0xe0) {
    const value = ((first & 31) << 8) | bytes[at + 1]!;
    return value >= 4096 ? value - 8192 : value;
  }
  if (first !== INT64_ENCODING) {
    // Read the four bytes that end with the integer, then shift to sign-extend it.
    const missing = 0xf3 - first;
    return int32At(bytes, at + 1 - missing) >> (8 * missing);
  }
  const high = int32At(bytes, at + 5);
  // Avoid a bigint if the value is a safe integer.
  if (high >= -(2 ** 21) && high < 2 ** 21) return high * 2 ** 32 + (int32At(bytes, at + 1) >>> 0);
  return bytes.readBigInt64LE(at + 1);
}

/** Encodes a text into `scratch`. */
function encode(text: string): void {
  const { length } = text;
  resizeScratch(length);
  const integer = tryParseInteger(text);
  if (integer !== null) {
    finishEntry(encodeInteger(integer));
    return;
  }
  const at = encodeLength(length);
  putLatin1(scratch.bytes, at, text);
  finishEntry(at + length);
}

/** Like `encode`, for bytes that are known not to be an integer. */
function encodeSpan({ bytes, start, end }: ByteSpan): void {
  resizeScratch(end - start);
  const at = encodeLength(end - start);
  copyBytes(bytes, start, end, scratch.bytes, at);
  finishEntry(at + end - start);
}

function resizeScratch(length: number): void {
  const { length: room } = scratch.bytes;
  if (length + 16 > room || (room > SCRATCH_SHRINK_BYTES && length < SCRATCH_SHRINK_BYTES / 2)) {
    scratch.bytes = Buffer.allocUnsafeSlow(Math.max(SCRATCH_BYTES_MIN, length + 16));
  }
}

/** Appends the back length to `scratch`. `size` covers its header and data. */
function finishEntry(size: number): void {
  scratch.size = size + putBackLength(scratch.bytes, size);
}

function tryParseInteger(text: RowCell): number | bigint | null {
  return mayBeInteger(text) ? parseInt64(cellText(text)) : null;
}

/** A quick test that rules out most non-integers by their first and last character. */
function mayBeInteger(text: RowCell): boolean {
  const length = cellLength(text);
  if (length === 0 || length > 20) return false;
  const first = cellByte(text, 0);
  return (isDigit(first) || first === 45) && isDigit(cellByte(text, length - 1));
}

function isDigit(code: number): boolean {
  return code >= 48 && code <= 57;
}

/** Writes a string's header and returns the offset of its data. */
function encodeLength(length: number): number {
  const { bytes } = scratch;
  let at = 1;
  if (length < 64) {
    bytes[0] = 0x80 | length;
  } else if (length < 4096) {
    bytes[0] = 0xe0 | (length >>> 8);
    bytes[at++] = length & 255;
  } else {
    bytes[0] = 0xf0;
    at = bytes.writeUInt32LE(length, 1);
  }
  return at;
}

function encodeInteger(value: number | bigint): number {
  const { bytes } = scratch;
  if (typeof value === 'bigint') {
    bytes[0] = INT64_ENCODING;
    return bytes.writeBigInt64LE(value, 1);
  }
  if (value >= 0 && value < 128) {
    bytes[0] = value;
    return 1;
  }
  if (value >= -4096 && value < 4096) {
    bytes[0] = 0xc0 | ((value >> 8) & 31);
    bytes[1] = value & 255;
    return 2;
  }
  for (let size = 2; size <= 4; size++) {
    const unusedBits = 32 - 8 * size;
    if ((value << unusedBits) >> unusedBits !== value) continue;
    bytes[0] = 0xef + size;
    for (let i = 0; i < size; i++) bytes[1 + i] = value >> (8 * i);
    return 1 + size;
  }
  bytes[0] = INT64_ENCODING;
  const high = Math.floor(value / 2 ** 32);
  bytes.writeUInt32LE(value - high * 2 ** 32, 1);
  return bytes.writeInt32LE(high, 5);
}

/** Writes the length that follows an entry, and returns its size in bytes. */
function putBackLength(bytes: Buffer, size: number): number {
  if (size <= 127) {
    bytes[size] = size;
    return 1;
  }
  const digits = backLengthBytes(size);
  for (let i = 0; i < digits; i++) {
    const digit = Math.floor(size / 128 ** (digits - 1 - i)) & 127;
    bytes[size + i] = i === 0 ? digit : digit | 128;
  }
  return digits;
}

function backLengthBytes(size: number): number {
  if (size <= 127) return 1;
  if (size < 16_383) return 2;
  if (size < 2_097_151) return 3;
  return size < 268_435_455 ? 4 : 5;
}

/** Bytes that a text takes in a listpack. */
export function listpackEntryBytes(text: RowCell): number {
  const length = cellLength(text);
  const integer = tryParseInteger(text);
  const head = length < 64 ? 1 : length < 4096 ? 2 : 5;
  const size = integer === null ? head + length : encodeInteger(integer);
  return size + backLengthBytes(size);
}

/**
 * Validates a listpack. Returns a description of the defect, or null. A valid listpack from another
 * program must still be re-encoded.
 */
export function checkListpack({ bytes, start, end }: ByteSpan): string | null {
  const length = end - start;
  const last = end - 1;
  if (length < EMPTY.length || int32At(bytes, start) !== length || bytes[last] !== TERMINATOR) {
    return 'a listpack has the wrong size or no terminator';
  }
  let count = 0;
  let at = start + HEADER_BYTES;
  for (; at < last; count++) {
    if (bytes[at]! > INT64_ENCODING) return 'a listpack entry has an unknown encoding';
    if (at + Math.max(headerBytesAt(bytes, at), 1) >= last) break;
    at += entryBytesAt(bytes, at);
  }
  if (at !== last) return 'a listpack entry extends past the end';
  const known = bytes[start + 4]! | (bytes[start + 5]! << 8);
  return count === known || known === UNKNOWN_COUNT
    ? null
    : 'a listpack has the wrong number of entries';
}
