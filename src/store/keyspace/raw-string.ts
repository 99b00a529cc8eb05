// A string that is edited in place (APPEND, SETRANGE, SETBIT, BITFIELD). It is a growing byte
// buffer, so the cost of an edit does not depend on the length of the string. OBJECT ENCODING
// returns `raw`.

import { MutableValue } from './memory.js';
import { countCopy } from './work.js';

export class RawString extends MutableValue {
  readonly type = 'string';
  readonly packed = null;
  #buffer: Buffer;
  #length: number;

  constructor(text: string) {
    super();
    this.#buffer = Buffer.from(text, 'latin1');
    this.#length = text.length;
  }

  /** Uses the buffer without copying it, so the caller must not use it any more. */
  static ofBytes(bytes: Buffer): RawString {
    const raw = new RawString('');
    raw.#buffer = bytes;
    raw.#length = bytes.length;
    return raw;
  }

  /** Excludes spare capacity, which differs on a member that loaded a snapshot. */
  get bytes(): number {
    return this.#length;
  }

  get length(): number {
    return this.#length;
  }

  override toString(): string {
    return this.#buffer.latin1Slice(0, this.#length);
  }

  /** Bytes [start, end) as text. Both must be within [0, length]. */
  slice(start: number, end: number): string {
    return this.#buffer.latin1Slice(start, end);
  }

  byteAt(offset: number): number {
    return offset < this.#length ? this.#buffer[offset]! : 0;
  }

  /** Sets one byte. Extends the string with zeros if necessary. */
  setByte(offset: number, byte: number): void {
    this.#reserve(offset + 1);
    this.#buffer[offset] = byte;
  }

  /** Writes text at an offset. Extends the string with zeros if necessary. */
  write(offset: number, text: string): void {
    this.#reserve(offset + text.length);
    this.#buffer.latin1Write(text, offset);
  }

  append(text: string): void {
    this.write(this.#length, text);
  }

  /** Extends the string with zeros to a length; true when it was shorter. */
  growTo(length: number): boolean {
    if (length <= this.#length) return false;
    this.#reserve(length);
    return true;
  }

  /** The bytes without a copy. Valid until the next edit; may be changed in place. */
  view(): Buffer {
    return this.#buffer.subarray(0, this.#length);
  }

  #reserve(length: number): void {
    if (length <= this.#length) return;
    // The buffer grows by up to 1 MB more than necessary, and is copied each time.
    countCopy(
      length - this.#length + this.#length * Math.min(1, (length - this.#length) / 2 ** 20),
    );
    if (length > this.#buffer.length) {
      const grown = Buffer.alloc(
        Math.max(length, Math.min(this.#buffer.length * 2, length + 2 ** 20)),
      );
      this.#buffer.copy(grown, 0, 0, this.#length);
      this.#buffer = grown;
    }
    this.#length = length;
  }
}
