// Redis's HyperLogLog format: a header and 16,384 registers of 6 bits. Small sketches use the
// sparse, run-length encoding. Updates must follow the same steps as in Redis to produce the same
// bytes.
//
//   HYLL, u8 form, 3 bytes 0, u64 cached count (the highest bit set: none), registers
//
// Runs: 00xxxxxx zeros (1 to 64), 01xxxxxx xxxxxxxx zeros (1 to 16384), 1vvvvvxx a value (1 to 32,
// 1 to 4 times).

import { ErrorReply } from '../../resp/reply.js';
import {
  type ByteSource,
  byteOf,
  copySource,
  histogramOf,
  mergeSixBitArray,
  packSixBitArray,
  sixBitValueAt,
} from '../byte-kernels.js';
import { elementHash, hashHigh, hashLow } from './hash.js';

export const REGISTER_COUNT = 16_384;
const INDEX_BITS = 14;
/** The longest possible run of zero bits in a hash, after the register index is removed. */
const ZERO_BITS_MAX = 64 - INDEX_BITS;
const MAGIC = 'HYLL';
const HEADER_BYTES = 16;
const ENCODING_OFFSET = 4;
/** The last byte of the cached count. */
const CACHE_FLAG_OFFSET = 15;
const CACHE_STALE_BIT = 0x80;
const DENSE = 0;
const SPARSE = 1;
const DENSE_BYTES = HEADER_BYTES + (REGISTER_COUNT * 6) / 8;
const SPARSE_VALUE_MAX = 32;
const SPARSE_RUN_MAX = 4;
const SHORT_ZEROS_MAX = 64;

const NOT_HYPERLOGLOG = new ErrorReply('WRONGTYPE Key is not a valid HyperLogLog string value.');
const CORRUPT = new ErrorReply('INVALIDOBJ Corrupted HLL object detected');

interface SparseRun {
  readonly value: number;
  readonly length: number;
  readonly bytes: 1 | 2;
}

export class Registers {
  /** The current bytes: the stored value, or the copy once there is one. */
  #source: ByteSource;
  #copy: Buffer | null = null;
  /** Byte offset at which the search resumes if sparse registers are set in ascending order. */
  #resumeOffset = HEADER_BYTES;
  #resumeRegister = 0;
  #lastRaisedRegister = -1;

  /** True for a writable dense sketch, whose edits cannot fail or change its length. */
  readonly editsInPlace: boolean = false;

  /** Throws unless `stored` has the header of a HyperLogLog. */
  constructor(stored: ByteSource = emptySketch(), isWritable = false) {
    this.#source = stored;
    const form = byteOf(stored, ENCODING_OFFSET);
    const isSketch = stored.length >= HEADER_BYTES && hasMagic(stored) && form <= SPARSE;
    if (!isSketch || (form === DENSE && stored.length !== DENSE_BYTES)) throw NOT_HYPERLOGLOG;
    if (isWritable && form === DENSE && typeof stored !== 'string') {
      this.editsInPlace = true;
      this.#bytes = stored;
    }
  }

  /** An editable copy. It is made on demand, since most additions change no dense register. */
  get #bytes(): Buffer {
    if (this.#copy === null) {
      const copy = Buffer.allocUnsafe(this.#source.length);
      copySource(this.#source, 0, copy.length, copy, 0);
      this.#bytes = copy;
    }
    return this.#copy!;
  }

  set #bytes(bytes: Buffer) {
    this.#copy = bytes;
    this.#source = bytes;
  }

  get bytes(): Buffer {
    return this.#bytes;
  }

  get isSparse(): boolean {
    return byteOf(this.#source, ENCODING_OFFSET) === SPARSE;
  }

  /** Adds an element, and returns true if a register changed. `sparseMax` is in bytes. */
  add(element: string, sparseMax: number): boolean {
    elementHash(element);
    const rest = hashLow >>> INDEX_BITS;
    let zeros = ZERO_BITS_MAX;
    if (rest !== 0) zeros = trailingZeros(rest);
    else if (hashHigh !== 0) zeros = 32 - INDEX_BITS + trailingZeros(hashHigh);
    return this.raise(hashLow & (REGISTER_COUNT - 1), zeros + 1, sparseMax);
  }

  /** Raises a register to at least `value`. Returns true if it changed. */
  raise(index: number, value: number, sparseMax: number): boolean {
    if (this.isSparse) return this.#raiseSparse(index, value, sparseMax);
    if (sixBitValueAt(this.#source, HEADER_BYTES, index) >= value) return false;
    const at = HEADER_BYTES + ((index * 6) >> 3);
    const shift = (index * 6) & 7;
    const bytes = this.#bytes;
    bytes[at] = (bytes[at]! & ~(63 << shift)) | (value << shift);
    if (shift > 2) {
      const left = 8 - shift;
      bytes[at + 1] = (bytes[at + 1]! & ~(63 >> left)) | (value >> left);
    }
    return true;
  }

  makeDense(): void {
    if (!this.isSparse) return;
    const dense = Buffer.alloc(DENSE_BYTES);
    this.#bytes.copy(dense, 0, 0, HEADER_BYTES);
    dense[ENCODING_OFFSET] = DENSE;
    const registers = this.values();
    this.#bytes = dense;
    this.raiseAll(registers, 0);
  }

  /** The value of each register. */
  values(): Uint8Array {
    const values = new Uint8Array(REGISTER_COUNT);
    this.mergeInto(values);
    return values;
  }

  /** Raises each of `values` to the value of its register. */
  mergeInto(values: Uint8Array): void {
    if (!this.isSparse) {
      mergeSixBitArray(values, this.#source, HEADER_BYTES);
      return;
    }
    let index = 0;
    for (let at = HEADER_BYTES; at < this.#source.length;) {
      const { value, length, bytes } = this.#runAt(at);
      const end = index + length;
      if (end > REGISTER_COUNT) throw CORRUPT;
      if (value > 0) for (let i = index; i < end; i++) values[i] = Math.max(values[i]!, value);
      index = end;
      at += bytes;
    }
    if (index !== REGISTER_COUNT) throw CORRUPT;
  }

  /** Sets all registers. No value may be lower than its register. */
  raiseAll(values: Uint8Array, sparseMax: number): void {
    for (let i = 0; i < REGISTER_COUNT && this.isSparse; i++) {
      if (values[i] !== 0) this.raise(i, values[i]!, sparseMax);
    }
    if (!this.isSparse) packSixBitArray(values, this.#bytes, HEADER_BYTES);
  }

  /** Iterates over the runs of a sparse sketch. */
  *runs(): IterableIterator<SparseRun> {
    for (let at = HEADER_BYTES; at < this.#bytes.length;) {
      const run = this.#runAt(at);
      yield run;
      at += run.bytes;
    }
  }

  /** The count that Redis has stored; null if it is out of date. */
  get cachedCount(): bigint | null {
    if ((byteOf(this.#source, CACHE_FLAG_OFFSET) & CACHE_STALE_BIT) !== 0) return null;
    return this.#bytes.readBigUInt64LE(8);
  }

  dropCachedCount(): void {
    this.#bytes[CACHE_FLAG_OFFSET]! |= CACHE_STALE_BIT;
  }

  #runAt(at: number): SparseRun {
    const byte = this.#bytes[at]!;
    if (byte >= 0x80) return { value: ((byte >> 2) & 31) + 1, length: (byte & 3) + 1, bytes: 1 };
    if (byte < 0x40) return { value: 0, length: byte + 1, bytes: 1 };
    return { value: 0, length: ((byte & 63) << 8) + (this.#bytes[at + 1] ?? 0) + 1, bytes: 2 };
  }

  #raiseSparse(index: number, value: number, sparseMax: number): boolean {
    if (value > SPARSE_VALUE_MAX) return this.#raiseDense(index, value);
    let first = this.#resumeRegister;
    let at = this.#resumeOffset;
    // Restart from the beginning if necessary, because merging needs the preceding run.
    if (index <= this.#lastRaisedRegister || index < first + this.#runAt(at).length) {
      first = 0;
      at = HEADER_BYTES;
    }
    let before = at;
    let beforeIndex = first;
    const bytes = this.#bytes;
    // This is the hot loop, so it allocates no objects.
    for (;;) {
      if (at >= bytes.length) throw CORRUPT;
      const byte = bytes[at]!;
      const isLong = byte >= 0x40 && byte < 0x80;
      let length = byte < 0x80 ? byte + 1 : (byte & 3) + 1;
      if (isLong) length = ((byte & 63) << 8) + (bytes[at + 1] ?? 0) + 1;
      if (index < first + length) break;
      before = at;
      beforeIndex = first;
      first += length;
      at += isLong ? 2 : 1;
    }
    const run = this.#runAt(at);
    if (run.value >= value) return false;
    const inserted = [
      ...encodeRun(run.value, index - first),
      ...encodeRun(value, 1),
      ...encodeRun(run.value, first + run.length - 1 - index),
    ];
    const growth = inserted.length - run.bytes;
    if (growth > 0 && this.#bytes.length + growth > sparseMax) {
      return this.#raiseDense(index, value);
    }
    this.#splice(at, run.bytes, inserted);
    this.#mergeRunsFrom(before);
    [this.#resumeOffset, this.#resumeRegister, this.#lastRaisedRegister] = [
      before,
      beforeIndex,
      index,
    ];
    return true;
  }

  #raiseDense(index: number, value: number): boolean {
    this.makeDense();
    return this.raise(index, value, 0);
  }

  #splice(at: number, removed: number, inserted: readonly number[]): void {
    const bytes = this.#bytes;
    if (removed === inserted.length) {
      for (let i = 0; i < removed; i++) bytes[at + i] = inserted[i]!;
      return;
    }
    const changed = Buffer.allocUnsafe(bytes.length - removed + inserted.length);
    bytes.copy(changed, 0, 0, at);
    for (let i = 0; i < inserted.length; i++) changed[at + i] = inserted[i]!;
    bytes.copy(changed, at + inserted.length, at + removed);
    this.#bytes = changed;
  }

  /** Merges adjacent runs of equal value. Like Redis, it checks only the next five runs. */
  #mergeRunsFrom(start: number): void {
    let at = start;
    for (let left = 5; left > 0 && at < this.#bytes.length; left--) {
      const run = this.#runAt(at);
      const next = at + run.bytes < this.#bytes.length ? this.#runAt(at + run.bytes) : null;
      const length = run.length + (next?.length ?? 0);
      if (run.value > 0 && next?.value === run.value && length <= SPARSE_RUN_MAX) {
        this.#splice(at, 2, encodeRun(run.value, length));
      } else {
        at += run.bytes;
      }
    }
  }
}

function emptySketch(): Buffer {
  const zeros = encodeRun(0, REGISTER_COUNT);
  const header = Buffer.alloc(HEADER_BYTES);
  header.latin1Write(MAGIC);
  header[ENCODING_OFFSET] = SPARSE;
  return Buffer.concat([header, Buffer.from(zeros)]);
}

function encodeRun(value: number, length: number): number[] {
  if (length === 0) return [];
  if (value > 0) return [0x80 | ((value - 1) << 2) | (length - 1)];
  if (length <= SHORT_ZEROS_MAX) return [length - 1];
  return [0x40 | ((length - 1) >> 8), (length - 1) & 255];
}

function hasMagic(stored: ByteSource): boolean {
  for (let i = 0; i < MAGIC.length; i++)
    if (byteOf(stored, i) !== MAGIC.charCodeAt(i)) return false;
  return true;
}

function trailingZeros(word: number): number {
  return 31 - Math.clz32(word & -word);
}

/**
 * Estimates the number of different elements from the registers: algorithm 6 of Otmar Ertl, "New
 * cardinality estimation algorithms for HyperLogLog sketches", which Redis uses.
 */
export function estimateCardinality(registers: Uint8Array): number {
  const counts = histogramOf(registers);
  let sum = REGISTER_COUNT * tau((REGISTER_COUNT - counts[ZERO_BITS_MAX + 1]!) / REGISTER_COUNT);
  for (let value = ZERO_BITS_MAX; value >= 1; value--) sum = 0.5 * (sum + counts[value]!);
  sum += REGISTER_COUNT * sigma(counts[0]! / REGISTER_COUNT);
  return Math.round((0.5 / Math.LN2) * REGISTER_COUNT * (REGISTER_COUNT / sum));
}

function sigma(start: number): number {
  if (start === 1) return Number.POSITIVE_INFINITY;
  let x = start;
  let weight = 1;
  let sum = start;
  for (let before = -1; before !== sum; weight *= 2) {
    x *= x;
    before = sum;
    sum += x * weight;
  }
  return sum;
}

function tau(start: number): number {
  if (start === 0 || start === 1) return 0;
  let x = start;
  let weight = 1;
  let sum = 1 - start;
  for (let before = -1; before !== sum;) {
    x = Math.sqrt(x);
    before = sum;
    weight *= 0.5;
    sum -= (1 - x) * (1 - x) * weight;
  }
  return sum / 3;
}
