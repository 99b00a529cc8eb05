// A growable array of strings. It is stored in chunks, so growing never copies millions of them,
// and copies can share the chunks (copy-on-write.ts).

import { preallocateArray } from '../../base/long-array.js';
import { copyOnWrite } from './copy-on-write.js';

const CHUNK_BITS = 10;
const CHUNK_LENGTH = 2 ** CHUNK_BITS;

export class TextColumn {
  readonly #chunks: string[][];
  #length: number;
  #sharedChunks: WeakSet<string[]> | null = null;

  constructor(chunks: string[][] = [], length = 0) {
    this.#chunks = chunks;
    this.#length = length;
  }

  get length(): number {
    return this.#length;
  }

  /** The text at a position in [0, length). */
  get(at: number): string {
    return this.#chunks[at >>> CHUNK_BITS]![at & (CHUNK_LENGTH - 1)]!;
  }

  set(at: number, text: string): void {
    this.#writableChunk(at >>> CHUNK_BITS)[at & (CHUNK_LENGTH - 1)] = text;
  }

  push(text: string): void {
    const number = this.#length++ >>> CHUNK_BITS;
    if (number === this.#chunks.length) this.#chunks.push([text]);
    else this.#writableChunk(number).push(text);
  }

  /** The column must not be empty. */
  pop(): string {
    const number = --this.#length >>> CHUNK_BITS;
    const text = this.#writableChunk(number).pop()!;
    if (this.#chunks[number]!.length === 0) this.#chunks.pop();
    return text;
  }

  toArray(): string[] {
    const [first = []] = this.#chunks;
    if (this.#chunks.length <= 1) return first.slice();
    const texts = preallocateArray<string>(this.#length);
    let at = 0;
    for (const chunk of this.#chunks) for (const text of chunk) texts[at++] = text;
    return texts;
  }

  /** The column must not change during the iteration. */
  *[Symbol.iterator](): IterableIterator<string> {
    for (const chunk of this.#chunks) yield* chunk;
  }

  copy(): TextColumn {
    const copy = new TextColumn(this.#chunks.slice(), this.#length);
    copy.#sharedChunks = this.#sharedChunks = new WeakSet(this.#chunks);
    return copy;
  }

  #writableChunk(number: number): string[] {
    return copyOnWrite(this.#chunks, number, this.#sharedChunks, (chunk) => chunk.slice());
  }
}
