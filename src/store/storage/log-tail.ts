// Holds the end of a log in memory while the log is scanned. Older committed records are evicted;
// only their positions are kept, so that read-log.ts can stream them from disk afterwards.
// Invariant: the last record and every record that may be uncommitted stay in memory.

import type { LoggedRecord } from '../base/log-entry.js';

/** Default limit for the memory of entries that are committed but not applied. */
export const UNAPPLIED_BYTES_MAX = 64 * 2 ** 20;
/** The memory that a decoded entry needs in addition to its bytes. */
export const ENTRY_OVERHEAD_BYTES = 600;
/** Eviction shrinks the tail to this share of its limit, so that it runs in batches. */
const EVICT_TO_SHARE = 7 / 8;

/** Records with consecutive indexes that lie back to back in one file. */
export interface LogExtent {
  readonly path: string;
  readonly offset: number;
  readonly first: number;
  last: number;
}

export class LogTail {
  /** The records after the evicted ones, without gaps. */
  readonly records: LoggedRecord[] = [];
  readonly #base: number;
  readonly #bytesMax: number;
  /** The positions of all records after the base, except truncated ones. */
  #extents: LogExtent[] = [];
  #evictedThrough: number;
  #bytes = 0;

  /** `base` is the index of the snapshot. */
  constructor(base: number, bytesMax: number) {
    this.#base = base;
    this.#bytesMax = bytesMax;
    this.#evictedThrough = base;
  }

  /** The positions of the records between the snapshot and `records`. */
  get evicted(): LogExtent[] {
    return extentsThrough(this.#extents, this.#evictedThrough);
  }

  /** Adds the record found at `offset`. An index that is already in use truncates the log. */
  add(item: LoggedRecord, path: string, offset: number): void {
    const { index, commitIndex = 0 } = item.record;
    const extent = this.#extents.at(-1);
    if (extent !== undefined && index <= extent.last) this.#truncateAfter(index - 1);
    if (index <= this.#base) return;
    if (extent?.path === path && extent.last === index - 1) extent.last = index;
    else this.#extents.push({ path, offset, first: index, last: index });
    this.records.push(item);
    this.#bytes += memoryOf(item);
    if (this.#bytes > this.#bytesMax) this.#evictThrough(Math.min(commitIndex, index - 1));
  }

  #truncateAfter(index: number): void {
    const last = Math.max(index, this.#base);
    this.#extents = extentsThrough(this.#extents, last);
    this.#evictedThrough = Math.min(this.#evictedThrough, last);
    const removed = this.records.splice(last - this.#evictedThrough);
    for (const item of removed) this.#bytes -= memoryOf(item);
  }

  #evictThrough(index: number): void {
    let count = 0;
    while (this.#evictedThrough < index && this.#bytes > EVICT_TO_SHARE * this.#bytesMax) {
      this.#bytes -= memoryOf(this.records[count++]!);
      this.#evictedThrough++;
    }
    if (count > 0) this.records.splice(0, count);
  }
}

function memoryOf({ bytes }: LoggedRecord): number {
  return bytes.length + ENTRY_OVERHEAD_BYTES;
}

function extentsThrough(extents: readonly LogExtent[], index: number): LogExtent[] {
  return extents
    .filter(({ first }) => first <= index)
    .map((extent) => ({ ...extent, last: Math.min(extent.last, index) }));
}
