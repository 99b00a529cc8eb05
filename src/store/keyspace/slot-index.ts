// Maps key hashes to slots with extendible hashing. The hash prefix selects a segment, which is an
// open-addressing table of a few thousand buckets. A full segment is split in two, so an insertion
// never rehashes more than one segment.

/** The bucket count at which a segment is split instead of enlarged. */
const BUCKETS_MAX = 4096;
const BUCKETS_MIN = 16;
/** Keys per preallocated segment, leaving headroom for an uneven distribution. */
const KEYS_PER_SEGMENT = 3200;
/** Only colliding hashes would need a deeper split, and the keyed hash prevents forging them. */
const DEPTH_MAX = 22;

export interface KeyHolder {
  /** Whether a slot holds the current lookup key. */
  holds(slot: number): boolean;
}

class Segment {
  /** Two words per bucket: the hash, and the slot plus one (0 if the bucket is empty). */
  buckets: Int32Array;
  count = 0;
  /** Length of the hash prefix that all keys of this segment share, in bits. */
  readonly depth: number;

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
    for (let at = 0; at < old.length; at += 2) {
      if (old[at + 1] !== 0) this.add(old[at]!, old[at + 1]!);
    }
  }
}

export class SlotIndex {
  /** Indexed by hash prefix. Several prefixes can share a segment. */
  #segments: Segment[];
  /** The shift that extracts a hash's prefix, which has at least one bit. */
  #prefixShift = 31;

  constructor() {
    const first = new Segment(BUCKETS_MIN, 0);
    this.#segments = [first, first];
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

  add(hash: number, slot: number): void {
    let segment = this.#segments[hash >>> this.#prefixShift]!;
    while (5 * (segment.count + 1) > 4 * (segment.mask + 1)) {
      this.#growOrSplit(segment, hash);
      segment = this.#segments[hash >>> this.#prefixShift]!;
    }
    segment.add(hash, slot + 1);
  }

  /** The entry must exist. */
  remove(hash: number, slot: number): void {
    const segment = this.#segments[hash >>> this.#prefixShift]!;
    const { buckets, mask } = segment;
    let at = hash & mask;
    while (buckets[2 * at + 1] !== slot + 1) at = (at + 1) & mask;
    segment.remove(at);
    const size = mask + 1;
    if (size > BUCKETS_MIN && 8 * segment.count < size) segment.resize(size / 2);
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
    const depth = segment.depth + 1;
    const halves = [new Segment(BUCKETS_MAX, depth), new Segment(BUCKETS_MAX, depth)] as const;
    const { buckets } = segment;
    for (let at = 0; at < buckets.length; at += 2) {
      if (buckets[at + 1] === 0) continue;
      halves[(buckets[at]! >>> (32 - depth)) & 1]!.add(buckets[at]!, buckets[at + 1]!);
    }
    // The segment covers a run of prefixes. The next bit is 0 in the first half of that run.
    const run = 2 ** (32 - this.#prefixShift - depth);
    const prefix = hash >>> this.#prefixShift;
    const first = prefix - (prefix % (2 * run));
    this.#segments.fill(halves[0], first, first + run);
    this.#segments.fill(halves[1], first + run, first + 2 * run);
  }
}
