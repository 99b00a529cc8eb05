// Like a Map, but no entry is slow to add or remove, however many there are.
// - V8 moves all entries of a Map when it grows, which takes half a second for a million. So a part
//   that is full is divided in two by the next bit of a hash, as in slot-index.ts.
// - V8 keeps the entries of removed keys, and searches through those of the same hash, until it
//   builds the table anew. For a key that is removed and added again and again, such as a lock,
//   that would cost a hundred times as much. So a key that was removed not long ago keeps its entry
//   when it is removed again, without a value.

import { textHash } from './text-hash.js';

/** Entries of a part, for which V8 has reserved room. Moving them takes about a millisecond. */
const PART_MAX = 2 ** 14;
/** Some parts get more keys than others. */
const SPARE = 1.05;
/** Only keys that were chosen to have similar hashes need more bits to be divided. */
const DEPTH_MAX = 16;

const PLACES = 64;
/** Longer keys are not remembered when they are removed. */
const LENGTH_MAX = 512;

/** The keys whose hashes are in [from, to). */
export interface HashedPart {
  readonly keys: readonly string[];
  readonly from: number;
  readonly to: number;
}

interface Part<V> {
  readonly entries: Map<string, V | undefined>;
  /** The number of first bits that the hashes here have in common. */
  readonly depth: number;
}

export class EntryMap<V> {
  /** A part for each combination of the first bits; several can have the same one. */
  #parts: Part<V>[];
  /** The number of these bits. */
  #depth: number;
  /** The last removed keys, each at a place that follows from its text. */
  #removed: string[] = [];
  /** Whether the key at a place keeps its entry. */
  #keeps: boolean[] = [];
  /** As in copy-on-write.ts. */
  #shared: WeakSet<Part<V>> | null = null;

  /** With parts for `expected` entries, which are then not divided later. */
  constructor(expected = 0) {
    const depth = Math.ceil(Math.log2(Math.max(1, (expected * SPARE) / PART_MAX)));
    this.#depth = Math.min(depth, DEPTH_MAX);
    this.#parts = Array.from({ length: 2 ** this.#depth }, () => newPart(this.#depth));
  }

  /** The number of entries, including those without a value. */
  get size(): number {
    return [...new Set(this.#parts)].reduce((sum, { entries }) => sum + entries.size, 0);
  }

  get(key: string): V | undefined {
    return this.#partOf(key).entries.get(key);
  }

  set(key: string, value: V): void {
    const part = this.#own(key);
    part.entries.set(key, value);
    if (part.entries.size >= PART_MAX && part.depth < DEPTH_MAX) this.#divide(part);
  }

  delete(key: string): void {
    const { entries } = this.#own(key);
    if (key.length > LENGTH_MAX) {
      entries.delete(key);
      return;
    }
    const place = placeOf(key);
    const other = this.#removed[place];
    if (other === key) {
      this.#keeps[place] = true;
      entries.set(key, undefined);
      return;
    }
    if (this.#keeps[place] && this.get(other!) === undefined) {
      this.#own(other!).entries.delete(other!);
    }
    this.#removed[place] = key;
    this.#keeps[place] = false;
    entries.delete(key);
  }

  /** It has the same parts until they change. */
  copy(): EntryMap<V> {
    const copy = new EntryMap<V>();
    copy.#shared = this.#shared = new WeakSet(this.#parts);
    copy.#parts = this.#parts.slice();
    copy.#depth = this.#depth;
    copy.#removed = this.#removed.slice();
    copy.#keeps = this.#keeps.slice();
    return copy;
  }

  /** The part to which a hash (text-hash.ts) belongs. */
  partAt(hash: number): HashedPart {
    const { entries, depth } = this.#parts[this.#placeOf(hash)]!;
    const range = 2 ** (32 - depth);
    const from = hash - (hash % range);
    const keys: string[] = [];
    for (const [key, value] of entries) if (value !== undefined) keys.push(key);
    return { keys, from, to: from + range };
  }

  #partOf(key: string): Part<V> {
    return this.#parts[this.#depth === 0 ? 0 : this.#placeOf(textHash(key))]!;
  }

  /** The part of a key, to be changed. */
  #own(key: string): Part<V> {
    const part = this.#partOf(key);
    if (this.#shared === null || !this.#shared.has(part)) return part;
    const own = { entries: new Map(part.entries), depth: part.depth };
    const first = this.#parts.indexOf(part);
    this.#parts.fill(own, first, first + 2 ** (this.#depth - part.depth));
    return own;
  }

  /** Shifting by 32 bits would do nothing. */
  #placeOf(hash: number): number {
    return this.#depth === 0 ? 0 : hash >>> (32 - this.#depth);
  }

  #divide(part: Part<V>): void {
    if (part.depth === this.#depth) {
      this.#parts = this.#parts.flatMap((each) => [each, each]);
      this.#depth++;
    }
    const depth = part.depth + 1;
    const halves = [newPart<V>(depth), newPart<V>(depth)];
    for (const [key, value] of part.entries) {
      halves[(textHash(key) >>> (32 - depth)) & 1]!.entries.set(key, value);
    }
    // The part has a run of combinations. Its first half has 0 as the next bit.
    const run = 2 ** (this.#depth - depth);
    const first = this.#parts.indexOf(part);
    this.#parts.fill(halves[0]!, first, first + run);
    this.#parts.fill(halves[1]!, first + run, first + 2 * run);
  }
}

function newPart<V>(depth: number): Part<V> {
  return { entries: new Map(), depth };
}

function placeOf(key: string): number {
  const last = key.length - 1;
  return last < 0 ? 0 : (31 * last + 7 * key.charCodeAt(last) + key.charCodeAt(last >> 1)) % PLACES;
}
