// Scratch space for the key being looked up, as bytes, 32-bit words and a hash. Words compare and
// hash faster than characters. The hash is keyed HalfSipHash-1-2, which prevents hash flooding.

import { putLatin1 } from '../../base/text/latin1.js';
import type { RowCell } from './cell.js';

const INITIAL_BYTES = 4096;
const SHRINK_ABOVE_BYTES = 65_536;

/** The SipHash key of this process. */
let secretA = 0x2545f491;
let secretB = 0x3c6ef372;

/** Must be called before any key is stored. No replicated state depends on the secret. */
export function setHashSecret(a: number, b: number): void {
  secretA = a | 0;
  secretB = b | 0;
}

export class LookupKey {
  length = 0;
  hash = 0;
  /** The key, followed by zeros up to the end of its last word. */
  bytes = Buffer.from(new ArrayBuffer(INITIAL_BYTES));
  #words = new Int32Array(this.bytes.buffer);
  /** The current key, if `setText` set it. */
  #text: string | null = null;

  setText(text: string): void {
    // A key that is not found is often inserted next.
    if (text === this.#text) return;
    this.#resetBuffer(text.length);
    this.#text = text;
    putLatin1(this.bytes, 0, text);
    this.hash = this.#computeHash();
  }

  setBytes(bytes: Uint8Array, start: number, end: number): void {
    this.#resetBuffer(end - start);
    const own = this.bytes;
    for (let i = start; i < end; i++) own[i - start] = bytes[i]!;
    this.hash = this.#computeHash();
  }

  /** Whether the bytes at word offset `at` start with this key. */
  matches(words: Int32Array, at: number): boolean {
    const own = this.#words;
    const whole = this.length >> 2;
    for (let i = 0; i < whole; i++) if (own[i] !== words[at + i]) return false;
    const rest = this.length & 3;
    return rest === 0 || ((own[whole]! ^ words[at + whole]!) & ((1 << (8 * rest)) - 1)) === 0;
  }

  /** Writes the key at word offset `at`, padded with zeros to a whole word. */
  writeTo(words: Int32Array, at: number): void {
    const own = this.#words;
    for (let i = 0; 4 * i < this.length; i++) words[at + i] = own[i]!;
  }

  #resetBuffer(length: number): void {
    const room = this.bytes.length;
    if (length + 4 > room || room > SHRINK_ABOVE_BYTES) {
      this.bytes = Buffer.from(new ArrayBuffer((Math.max(INITIAL_BYTES, 2 * length) + 7) & ~3));
      this.#words = new Int32Array(this.bytes.buffer);
    }
    this.#words[length >> 2] = 0;
    this.length = length;
    this.#text = null;
  }

  #computeHash(): number {
    const words = this.#words;
    const last = this.length >> 2;
    let a = secretA;
    let b = secretB;
    let c = secretA ^ 0x6c796765;
    let d = secretB ^ 0x74656462;
    // One round per word, where the last word includes the length, then two finalization rounds.
    for (let i = 0; i <= last + 2; i++) {
      let word = 0;
      if (i < last) word = words[i]!;
      else if (i === last) word = words[i]! | (this.length << 24);
      else if (i === last + 1) c ^= 0xff;
      d ^= word;
      a = (a + b) | 0;
      b = ((b << 5) | (b >>> 27)) ^ a;
      a = (a << 16) | (a >>> 16);
      c = (c + d) | 0;
      d = ((d << 8) | (d >>> 24)) ^ c;
      a = (a + d) | 0;
      d = ((d << 7) | (d >>> 25)) ^ a;
      c = (c + b) | 0;
      b = ((b << 13) | (b >>> 19)) ^ c;
      c = (c << 16) | (c >>> 16);
      a ^= word;
    }
    return b ^ d;
  }
}

const elementKey = new LookupKey();

/** The keyed hash of an element of a collection. */
export function hashOfCell(cell: RowCell): number {
  if (typeof cell === 'string') elementKey.setText(cell);
  else elementKey.setBytes(cell.bytes, cell.start, cell.end);
  return elementKey.hash;
}
