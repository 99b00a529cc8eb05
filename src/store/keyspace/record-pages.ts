// The allocator of a key table. A record holds a key and, if it is short, the value. Records are
// appended to off-heap pages, which the garbage collector does not scan. Freeing a record leaves a
// gap; `compact` evacuates sparse pages and releases them. Freed and moved records are never
// overwritten, so values read from them stay usable.
//
//   u32 slot (FREED: a gap), u32 8 * key length + kind, u32 value size, key, value
//
// A position encodes a page number and an offset in 8-byte units. Position 0 means no record.

import { assert } from '../../base/assert.js';

/**
 * The kind of a record's value, which determines the meaning of its size word:
 * - text, number, raw (a RawString): the length
 * - reference: the object's index
 * - collections: the estimated size, with the capacity in the upper 16 bits
 */
export const KIND = {
  text: 0,
  number: 1,
  raw: 2,
  reference: 3,
  hash: 4,
  list: 5,
  set: 6,
  sortedSet: 7,
} as const;

export type RecordKind = (typeof KIND)[keyof typeof KIND];

const HEADER_BYTES = 12;
const HEADER_WORDS = HEADER_BYTES / 4;
const FREED = -1;

const PAGE_BITS = 18;
/** Positions in a page: units of eight bytes. */
const PAGE_UNITS = 2 ** PAGE_BITS;
/**
 * Usable units per page. With malloc's header, a page fits 2 MB, so Linux can map it as one huge
 * page (bin/node-with-heap) instead of faulting in each 4 KB.
 */
const USABLE_UNITS = PAGE_UNITS - 512;
const PAGES_MAX = 2 ** (32 - PAGE_BITS);
/** With more pages than this, a database takes no more data (`isFull`). */
const FULL_THRESHOLD_PAGES = (7 / 8) * PAGES_MAX;
/** The first page grows up to the full size, so that an empty database needs little. */
const FIRST_PAGE_UNITS = 512;
const COMPACTION_INTERVAL_UNITS = 2 ** 14;
/** Compaction starts when gaps exceed 1/GAP_DIVISOR of the memory. */
const GAP_DIVISOR = 4;
/** Long records are cheap to move per byte reclaimed, so compaction starts earlier for them. */
const GAP_DIVISOR_LONG_RECORDS = 8;
const LONG_RECORD_UNITS = 64;

export interface Page {
  readonly bytes: Buffer;
  readonly words: Int32Array;
  /** Where the next record begins, in units. Unit 0 is not used. */
  end: number;
  /** Total size of the freed records, in 8-byte units. */
  freed: number;
}

function newPage(units: number): Page {
  const memory = new ArrayBuffer(8 * units);
  return { bytes: Buffer.from(memory), words: new Int32Array(memory), end: 1, freed: 0 };
}

/** The length of a record in 8-byte units. */
export function recordUnits(keyLength: number, valueLength: number): number {
  return (HEADER_BYTES + keyLength + valueLength + 7) >>> 3;
}

/** Returns the value capacity of the record at word offset `at`. */
export function valueCapacityAt(words: Int32Array, at: number): number {
  const kind = words[at + 1]! & 7;
  if (kind < KIND.reference) return words[at + 2]!;
  return kind === KIND.reference ? 0 : words[at + 2]! >>> 16;
}

/** Is notified when compaction moves a record. */
export interface RecordOwner {
  moved(slot: number, position: number): void;
}

export class RecordPages {
  readonly #pages: (Page | null)[] = [];
  readonly #freePageNumbers: number[] = [];
  /** The page that new records are appended to. */
  #currentPage = -1;
  #totalUnits = 0;
  #freedUnits = 0;
  #recordCount = 0;
  #unitsSinceCompaction = 0;

  pageOf(position: number): Page {
    return this.#pages[position >>> PAGE_BITS]!;
  }

  /** Whether the 32 GB address space is nearly exhausted. */
  get isFull(): boolean {
    return this.#pages.length - this.#freePageNumbers.length > FULL_THRESHOLD_PAGES;
  }

  /** Whether it is time to call `compact`. */
  get isDue(): boolean {
    return this.#unitsSinceCompaction >= COMPACTION_INTERVAL_UNITS;
  }

  /** Reserves units for a record and returns its position. The caller writes it. */
  reserve(units: number): number {
    let number = this.#currentPage;
    let page = number < 0 ? null : this.#pages[number]!;
    if (page === null || page.end + units > page.words.length >> 1) {
      number = this.#findPageWithRoom(units);
      page = this.#pages[number]!;
    }
    const position = number * PAGE_UNITS + page.end;
    page.end += units;
    this.#totalUnits += units;
    this.#recordCount++;
    this.#unitsSinceCompaction += units;
    return position;
  }

  free(position: number, units: number): void {
    const number = position >>> PAGE_BITS;
    const page = this.#pages[number]!;
    page.words[wordOffset(position)] = FREED;
    page.freed += units;
    this.#freedUnits += units;
    this.#recordCount--;
    this.#unitsSinceCompaction += units;
    if (number !== this.#currentPage) this.#releaseIfEmpty(number);
  }

  /** Moves records while gaps take too much of the memory. */
  compact(owner: RecordOwner): void {
    const areLong = this.#totalUnits - this.#freedUnits >= LONG_RECORD_UNITS * this.#recordCount;
    const parts = areLong ? GAP_DIVISOR_LONG_RECORDS : GAP_DIVISOR;
    // Moving `parts - 1` units for each changed one would only keep the gaps from growing.
    let left = parts * this.#unitsSinceCompaction;
    while (
      left > 0 &&
      this.#freedUnits >= USABLE_UNITS &&
      parts * this.#freedUnits >= this.#totalUnits
    ) {
      const sparsest = this.#sparsestPage();
      if (sparsest < 0) break;
      const page = this.#pages[sparsest]!;
      left -= page.end - page.freed;
      this.#moveRecords(page, owner);
      this.#releasePage(sparsest);
    }
    this.#unitsSinceCompaction = 0;
  }

  /** The number of the page with the most gaps, or -1. */
  #sparsestPage(): number {
    let sparsest = -1;
    let most = 0;
    this.#pages.forEach((page, number) => {
      if (page === null || number === this.#currentPage || page.freed <= most) return;
      sparsest = number;
      most = page.freed;
    });
    return sparsest;
  }

  #releaseIfEmpty(number: number): void {
    const { end, freed } = this.#pages[number]!;
    if (freed === end - 1) this.#releasePage(number);
  }

  #releasePage(number: number): void {
    const { end, freed } = this.#pages[number]!;
    this.#totalUnits -= end - 1;
    this.#freedUnits -= freed;
    this.#pages[number] = null;
    this.#freePageNumbers.push(number);
  }

  #moveRecords({ words, end }: Page, owner: RecordOwner): void {
    for (let unit = 1, units = 0; unit < end; unit += units) {
      units = recordUnits(words[2 * unit + 1]! >>> 3, valueCapacityAt(words, 2 * unit));
      const slot = words[2 * unit]!;
      if (slot === FREED) continue;
      const position = this.reserve(units);
      const target = this.pageOf(position).words;
      const to = wordOffset(position);
      if (units >= LONG_RECORD_UNITS) target.set(words.subarray(2 * unit, 2 * (unit + units)), to);
      else for (let i = 0; i < 2 * units; i++) target[to + i] = words[2 * unit + i]!;
      this.#recordCount--;
      owner.moved(slot, position);
    }
  }

  /** Returns the number of a page with room, maybe a new one. */
  #findPageWithRoom(units: number): number {
    const current = this.#currentPage;
    const page = current < 0 ? null : this.#pages[current]!;
    if (page !== null && page.words.length < 2 * USABLE_UNITS && page.end + units <= USABLE_UNITS) {
      this.#pages[current] = growPage(page, units);
      return current;
    }
    const number = this.#freePageNumbers.pop() ?? this.#pages.length;
    assert(number < PAGES_MAX, 'the keys and short values of a database take up to 32 GB');
    const first = this.#pages.length === 0 ? FIRST_PAGE_UNITS : USABLE_UNITS;
    this.#pages[number] = newPage(Math.max(first, units + 1));
    // Keep appending to a nearly empty page after an oversized record.
    if (page === null || page.end > units) {
      this.#currentPage = number;
      if (page !== null) this.#releaseIfEmpty(current);
    }
    return number;
  }
}

function growPage(page: Page, units: number): Page {
  let size = page.words.length;
  while (page.end + units > size) size *= 2;
  const copy = newPage(Math.min(USABLE_UNITS, size));
  copy.words.set(page.words);
  copy.end = page.end;
  copy.freed = page.freed;
  return copy;
}

/** The first word of a record in its page. */
export function wordOffset(position: number): number {
  return 2 * (position & (PAGE_UNITS - 1));
}

/** The first word of the key of a record in its page. */
export function keyWordOf(position: number): number {
  return wordOffset(position) + HEADER_WORDS;
}
