// Collects the bytes of a string that a library function produces.

import { copyBytes, putLatin1, STRING_BYTES_MAX, viewOf } from '../../base/text/latin1.js';

/** Shared by all outputs. LuaVm.pushBytes copies the result before a finalizer can run. */
const sharedBuffer = Buffer.allocUnsafeSlow(64 * 1024);
const scratchBytes = Buffer.alloc(8);

/** A number is written here first, and then added with `putScratch`. */
export const scratch = viewOf(scratchBytes);

export class ByteOutput {
  bytes = sharedBuffer;
  length = 0;

  putByte(byte: number): void {
    this.reserve(1);
    this.bytes[this.length++] = byte;
  }

  putText(text: string): void {
    this.reserve(text.length);
    putLatin1(this.bytes, this.length, text);
    this.length += text.length;
  }

  putBytes(source: Buffer, start: number, end: number): void {
    this.reserve(end - start);
    copyBytes(source, start, end, this.bytes, this.length);
    this.length += end - start;
  }

  putScratch(count: number): void {
    this.putBytes(scratchBytes, 0, count);
  }

  /** Moves the bytes out of the shared buffer. */
  detach(): void {
    if (this.bytes === sharedBuffer) this.#grow(this.length);
  }

  reserve(more: number): void {
    if (this.length + more > this.bytes.length) this.#grow(this.length + more);
  }

  #grow(needed: number): void {
    // Members of 0.3.0 build a string, so all members must stop the script at that limit.
    if (needed > STRING_BYTES_MAX) throw new RangeError('Invalid string length');
    const grown = Buffer.allocUnsafeSlow(Math.min(2 * needed, STRING_BYTES_MAX));
    this.bytes.copy(grown, 0, 0, this.length);
    this.bytes = grown;
  }
}
