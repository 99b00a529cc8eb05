// Maps key hashes to slots with extendible hashing. The hash prefix selects a segment, which is an
// open-addressing table of a few thousand buckets. A full segment is split in two, so an insertion
// never rehashes more than one segment. Key tables and large collections both use it; for a
// collection, a slot is a position or a block.

import { copyOnWrite } from './copy-on-write.js';

/** The bucket count at which a segment is split instead of enlarged. */
const BUCKETS_MAX = 4096;
const BUCKETS_MIN = 16;
/** Keys per preallocated segment, leaving headroom for an uneven distribution. */
const KEYS_PER_SEGMENT = 3200;
/** Only colliding hashes would need a deeper split, and the keyed hash prevents forging them. */
const DEPTH_MAX = 22;

/** The two halves of a split are merged again at this many keys. */
const MERGED_KEYS_MAX = 1024;
/** Preallocating for more elements of one collection would stall the node. */
const RESERVED_ELEMENTS_MAX = 2 ** 20;

/** Holds the entries of a segment while it is split. */
const splitBuckets = new Int32Array(2 * BUCKETS_MAX);

export interface KeyHolder {
  /** Whether a slot holds the current lookup key. */
  holds(slot: number): boolean;
}

class Segment {
  /** Two words per bucket: the hash, and the slot plus one (0 if the bucket is empty). */
  buckets: Int32Array;
  count = 0;
  sharers = 0;
  /** Length of the hash prefix that all keys of this segment share, in bits. */
  depth: number;

  constructor(buckets: number, depth: number) {
    this.buckets = new Int32Array(2 * buckets);
    this.depth = depth;
  }

  get mask(): number {
    return (this.buckets.length >> 1) - 1;
  }

  add(hash: number, entry: number): void {
    const { buckets, mask } = this;
    let at = hash & mask;
    while (buckets[2 * at + 1] !== 0) at = (at + 1) & mask;
    buckets[2 * at] = hash;
    buckets[2 * at + 1] = entry;
    this.count++;
  }

  /** The entry must exist. */
  bucketOf(hash: number, entry: number): number {
    const { buckets, mask } = this;
    let at = hash & mask;
    while (buckets[2 * at + 1] !== entry || buckets[2 * at] !== hash) at = (at + 1) & mask;
    return at;
  }

  /** Deletes by shifting later entries back, so that no probe sequence has a gap. */
  remove(bucket: number): void {
    const { buckets, mask } = this;
    let free = bucket;
    for (let at = (free + 1) & mask; buckets[2 * at + 1] !== 0; at = (at + 1) & mask) {
      const home = buckets[2 * at]! & mask;
      if (((at - home) & mask) < ((at - free) & mask)) continue;
      buckets[2 * free] = buckets[2 * at]!;
      buckets[2 * free + 1] = buckets[2 * at + 1]!;
      free = at;
    }
    buckets[2 * free + 1] = 0;
    this.count--;
  }

  resize(buckets: number): void {
    const old = this.buckets;
    this.buckets = new Int32Array(2 * buckets);
    this.count = 0;
    this.addAll(old);
  }

  addAll(buckets: Int32Array): void {
    for (let at = 0; at < buckets.length; at += 2) {
      if (buckets[at + 1] !== 0) this.add(buckets[at]!, buckets[at + 1]!);
    }
  }

  clone(): Segment {
    const copy = new Segment(this.mask + 1, this.depth);
    copy.buckets.set(this.buckets);
    copy.count = this.count;
    return copy;
  }
}

/** The size of a segment that holds this many keys without growing. */
function bucketsFor(keys: number): number {
  return Math.max(BUCKETS_MIN, 1 << (32 - Math.clz32(keys + (keys >> 2))));
}

export class SlotIndex {
  /** Indexed by hash prefix. Several prefixes can share a segment. */
  #segments: Segment[];
  /** The shift that extracts a hash's prefix, which has at least one bit. */
  #prefixShift = 31;

  constructor(buckets = BUCKETS_MIN) {
    const first = new Segment(buckets, 0);
    this.#segments = [first, first];
  }

  /** An empty index for a collection that will soon have this many elements. */
  static forElements(count: number): SlotIndex {
    const index = new SlotIndex(count > KEYS_PER_SEGMENT ? BUCKETS_MIN : bucketsFor(count));
    index.reserve(Math.min(count, RESERVED_ELEMENTS_MAX));
    return index;
  }

  /** Preallocates an empty index for this many keys, to avoid rehashing. */
  reserve(keys: number): void {
    const depth = Math.min(DEPTH_MAX, Math.ceil(Math.log2(keys / KEYS_PER_SEGMENT)));
    if (depth < 1) return;
    this.#segments = Array.from({ length: 2 ** depth }, () => new Segment(BUCKETS_MAX, depth));
    this.#prefixShift = 32 - depth;
  }

  /** The slot with this hash that holds the key, or -1. */
  find(hash: number, keys: KeyHolder): number {
    const { buckets } = this.#segments[hash >>> this.#prefixShift]!;
    const mask = (buckets.length >> 1) - 1;
    for (let at = hash & mask; ; at = (at + 1) & mask) {
      const entry = buckets[2 * at + 1]!;
      if (entry === 0) return -1;
      if (buckets[2 * at] === hash && keys.holds(entry - 1)) return entry - 1;
    }
  }

  /** Like `find`, without comparing keys. */
  guess(hash: number): number {
    const { buckets, mask } = this.#segments[hash >>> this.#prefixShift]!;
    let at = hash & mask;
    while (buckets[2 * at + 1] !== 0 && buckets[2 * at] !== hash) at = (at + 1) & mask;
    return buckets[2 * at + 1]! - 1;
  }

  /** Reads the first bucket of a hash without branching on it, which loads it into the cache. */
  touch(hash: number): number {
    const { buckets } = this.#segments[hash >>> this.#prefixShift]!;
    return buckets[(2 * hash) & (buckets.length - 1)]!;
  }

  add(hash: number, slot: number): void {
    let segment = this.#writableSegment(hash);
    while (5 * (segment.count + 1) > 4 * (segment.mask + 1)) {
      this.#growOrSplit(segment, hash);
      segment = this.#segments[hash >>> this.#prefixShift]!;
    }
    segment.add(hash, slot + 1);
  }

  /** The entry must exist. */
  remove(hash: number, slot: number): void {
    const segment = this.#writableSegment(hash);
    segment.remove(segment.bucketOf(hash, slot + 1));
    const size = segment.mask + 1;
    if (size > BUCKETS_MIN && 4 * segment.count < size) segment.resize(size / 2);
    if (segment.count <= MERGED_KEYS_MAX) this.#mergeIfSparse(segment, hash);
  }

  /** Changes the slot of an existing entry. */
  move(hash: number, from: number, to: number): void {
    const segment = this.#writableSegment(hash);
    segment.buckets[2 * segment.bucketOf(hash, from + 1) + 1] = to + 1;
  }

  /** Visits the entries whose unsigned hashes are in [first, last], in no defined order. */
  visitRange(first: number, last: number, visit: (hash: number, slot: number) => void): void {
    const shift = this.#prefixShift;
    // With this bias, the unsigned comparison takes only int32 arithmetic.
    const bias = (2 ** 31 - first) | 0;
    const limit = (last + bias) | 0;
    for (const { buckets } of new Set(
      this.#segments.slice(first >>> shift, (last >>> shift) + 1),
    )) {
      for (let at = 0; at < buckets.length; at += 2) {
        const isInRange = ((buckets[at]! + bias) | 0) <= limit;
        if (isInRange && buckets[at + 1] !== 0) visit(buckets[at]!, buckets[at + 1]! - 1);
      }
    }
  }

  /** Returns a copy-on-write copy. */
  copy(): SlotIndex {
    const copy = new SlotIndex();
    for (const segment of new Set(this.#segments)) segment.sharers++;
    copy.#segments = this.#segments.slice();
    copy.#prefixShift = this.#prefixShift;
    return copy;
  }

  /** Iterates over the used slots in no defined order. Removed slots take no time. */
  *slots(): IterableIterator<number> {
    let previous: Segment | null = null;
    for (const segment of this.#segments) {
      if (segment === previous) continue;
      previous = segment;
      const { buckets } = segment;
      for (let at = 1; at < buckets.length; at += 2) if (buckets[at] !== 0) yield buckets[at]! - 1;
    }
  }

  /** `newSlots` is indexed by old slot. */
  renumber(newSlots: Int32Array): void {
    for (const { buckets } of new Set(this.#segments)) {
      for (let at = 1; at < buckets.length; at += 2) {
        if (buckets[at] !== 0) buckets[at] = newSlots[buckets[at]! - 1]! + 1;
      }
    }
  }

  #growOrSplit(segment: Segment, hash: number): void {
    const buckets = segment.mask + 1;
    if (buckets < BUCKETS_MAX || segment.depth >= DEPTH_MAX) segment.resize(2 * buckets);
    else this.#split(segment, hash);
  }

  #split(segment: Segment, hash: number): void {
    if (segment.depth === 32 - this.#prefixShift) {
      this.#segments = this.#segments.flatMap((each) => [each, each]);
      this.#prefixShift--;
    }
    const bit = 1 << (32 - ++segment.depth);
    const upper = new Segment(BUCKETS_MAX, segment.depth);
    splitBuckets.set(segment.buckets);
    segment.buckets.fill(0);
    segment.count = 0;
    for (let at = 0; at < splitBuckets.length; at += 2) {
      if (splitBuckets[at + 1] === 0) continue;
      const half = (splitBuckets[at]! & bit) === 0 ? segment : upper;
      half.add(splitBuckets[at]!, splitBuckets[at + 1]!);
    }
    this.#install(upper, hash | bit);
  }

  #mergeIfSparse(segment: Segment, hash: number): void {
    const { depth } = segment;
    if (depth === 0) return;
    const other = this.#segments[(hash ^ (1 << (32 - depth))) >>> this.#prefixShift]!;
    const count = segment.count + other.count;
    if (other.depth !== depth || count > MERGED_KEYS_MAX) return;
    const merged = new Segment(bucketsFor(count), depth - 1);
    merged.addAll(segment.buckets);
    merged.addAll(other.buckets);
    this.#install(merged, hash);
    const bits = 32 - this.#prefixShift;
    if (bits > 1 && depth === bits && this.#segments.every((each) => each.depth < bits)) {
      this.#segments = this.#segments.filter((_, prefix) => prefix % 2 === 0);
      this.#prefixShift++;
    }
    this.#mergeIfSparse(merged, hash);
  }

  #writableSegment(hash: number): Segment {
    const prefix = hash >>> this.#prefixShift;
    const shared = this.#segments[prefix];
    const segment = copyOnWrite(this.#segments, prefix);
    if (segment !== shared) this.#install(segment, hash);
    return segment;
  }

  /** Assigns a segment to the run of prefixes that it covers, which includes that of `hash`. */
  #install(segment: Segment, hash: number): void {
    const run = 2 ** (32 - this.#prefixShift - segment.depth);
    const prefix = hash >>> this.#prefixShift;
    const first = prefix - (prefix % run);
    this.#segments.fill(segment, first, first + run);
  }
}
