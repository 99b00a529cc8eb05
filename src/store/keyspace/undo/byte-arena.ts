// Off-heap memory for copies of old bytes, which are all freed together. The first page is reused,
// so a short script allocates nothing.

import { type ByteSpan, copyBytes } from '../../../base/text/latin1.js';

const PAGE_BYTES = 64 * 1024;

export class ArenaPage {
  readonly bytes: Buffer;
  readonly words: Int32Array;
  readonly doubles: Float64Array;
  /** The number of bytes in use. */
  end = 0;

  constructor(length: number) {
    const memory = new ArrayBuffer(length);
    this.bytes = Buffer.from(memory);
    this.words = new Int32Array(memory);
    this.doubles = new Float64Array(memory);
  }
}

/** Rounds a length up, so that whatever follows is aligned for a double. */
export function aligned(length: number): number {
  return (length + 7) & ~7;
}

export class ByteArena {
  /** The page of the latest reservation. */
  page = new ArenaPage(0);
  /** In the order of their use. */
  readonly pages: ArenaPage[] = [];

  /** Returns the offset of `length` unused bytes in `page`. */
  reserve(length: number): number {
    const size = aligned(length);
    if (this.page.end + size > this.page.bytes.length) {
      this.page = new ArenaPage(Math.max(size, PAGE_BYTES));
      this.pages.push(this.page);
    }
    this.page.end += size;
    return this.page.end - size;
  }

  /** The copy is valid until `clear`. */
  copy(source: { readonly length: number; copyTo(target: Buffer, at: number): void }): ByteSpan {
    const start = this.reserve(source.length);
    source.copyTo(this.page.bytes, start);
    return { bytes: this.page.bytes, start, end: start + source.length };
  }

  /** The copy is valid until `clear`. */
  copyRange(source: Buffer, from: number, to: number): ByteSpan {
    const start = this.reserve(to - from);
    copyBytes(source, from, to, this.page.bytes, start);
    return { bytes: this.page.bytes, start, end: start + to - from };
  }

  clear(): void {
    if (this.pages.length > 1 || this.page.bytes.length > PAGE_BYTES) {
      this.pages.length = 0;
      this.page = new ArenaPage(0);
    }
    this.page.end = 0;
  }
}
