// Remembers the JavaScript form of short Lua strings. Scripts pass the same command names and keys
// again and again, and V8 compares and hashes a string that it has seen before much faster.
// A hit requires equal bytes, so the cache cannot change a result.

import { latin1 } from '../../base/text/latin1.js';

const CACHE_SIZE = 256;
const ENTRY_WORDS = 16;

interface MemoryViews {
  readonly bytes: Buffer;
  readonly words: Int32Array;
}

export class TextCache {
  readonly #texts: string[] = Array.from({ length: CACHE_SIZE }, () => '');
  /** For each text: one word with its length and its last 0 to 3 bytes, then its whole words. */
  readonly #words = new Int32Array(CACHE_SIZE * ENTRY_WORDS);

  /** `start` is a multiple of four. `hash` selects the entry. */
  textAt({ bytes, words }: MemoryViews, start: number, length: number, hash: number): string {
    const whole = length >> 2;
    if (whole >= ENTRY_WORDS) return bytes.latin1Slice(start, start + length);
    const cached = this.#words;
    const entry = hash & (CACHE_SIZE - 1);
    const from = start >> 2;
    const to = entry * ENTRY_WORDS;
    const tail = (words[from + whole]! & ((1 << (8 * (length & 3))) - 1)) | (length << 24);
    let same = 0;
    while (same < whole && cached[to + 1 + same] === words[from + same]) same++;
    if (same === whole && cached[to] === tail) return this.#texts[entry]!;
    for (let i = same; i < whole; i++) cached[to + 1 + i] = words[from + i]!;
    cached[to] = tail;
    const text = latin1(bytes, start, start + length);
    this.#texts[entry] = text;
    return text;
  }
}
