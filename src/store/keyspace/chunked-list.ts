// A sequence of strings in chunks of limited length. Operations at both ends take O(1) amortised
// time; those in the middle change one short array after a walk over the chunk lengths from the
// nearer end. The division into chunks does not affect any result.
// Invariants: no chunk is empty or longer than CHUNK_MAX; the chunk lengths add up to `length`.

import { assert } from '../../base/assert.js';
import { preallocateArray } from '../../base/long-array.js';
import { copyOnWrite } from './copy-on-write.js';
import { countReads } from './work.js';

export const CHUNK_MAX = 256;

/** Gets the distance of a match from where the search began. Returns true to stop the search. */
export type OnMatch = (distance: number) => boolean;

export class ChunkedList {
  /** Replaced on the first insert: a literal allocates 1 element, but a push allocates 17. */
  #chunks: string[][] = [];
  #length = 0;
  /** Chunk and offset of the position last passed to #locate. */
  #locatedChunk = 0;
  #locatedOffset = 0;
  #sharedChunks: WeakSet<string[]> | null = null;

  get length(): number {
    return this.#length;
  }

  /** The element at a position; undefined outside [0, length). */
  get(at: number): string | undefined {
    if (at < 0 || at >= this.#length) return undefined;
    this.#locate(at);
    return this.#chunks[this.#locatedChunk]![this.#locatedOffset];
  }

  /** Replaces the element at a position in [0, length) and returns the old one. */
  set(at: number, value: string): string {
    assert(at >= 0 && at < this.#length, 'list position in range');
    this.#locate(at);
    const chunk = this.#writableChunk(this.#locatedChunk);
    const old = chunk[this.#locatedOffset]!;
    chunk[this.#locatedOffset] = value;
    return old;
  }

  pushHead(value: string): void {
    const first = this.#chunks[0];
    if (first === undefined) this.#chunks = [[value]];
    else if (first.length >= CHUNK_MAX) this.#chunks.unshift([value]);
    else this.#writableChunk(0).unshift(value);
    this.#length++;
  }

  pushTail(value: string): void {
    const last = this.#chunks[this.#chunks.length - 1];
    if (last === undefined) this.#chunks = [[value]];
    else if (last.length >= CHUNK_MAX) this.#chunks.push([value]);
    else this.#writableChunk(this.#chunks.length - 1).push(value);
    this.#length++;
  }

  popHead(): string | undefined {
    if (this.#length === 0) return undefined;
    const first = this.#writableChunk(0);
    const value = first.shift();
    if (first.length === 0) this.#chunks.shift();
    this.#length--;
    return value;
  }

  popTail(): string | undefined {
    if (this.#length === 0) return undefined;
    const last = this.#writableChunk(this.#chunks.length - 1);
    const value = last.pop();
    if (last.length === 0) this.#chunks.pop();
    this.#length--;
    return value;
  }

  /** Inserts a value before the element at `at`, or at the end when `at` is the length. */
  insertAt(at: number, value: string): void {
    assert(at >= 0 && at <= this.#length, 'list position in range');
    if (at === this.#length) this.pushTail(value);
    else if (at === 0) this.pushHead(value);
    else this.#insertInside(at, value);
  }

  #insertInside(at: number, value: string): void {
    this.#locate(at);
    const chunk = this.#writableChunk(this.#locatedChunk);
    chunk.splice(this.#locatedOffset, 0, value);
    if (chunk.length > CHUNK_MAX) {
      this.#chunks.splice(this.#locatedChunk + 1, 0, chunk.splice(CHUNK_MAX >> 1));
    }
    this.#length++;
  }

  /** Removes and returns the element at a position in [0, length). */
  removeAt(at: number): string {
    assert(at >= 0 && at < this.#length, 'list position in range');
    if (at === 0) return this.popHead()!;
    if (at === this.#length - 1) return this.popTail()!;
    this.#locate(at);
    const chunk = this.#writableChunk(this.#locatedChunk);
    const [removed] = chunk.splice(this.#locatedOffset, 1);
    if (chunk.length < CHUNK_MAX >> 2) this.#mergeWithNeighbour(this.#locatedChunk);
    this.#length--;
    return removed!;
  }

  /** Removes up to `limit` occurrences of `value`. Returns the number removed. */
  removeEqual(value: string, limit: number, fromTail: boolean): number {
    const chunks = this.#chunks;
    let removed = 0;
    let read = 0;
    for (let i = 0; i < chunks.length && removed < limit; i++) {
      const number = fromTail ? chunks.length - 1 - i : i;
      if (!chunks[number]!.includes(value)) {
        read += chunks[number]!.length;
        continue;
      }
      const chunk = this.#writableChunk(number);
      const { length } = chunk;
      const reach = removeFromChunk(chunk, value, limit - removed, fromTail);
      removed += length - chunk.length;
      read += removed === limit ? reach : length;
    }
    countReads(read, value);
    if (removed === 0) return 0;
    let kept = 0;
    for (const chunk of chunks) if (chunk.length > 0) chunks[kept++] = chunk;
    chunks.length = kept;
    this.#length -= removed;
    return removed;
  }

  /** Removes all elements outside [start, end), which must be within [0, length]. */
  keep(start: number, end: number): void {
    if (start >= end) {
      this.#chunks = [];
      this.#length = 0;
      return;
    }
    this.#locate(end - 1);
    const last = this.#locatedChunk;
    this.#writableChunk(last).length = this.#locatedOffset + 1;
    this.#chunks.length = last + 1;
    this.#length = end;
    this.#locate(start);
    this.#writableChunk(this.#locatedChunk).splice(0, this.#locatedOffset);
    this.#chunks.splice(0, this.#locatedChunk);
    this.#length = end - start;
  }

  /** The elements in [start, end), which must be within [0, length]. */
  slice(start: number, end: number): string[] {
    if (start >= end) return [];
    const length = end - start;
    const result = preallocateArray<string>(length);
    this.#locate(start);
    let offset = this.#locatedOffset;
    for (let i = this.#locatedChunk, at = 0; at < length; i++) {
      const chunk = this.#chunks[i]!;
      const stop = Math.min(chunk.length, offset + length - at);
      for (; offset < stop; offset++) result[at++] = chunk[offset]!;
      offset = 0;
    }
    return result;
  }

  /** See `ListValue.search`. */
  search(value: string, fromTail: boolean, limit: number, onMatch: OnMatch): number {
    const chunks = this.#chunks;
    let read = 0;
    for (let i = 0; i < chunks.length && read < limit; i++) {
      const chunk = chunks[fromTail ? chunks.length - 1 - i : i]!;
      const count = Math.min(chunk.length, limit - read);
      // `includes` rules out a chunk much faster than the loop.
      if (count < chunk.length || chunk.includes(value)) {
        for (let j = 0; j < count; j++) {
          const isMatch = chunk[fromTail ? chunk.length - 1 - j : j] === value;
          if (isMatch && onMatch(read + j)) return read + j + 1;
        }
      }
      read += count;
    }
    return read;
  }

  *forward(): IterableIterator<string> {
    for (const chunk of this.#chunks) for (const value of chunk) yield value;
  }

  copy(): ChunkedList {
    const copy = new ChunkedList();
    copy.#sharedChunks = this.#sharedChunks = new WeakSet(this.#chunks);
    copy.#chunks = this.#chunks.slice();
    copy.#length = this.#length;
    return copy;
  }

  #writableChunk(number: number): string[] {
    return copyOnWrite(this.#chunks, number, this.#sharedChunks, (chunk) => chunk.slice());
  }

  /** Sets #locatedChunk and #locatedOffset for a position, searching from the nearer end. */
  #locate(at: number): void {
    countReads(Math.min(at, this.#length - at) >> 10);
    if (at < this.#length >> 1) {
      let chunk = 0;
      let offset = at;
      while (offset >= this.#chunks[chunk]!.length) offset -= this.#chunks[chunk++]!.length;
      this.#locatedChunk = chunk;
      this.#locatedOffset = offset;
      return;
    }
    let chunk = this.#chunks.length - 1;
    let start = this.#length - this.#chunks[chunk]!.length;
    while (start > at) start -= this.#chunks[--chunk]!.length;
    this.#locatedChunk = chunk;
    this.#locatedOffset = at - start;
  }

  /** Removes an empty chunk, or joins a short chunk with the next one if both are small. */
  #mergeWithNeighbour(at: number): void {
    const chunk = this.#writableChunk(at);
    if (chunk.length === 0) {
      this.#chunks.splice(at, 1);
      return;
    }
    const next = this.#chunks[at + 1];
    if (next === undefined || chunk.length + next.length > CHUNK_MAX >> 1) return;
    for (const value of next) chunk.push(value);
    this.#chunks.splice(at + 1, 1);
  }
}

/** Removes up to `limit` elements equal to `value`. Returns how many elements it scanned. */
function removeFromChunk(chunk: string[], value: string, limit: number, fromTail: boolean): number {
  let skipped = 0;
  if (fromTail) {
    for (const item of chunk) if (item === value) skipped++;
    skipped = Math.max(0, skipped - limit);
  }
  let seen = 0;
  let kept = 0;
  let reach = 0;
  for (let i = 0; i < chunk.length; i++) {
    const item = chunk[i]!;
    const matches = item === value && seen++ >= skipped && seen - skipped <= limit;
    if (!matches) chunk[kept++] = item;
    else if (!fromTail) reach = i + 1;
    else if (reach === 0) reach = chunk.length - i;
  }
  chunk.length = kept;
  return reach;
}
