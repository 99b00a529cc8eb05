// Reads and writes the fields of frames. Numbers are float64, which represents all safe integers.
// After reading past the end, a reader returns zeros and `ok` is false.

import { assert } from '../../base/assert.js';

const WORD_LENGTH_MAX = 255;

export class FieldWriter {
  readonly buffer: Buffer;
  #offset: number;

  constructor(buffer: Buffer, at: number) {
    this.buffer = buffer;
    this.#offset = at;
  }

  get at(): number {
    return this.#offset;
  }

  u8(value: number): void {
    this.buffer[this.#offset++] = value;
  }

  u32(value: number): void {
    this.#offset = this.buffer.writeUInt32LE(value, this.#offset);
  }

  /** At most 255 latin1 characters. */
  word(value: string): void {
    assert(value.length <= WORD_LENGTH_MAX, 'string is too long for a one-byte length');
    this.u8(value.length);
    this.latin1(value);
  }

  latin1(value: string): void {
    this.#offset += this.buffer.latin1Write(value, this.#offset);
  }

  number(value: number): void {
    this.#offset = this.buffer.writeDoubleLE(value, this.#offset);
  }
}

export class FieldReader {
  readonly #buffer: Buffer;
  #offset = 0;
  /** False after a field was missing or not a safe integer. */
  ok = true;

  constructor(buffer: Buffer) {
    this.#buffer = buffer;
  }

  get at(): number {
    return this.#offset;
  }

  get left(): number {
    return this.#buffer.length - this.#offset;
  }

  u8(): number {
    if (!this.#ensureAvailable(1)) return 0;
    return this.#buffer[this.#offset++]!;
  }

  flag(): boolean {
    return this.u8() === 1;
  }

  u32(): number {
    if (!this.#ensureAvailable(4)) return 0;
    const value = this.#buffer.readUInt32LE(this.#offset);
    this.#offset += 4;
    return value;
  }

  /** A safe integer of at least -1. */
  number(): number {
    if (!this.#ensureAvailable(8)) return 0;
    const value = this.#buffer.readDoubleLE(this.#offset);
    this.#offset += 8;
    if (Number.isSafeInteger(value) && value >= -1) return value;
    this.ok = false;
    return 0;
  }

  word(): string {
    return this.bytes(this.u8()).latin1Slice();
  }

  bytes(length: number): Buffer {
    if (!this.#ensureAvailable(length)) return Buffer.alloc(0);
    const view = this.#buffer.subarray(this.#offset, this.#offset + length);
    this.#offset += length;
    return view;
  }

  rest(): Buffer {
    return this.bytes(this.left);
  }

  #ensureAvailable(bytes: number): boolean {
    if (this.ok && this.left >= bytes) return true;
    this.ok = false;
    return false;
  }
}
