// Encodes the basic elements of RDB data into chunks. The memory of drained chunks is not
// overwritten until `reuse` is called. Call it when they have been written: chunks are allocated
// outside V8's heap, and for each 64 MB of new ones V8 marks the whole keyspace.

import { assert } from '../../../base/assert.js';
import { copyBytes, type Span } from '../../../base/latin1.js';
import type { Steps } from '../../../base/steps.js';
import type { PackedBytes } from '../../keyspace/packed-bytes.js';

const CHUNK_BYTES = 256 * 1024;
/** Enough chunks for the longest slice of a snapshot. */
const REUSED_MAX = 16;
/** From this length on, a native copy is faster than a loop over the characters. */
const COPIED_MIN = 24;

/** Bytes written in a step. */
const STEP_BYTES = 2048;

/** Calls `write` for each item, in steps. */
export function* writeEach<T>(out: RdbOutput, items: Iterable<T>, write: (item: T) => void): Steps {
  let end = out.bytes + STEP_BYTES;
  for (const item of items) {
    write(item);
    if (out.bytes < end) continue;
    yield;
    end = out.bytes + STEP_BYTES;
  }
}

export class RdbOutput {
  /** Valkey 9 and Redis 7.4 have different types for hashes with fields that expire. */
  readonly isForValkey: boolean;
  /** The offset in ms that `time` adds to each timestamp. */
  timeShift = 0;
  #chunks: Buffer[] = [];
  #buffer: Buffer = Buffer.allocUnsafe(CHUNK_BYTES);
  /** Buffers that were filled since the last `reuse`, and buffers that may be filled again. */
  readonly #filled: Buffer[] = [];
  readonly #spare: Buffer[] = [];
  #start = 0;
  #at = 0;
  #bytes = 0;

  constructor(isForValkey = false) {
    this.isForValkey = isForValkey;
  }

  /** Bytes written so far, including drained ones. */
  get bytes(): number {
    return this.#bytes + this.#at - this.#start;
  }

  byte(value: number): void {
    this.#reserve(1);
    this.#buffer[this.#at++] = value;
  }

  /** An RDB length, unsigned, up to 2^53 - 1. */
  length(value: number): void {
    this.#reserve(9);
    const buffer = this.#buffer;
    if (value < 64) {
      buffer[this.#at++] = value;
    } else if (value < 16384) {
      buffer[this.#at++] = 0x40 | (value >>> 8);
      buffer[this.#at++] = value & 255;
    } else if (value < 2 ** 32) {
      buffer[this.#at++] = 0x80;
      this.#at = buffer.writeUInt32BE(value, this.#at);
    } else {
      buffer[this.#at++] = 0x81;
      this.#at = buffer.writeUInt32BE(Math.floor(value / 2 ** 32), this.#at);
      this.#at = buffer.writeUInt32BE(value % 2 ** 32, this.#at);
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
    if (text.length < COPIED_MIN) {
      for (let i = 0; i < text.length; i++) this.#buffer[this.#at++] = text.charCodeAt(i);
      return;
    }
    this.#at += this.#buffer.latin1Write(text, this.#at, text.length);
  }

  /** Bytes with their length. */
  blob(bytes: Uint8Array): void {
    this.length(bytes.length);
    this.copy(bytes);
  }

  /** As `blob`, for a part of a buffer. */
  span({ bytes, start, end }: Span): void {
    this.length(end - start);
    this.#reserve(end - start);
    copyBytes(bytes, start, end, this.#buffer, this.#at);
    this.#at += end - start;
  }

  /** As `blob`, for a packed collection. */
  packed(collection: PackedBytes): void {
    this.length(collection.length);
    this.#reserve(collection.length);
    collection.copyTo(this.#buffer, this.#at);
    this.#at += collection.length;
  }

  copy(bytes: Uint8Array): void {
    this.#reserve(bytes.length);
    this.#buffer.set(bytes, this.#at);
    this.#at += bytes.length;
  }

  double(value: number): void {
    this.#reserve(8);
    this.#at = this.#buffer.writeDoubleLE(value, this.#at);
  }

  /** A non-negative safe integer as eight bytes, little endian. */
  uint64(value: number): void {
    this.#reserve(8);
    this.#at = this.#buffer.writeUInt32LE(value % 2 ** 32, this.#at);
    this.#at = this.#buffer.writeUInt32LE(Math.floor(value / 2 ** 32), this.#at);
  }

  /** Ms since 1970, in eight bytes. */
  time(ms: number): void {
    this.uint64(Math.max(0, ms + this.timeShift));
  }

  /** A 32-bit word, most significant byte first. */
  word(value: number): void {
    this.#reserve(4);
    this.#at = this.#buffer.writeUInt32BE(value, this.#at);
  }

  /** Returns the bytes written since the last call. */
  drain(): Buffer[] {
    this.#cut();
    const chunks = this.#chunks;
    this.#chunks = [];
    return chunks;
  }

  /** Allows overwriting the memory of all drained chunks. */
  reuse(): void {
    assert(this.#at === this.#start && this.#chunks.length === 0, 'everything is drained');
    while (this.#filled.length > 0) this.#spare.push(this.#filled.pop()!);
    this.#start = 0;
    this.#at = 0;
  }

  #reserve(length: number): void {
    if (this.#at + length <= this.#buffer.length) return;
    this.#cut();
    const isKept = this.#buffer.length === CHUNK_BYTES && this.#filled.length < REUSED_MAX;
    if (isKept) this.#filled.push(this.#buffer);
    const spare = length <= CHUNK_BYTES ? this.#spare.pop() : undefined;
    this.#buffer = spare ?? Buffer.allocUnsafe(Math.max(CHUNK_BYTES, length));
    this.#start = 0;
    this.#at = 0;
  }

  #cut(): void {
    if (this.#at === this.#start) return;
    this.#bytes += this.#at - this.#start;
    this.#chunks.push(this.#buffer.subarray(this.#start, this.#at));
    this.#start = this.#at;
  }
}
