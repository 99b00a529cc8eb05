// Decodes the basic elements of RDB data from a window over the source. A read past the window
// throws NEED_MORE if the source has more; the caller then returns to the mark, extends the window
// and tries again. A read past the end of the source throws RdbError. A length greater than the
// rest of the source is refused before anything is allocated.

import { type ByteSpan, STRING_BYTES_MAX } from '../../../base/text/latin1.js';
import { toNumberIfSafe } from '../../../base/text/numbers.js';
import { crc32 } from '../../../platform/crypto/checksum.js';
import { Crc64 } from './crc64.js';
import { RdbError } from './format.js';
import { expandLzf, PackedError } from './packed.js';

/** Thrown when the window ends but the source does not. */
export const NEED_MORE: unique symbol = Symbol('need more');

/** LZF expands three bytes to at most 264. */
const LZF_RATIO_MAX = 88;

const YIELD_AFTER_BYTES = 2048;

/** A resumable read. It yields NEED_MORE when it runs out of input, or undefined to pause. */
export type ResumableRead<T> = Generator<typeof NEED_MORE | undefined, T>;

/**
 * Calls `read` `count` times. A call that runs out of input is retried with more, so `read` must
 * have no side effects until it has read everything it needs.
 */
export function* repeat(input: RdbInput, count: number, read: () => void): ResumableRead<void> {
  for (let left = count; left > 0;) {
    const end = input.offset + YIELD_AFTER_BYTES;
    let isShort = false;
    try {
      for (; left > 0 && input.offset < end; left--) {
        input.mark();
        read();
      }
    } catch (error) {
      if (error !== NEED_MORE) throw error;
      isShort = true;
    }
    if (isShort) yield NEED_MORE;
    else if (left > 0) yield;
  }
  input.mark();
}

/** Like `repeat` for a single call. Returns the result of `read`. */
export function* once<T>(input: RdbInput, read: () => T): ResumableRead<T> {
  let result: T | undefined;
  yield* repeat(input, 1, () => {
    result = read();
  });
  return result as T;
}

export class RdbInput {
  /** Called with the size of a compressed string before it is expanded. */
  beforeExpansion: ((bytes: number) => void) | undefined;
  /** After NEED_MORE, the offset up to which the read needs bytes. */
  neededEnd = 0;
  #window: Buffer;
  #cursor = 0;
  #markOffset = 0;
  #windowOffset = 0;
  readonly #sourceBytes: number;
  #crc32 = 0;
  /** Null if omitted, because it is several times slower than the CRC-32. */
  #crc64: Crc64 | null = new Crc64();

  /** `total`: size of the source; `window`: its first bytes. */
  constructor(total: number, window: Buffer) {
    this.#sourceBytes = total;
    this.#window = window;
  }

  get offset(): number {
    return this.#windowOffset + this.#cursor;
  }

  /** Bytes from the cursor to the end of the source. */
  get remaining(): number {
    return this.#sourceBytes - this.offset;
  }

  /** Offset at which to read more. */
  get windowEnd(): number {
    return this.#windowOffset + this.#window.length;
  }

  /** Bytes in the window after the cursor. */
  get buffered(): number {
    return this.#window.length - this.#cursor;
  }

  seek(offset: number): void {
    this.#cursor = offset - this.#windowOffset;
  }

  /** Marks the bytes before the cursor as consumed. */
  mark(): void {
    this.#markOffset = this.offset;
  }

  /** Returns to the mark. */
  rewind(): void {
    this.seek(this.#markOffset);
  }

  /**
   * Discards the bytes before the cursor and moves the rest to the start of `room`, which may be
   * the memory of the window. Returns the length of the rest. Call `extend` next.
   */
  release(room: Buffer): number {
    this.#checksumConsumed();
    const kept = this.#window.copy(room, 0, this.#cursor);
    this.#window = room.subarray(0, kept);
    this.#cursor = 0;
    return kept;
  }

  /** Sets the extended window, which starts with the bytes kept by `release`. */
  extend(window: Buffer): void {
    this.#window = window;
  }

  omitCrc64(): void {
    this.#crc64 = null;
  }

  /** The checksums of everything before the cursor. */
  checksums(): { readonly crc32: number; readonly crc64: Buffer | null } {
    this.#checksumConsumed();
    this.#window = this.#window.subarray(this.#cursor);
    this.#cursor = 0;
    return { crc32: this.#crc32, crc64: this.#crc64?.digest() ?? null };
  }

  #checksumConsumed(): void {
    this.#crc32 = crc32(this.#window.subarray(0, this.#cursor), this.#crc32);
    this.#crc64?.update(this.#window, 0, this.#cursor);
    this.#windowOffset += this.#cursor;
  }

  fail(what: string): RdbError {
    return new RdbError(this.offset, what);
  }

  byte(): number {
    this.#requireBytes(1);
    return this.#window[this.#cursor++]!;
  }

  /** A 32-bit word, most significant byte first. */
  word(): number {
    this.#requireBytes(4);
    this.#cursor += 4;
    return this.#window.readUInt32BE(this.#cursor - 4);
  }

  double(): number {
    this.#requireBytes(8);
    this.#cursor += 8;
    return this.#window.readDoubleLE(this.#cursor - 8);
  }

  /** A signed little-endian integer, such as a time. Beyond 2^53 it is rounded. */
  int64(): number {
    return Number(this.bytes(8).readBigInt64LE(0));
  }

  /** A view of the next bytes. */
  bytes(length: number): Buffer {
    this.#requireBytes(length);
    const view = this.#window.subarray(this.#cursor, this.#cursor + length);
    this.#cursor += length;
    return view;
  }

  /** Reads a length; a special encoding is an error. */
  length(): number {
    const value = this.#lengthOrEncoding();
    if (value < 0) throw this.fail('expected a length, found a special encoding');
    return value;
  }

  /** Reads an unsigned integer of 64 bits that has the form of a length. */
  wideLength(): number | bigint {
    const start = this.offset;
    if (this.byte() === 0x81) return toNumberIfSafe(this.bytes(8).readBigUInt64BE(0));
    this.seek(start);
    return this.length();
  }

  /** Reads the number of elements of a collection, each of which takes at least `each` bytes. */
  count(each: number): number {
    const count = this.length();
    if (count * each > this.remaining) {
      throw this.fail(`${count} elements do not fit in the remaining ${this.remaining} bytes`);
    }
    return count;
  }

  /** Reads a string object as latin1. */
  string(): string {
    const length = this.#lengthOrEncoding();
    if (length >= 0) return this.#readText(length);
    if (length === -1) return String(this.bytes(1).readInt8(0));
    if (length === -2) return String(this.bytes(2).readInt16LE(0));
    if (length === -3) return String(this.bytes(4).readInt32LE(0));
    if (length === -4) return this.#readLzf().latin1Slice();
    throw this.fail(`a string has the unknown encoding ${-1 - length}`);
  }

  /** Reads a string, without copying unless it is encoded. Valid until the window moves. */
  span(span: ByteSpan): void {
    const start = this.offset;
    const length = this.#lengthOrEncoding();
    if (length >= 0) {
      this.#requireBytes(length);
      span.bytes = this.#window;
      span.start = this.#cursor;
      this.#cursor += length;
      span.end = this.#cursor;
      return;
    }
    this.seek(start);
    span.bytes = Buffer.from(this.string(), 'latin1');
    span.start = 0;
    span.end = span.bytes.length;
  }

  /** Reads a string object as bytes, which may be a view. */
  blob(): Buffer {
    const start = this.offset;
    const length = this.#lengthOrEncoding();
    if (length >= 0) return this.bytes(length);
    if (length === -4) return this.#readLzf();
    this.seek(start);
    return Buffer.from(this.string(), 'latin1');
  }

  #readText(length: number): string {
    this.#requireBytes(length);
    const text = this.#window.latin1Slice(this.#cursor, this.#cursor + length);
    this.#cursor += length;
    return text;
  }

  #readLzf(): Buffer {
    const compressed = this.length();
    const expanded = this.length();
    if (compressed > this.remaining || expanded > compressed * LZF_RATIO_MAX) {
      throw this.fail('a compressed string has impossible lengths');
    }
    const source = this.bytes(compressed);
    this.beforeExpansion?.(expanded);
    try {
      return expandLzf(source, expanded);
    } catch (error) {
      throw error instanceof PackedError ? this.fail(error.message) : error;
    }
  }

  /** Reads a length, or returns -1 - n for special encoding n. */
  #lengthOrEncoding(): number {
    const first = this.byte();
    const form = first >> 6;
    if (form === 0) return first;
    if (form === 1) return ((first & 63) << 8) | this.byte();
    if (form === 3) return -1 - (first & 63);
    if (first === 0x80) return this.bytes(4).readUInt32BE(0);
    if (first !== 0x81) throw this.fail('a length has an unknown form');
    const value = Number(this.bytes(8).readBigUInt64BE(0));
    if (!Number.isSafeInteger(value)) throw this.fail('a length is too large');
    return value;
  }

  #requireBytes(length: number): void {
    if (length <= this.#window.length - this.#cursor) return;
    if (length > this.remaining) {
      throw this.fail(
        `${length} bytes are needed, ${this.remaining} are left: the data is truncated`,
      );
    }
    if (length > STRING_BYTES_MAX) throw this.fail(`a string has ${length} bytes, too many`);
    this.neededEnd = this.offset + length;
    throw NEED_MORE;
  }
}
