// A Map without latency spikes. It avoids two problems of V8's Map:
// - Growing rehashes every entry, which takes half a second per million. Here a full part is split
// by the next hash bit instead, as in slot-index.ts.
// - Deleted entries stay in their hash chain until the next rehash, so a key that is repeatedly
// deleted and added, such as a lock, becomes 100 times slower. Here such a key keeps its entry as a
// tombstone.

import { textHash } from './text-hash.js';

/** The size at which a part is split, which takes about a millisecond. */
const PART_ENTRIES_MAX = 2 ** 14;
const HEADROOM_FACTOR = 1.05;
/** Only deliberately colliding keys would need a deeper split. */
const DEPTH_MAX = 16;

const REMOVED_CACHE_SIZE = 64;
const CACHED_KEY_LENGTH_MAX = 512;

/** The keys whose hashes are in [from, to). */
export interface HashedPart {
  readonly keys: readonly string[];
  readonly from: number;
  readonly to: number;
}

interface Part<V> {
  readonly entries: Map<string, V | undefined>;
  /** Length of the hash prefix that all keys of this part share, in bits. */
  readonly depth: number;
}

export class EntryMap<V> {
  /** Indexed by hash prefix. Several prefixes can share a part. */
  #parts: Part<V>[];
  /** Length of the prefix that indexes `#parts`, in bits. */
  #prefixBits: number;
  /** A direct-mapped cache of recently deleted keys. */
  #recentlyDeleted: string[] = [];
  /** Whether each key in `#recentlyDeleted` has a tombstone. */
  #hasTombstone: boolean[] = [];
  /** Parts that are shared with a copy; see copy-on-write.ts. */
  #sharedParts: WeakSet<Part<V>> | null = null;

  /** Preallocates enough parts for `expected` entries. */
  constructor(expected = 0) {
    const depth = Math.ceil(
      Math.log2(Math.max(1, (expected * HEADROOM_FACTOR) / PART_ENTRIES_MAX)),
    );
    this.#prefixBits = Math.min(depth, DEPTH_MAX);
    this.#parts = Array.from({ length: 2 ** this.#prefixBits }, () => newPart(this.#prefixBits));
  }

  /** The number of entries, including tombstones. */
  get size(): number {
    return [...new Set(this.#parts)].reduce((sum, { entries }) => sum + entries.size, 0);
  }

  get(key: string): V | undefined {
    return this.#partOf(key).entries.get(key);
  }

  set(key: string, value: V): void {
    const part = this.#writablePart(key);
    part.entries.set(key, value);
    if (part.entries.size >= PART_ENTRIES_MAX && part.depth < DEPTH_MAX) this.#split(part);
  }

  delete(key: string): void {
    const { entries } = this.#writablePart(key);
    if (key.length > CACHED_KEY_LENGTH_MAX) {
      entries.delete(key);
      return;
    }
    const place = deletedCacheIndex(key);
    const other = this.#recentlyDeleted[place];
    if (other === key) {
      this.#hasTombstone[place] = true;
      entries.set(key, undefined);
      return;
    }
    if (this.#hasTombstone[place] && this.get(other!) === undefined) {
      this.#writablePart(other!).entries.delete(other!);
    }
    this.#recentlyDeleted[place] = key;
    this.#hasTombstone[place] = false;
    entries.delete(key);
  }

  /** Returns a copy-on-write copy. */
  copy(): EntryMap<V> {
    const copy = new EntryMap<V>();
    copy.#sharedParts = this.#sharedParts = new WeakSet(this.#parts);
    copy.#parts = this.#parts.slice();
    copy.#prefixBits = this.#prefixBits;
    copy.#recentlyDeleted = this.#recentlyDeleted.slice();
    copy.#hasTombstone = this.#hasTombstone.slice();
    return copy;
  }

  /** The part to which a hash (text-hash.ts) belongs. */
  partAt(hash: number): HashedPart {
    const { entries, depth } = this.#parts[this.#partIndexOf(hash)]!;
    const range = 2 ** (32 - depth);
    const from = hash - (hash % range);
    const keys: string[] = [];
    for (const [key, value] of entries) if (value !== undefined) keys.push(key);
    return { keys, from, to: from + range };
  }

  #partOf(key: string): Part<V> {
    return this.#parts[this.#prefixBits === 0 ? 0 : this.#partIndexOf(textHash(key))]!;
  }

  /** Returns the key's part, cloning it first if it is shared. */
  #writablePart(key: string): Part<V> {
    const part = this.#partOf(key);
    if (this.#sharedParts === null || !this.#sharedParts.has(part)) return part;
    const writablePart = { entries: new Map(part.entries), depth: part.depth };
    const first = this.#parts.indexOf(part);
    this.#parts.fill(writablePart, first, first + 2 ** (this.#prefixBits - part.depth));
    return writablePart;
  }

  /** Depth 0 is a special case, because JavaScript ignores a shift by 32 bits. */
  #partIndexOf(hash: number): number {
    return this.#prefixBits === 0 ? 0 : hash >>> (32 - this.#prefixBits);
  }

  #split(part: Part<V>): void {
    if (part.depth === this.#prefixBits) {
      this.#parts = this.#parts.flatMap((each) => [each, each]);
      this.#prefixBits++;
    }
    const depth = part.depth + 1;
    const halves = [newPart<V>(depth), newPart<V>(depth)];
    for (const [key, value] of part.entries) {
      halves[(textHash(key) >>> (32 - depth)) & 1]!.entries.set(key, value);
    }
    // The part covers a run of prefixes. The next bit is 0 in the first half of that run.
    const run = 2 ** (this.#prefixBits - depth);
    const first = this.#parts.indexOf(part);
    this.#parts.fill(halves[0]!, first, first + run);
    this.#parts.fill(halves[1]!, first + run, first + 2 * run);
  }
}

function newPart<V>(depth: number): Part<V> {
  return { entries: new Map(), depth };
}

function deletedCacheIndex(key: string): number {
  const last = key.length - 1;
  return last < 0
    ? 0
    : (31 * last + 7 * key.charCodeAt(last) + key.charCodeAt(last >> 1)) % REMOVED_CACHE_SIZE;
}
