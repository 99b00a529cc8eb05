// Finds the slot of a key by its hash. The first bits of a hash choose a segment, an open hash
// table of at most a few thousand places; a full one is divided in two (extendible hashing). So an
// insertion never moves more than one segment, however many keys there are.

/** The places of a segment before it is divided. */
const PLACES_MAX = 4096;
const PLACES_MIN = 16;
/** Keys in a segment that is made for them. Not all get the same number. */
const KEYS_RESERVED = 3200;
/** Only keys with equal hashes, which nobody can choose, need more bits to be divided. */
const DEPTH_MAX = 22;

/** Knows the keys. */
export interface KeyHolder {
  /** Whether a slot has the key that is being looked for. */
  holds(slot: number): boolean;
}

class Segment {
  /** For each place a hash, and a slot plus one; 0 if the place is free. */
  places: Int32Array;
  count = 0;
  /** The number of first bits that the hashes here have in common. */
  readonly depth: number;

  constructor(places: number, depth: number) {
    this.places = new Int32Array(2 * places);
    this.depth = depth;
  }

  get mask(): number {
    return (this.places.length >> 1) - 1;
  }

  add(hash: number, entry: number): void {
    const { places, mask } = this;
    let at = hash & mask;
    while (places[2 * at + 1] !== 0) at = (at + 1) & mask;
    places[2 * at] = hash;
    places[2 * at + 1] = entry;
    this.count++;
  }

  /** Moves the entries behind the free place back, so that none is behind a gap. */
  remove(place: number): void {
    const { places, mask } = this;
    let free = place;
    for (let at = (free + 1) & mask; places[2 * at + 1] !== 0; at = (at + 1) & mask) {
      const home = places[2 * at]! & mask;
      if (((at - home) & mask) < ((at - free) & mask)) continue;
      places[2 * free] = places[2 * at]!;
      places[2 * free + 1] = places[2 * at + 1]!;
      free = at;
    }
    places[2 * free + 1] = 0;
    this.count--;
  }

  resize(places: number): void {
    const old = this.places;
    this.places = new Int32Array(2 * places);
    this.count = 0;
    for (let at = 0; at < old.length; at += 2) {
      if (old[at + 1] !== 0) this.add(old[at]!, old[at + 1]!);
    }
  }
}

export class SlotIndex {
  /** A segment for each combination of the first bits; several can have the same one. */
  #segments: Segment[];
  /** 32 minus the number of these bits, of which there is at least one. */
  #shift = 31;

  constructor() {
    const first = new Segment(PLACES_MIN, 0);
    this.#segments = [first, first];
  }

  /** Makes room for so many keys in an empty index, which then need not be moved. */
  reserve(keys: number): void {
    const depth = Math.min(DEPTH_MAX, Math.ceil(Math.log2(keys / KEYS_RESERVED)));
    if (depth < 1) return;
    this.#segments = Array.from({ length: 2 ** depth }, () => new Segment(PLACES_MAX, depth));
    this.#shift = 32 - depth;
  }

  /** The slot with this hash that holds the key, or -1. */
  find(hash: number, keys: KeyHolder): number {
    const { places } = this.#segments[hash >>> this.#shift]!;
    const mask = (places.length >> 1) - 1;
    for (let at = hash & mask; ; at = (at + 1) & mask) {
      const entry = places[2 * at + 1]!;
      if (entry === 0) return -1;
      if (places[2 * at] === hash && keys.holds(entry - 1)) return entry - 1;
    }
  }

  add(hash: number, slot: number): void {
    let segment = this.#segments[hash >>> this.#shift]!;
    while (5 * (segment.count + 1) > 4 * (segment.mask + 1)) {
      this.#extend(segment, hash);
      segment = this.#segments[hash >>> this.#shift]!;
    }
    segment.add(hash, slot + 1);
  }

  /** Removes an entry that is there. */
  remove(hash: number, slot: number): void {
    const segment = this.#segments[hash >>> this.#shift]!;
    const { places, mask } = segment;
    let at = hash & mask;
    while (places[2 * at + 1] !== slot + 1) at = (at + 1) & mask;
    segment.remove(at);
    const size = mask + 1;
    if (size > PLACES_MIN && 8 * segment.count < size) segment.resize(size / 2);
  }

  /** All slots, in no defined order. It takes time for each slot, not for removed ones. */
  *slots(): IterableIterator<number> {
    let previous: Segment | null = null;
    for (const segment of this.#segments) {
      if (segment === previous) continue;
      previous = segment;
      const { places } = segment;
      for (let at = 1; at < places.length; at += 2) if (places[at] !== 0) yield places[at]! - 1;
    }
  }

  /** `newSlots` is indexed by old slot. */
  renumber(newSlots: Int32Array): void {
    for (const { places } of new Set(this.#segments)) {
      for (let at = 1; at < places.length; at += 2) {
        if (places[at] !== 0) places[at] = newSlots[places[at]! - 1]! + 1;
      }
    }
  }

  #extend(segment: Segment, hash: number): void {
    const places = segment.mask + 1;
    if (places < PLACES_MAX || segment.depth >= DEPTH_MAX) segment.resize(2 * places);
    else this.#divide(segment, hash);
  }

  #divide(segment: Segment, hash: number): void {
    if (segment.depth === 32 - this.#shift) {
      this.#segments = this.#segments.flatMap((each) => [each, each]);
      this.#shift--;
    }
    const depth = segment.depth + 1;
    const halves = [new Segment(PLACES_MAX, depth), new Segment(PLACES_MAX, depth)] as const;
    const { places } = segment;
    for (let at = 0; at < places.length; at += 2) {
      if (places[at + 1] === 0) continue;
      halves[(places[at]! >>> (32 - depth)) & 1]!.add(places[at]!, places[at + 1]!);
    }
    // The segment has a run of combinations. Its first half has 0 as the next bit.
    const run = 2 ** (32 - this.#shift - depth);
    const combination = hash >>> this.#shift;
    const first = combination - (combination % (2 * run));
    this.#segments.fill(halves[0], first, first + run);
    this.#segments.fill(halves[1], first + run, first + 2 * run);
  }
}
