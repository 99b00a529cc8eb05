// The log in memory: the entries after a base, with prefix sums of their sizes. Invariants: no
// gaps, and terms never decrease. Callers never truncate committed entries.

import { assert } from '../../base/assert.js';
import { LogRuns } from './log-runs.js';
import type { Entry } from './types.js';

export class RaftLog<B> {
  #entries: Entry<B>[] = [];
  /** #prefixSums[i]: bytes of all entries up to #entries[i] since the last reset. */
  #prefixSums: number[] = [];
  #baseIndex: number;
  #baseTerm: number;
  #baseBytes = 0;
  #terms: LogRuns<number>;
  /** Caches the last slice, because the disk and all up-to-date followers request the same one. */
  #cachedFrom = 0;
  #cachedSlice: readonly Entry<B>[] = [];

  constructor(baseIndex: number, baseTerm: number) {
    this.#baseIndex = baseIndex;
    this.#baseTerm = baseTerm;
    this.#terms = new LogRuns(baseIndex, baseTerm);
  }

  /** Last entry that is no longer in memory. */
  get baseIndex(): number {
    return this.#baseIndex;
  }

  get lastIndex(): number {
    return this.#baseIndex + this.#entries.length;
  }

  get lastTerm(): number {
    const count = this.#entries.length;
    return count === 0 ? this.#baseTerm : this.#entries[count - 1]!.term;
  }

  /** -1 if unknown: before the base or after the last entry. */
  termAt(index: number): number {
    const offset = index - this.#baseIndex;
    if (offset === 0) return this.#baseTerm;
    const entry = this.#entries[offset - 1];
    return entry === undefined ? -1 : entry.term;
  }

  /** For an index in (baseIndex, lastIndex]. */
  entryAt(index: number): Entry<B> {
    const entry = this.#entries[index - this.#baseIndex - 1];
    assert(entry !== undefined, `log has no entry ${index}`);
    return entry;
  }

  append(entry: Entry<B>): void {
    assert(entry.index === this.lastIndex + 1, `entry ${entry.index} after ${this.lastIndex}`);
    assert(entry.term >= this.lastTerm, `term ${entry.term} after ${this.lastTerm}`);
    const count = this.#prefixSums.length;
    const before = count === 0 ? this.#baseBytes : this.#prefixSums[count - 1]!;
    this.#entries.push(entry);
    this.#prefixSums.push(before + entry.size);
    this.#terms.append(entry.index, entry.term);
  }

  /** Removes `index` and all later entries. */
  truncateFrom(index: number): void {
    const keep = index - this.#baseIndex - 1;
    assert(keep >= 0 && keep <= this.#entries.length, `truncation at ${index} outside the log`);
    this.#entries.length = keep;
    this.#prefixSums.length = keep;
    this.#terms.truncateFrom(index);
    this.#clearSliceCache();
  }

  /** Removes entries up to `index` from memory. */
  compactTo(index: number): void {
    if (index <= this.#baseIndex) return;
    assert(index <= this.lastIndex, `compaction to ${index} beyond ${this.lastIndex}`);
    const drop = index - this.#baseIndex;
    this.#baseTerm = this.#entries[drop - 1]!.term;
    this.#baseBytes = this.#prefixSums[drop - 1]!;
    this.#entries = this.#entries.slice(drop);
    this.#prefixSums = this.#prefixSums.slice(drop);
    this.#baseIndex = index;
    this.#terms.compactTo(index);
    this.#clearSliceCache();
  }

  /** Replaces the log by a snapshot at (index, term). */
  resetTo(index: number, term: number): void {
    this.#entries = [];
    this.#prefixSums = [];
    this.#baseIndex = index;
    this.#baseTerm = term;
    this.#baseBytes = 0;
    this.#terms = new LogRuns(index, term);
    this.#clearSliceCache();
  }

  /** The entries from `from` to `to`, inclusive. Callers share the array and must not change it. */
  slice(from: number, to: number): readonly Entry<B>[] {
    if (this.#cachedFrom === from && this.#cachedSlice.length === to - from + 1)
      return this.#cachedSlice;
    const slice = this.#entries.slice(from - this.#baseIndex - 1, to - this.#baseIndex);
    this.#cachedFrom = from;
    this.#cachedSlice = slice;
    return slice;
  }

  /**
   * The last index up to `limit` for which the entries from `from` on have at most `maxBytes`; at
   * least `from`.
   */
  lastWithin(from: number, limit: number, maxBytes: number): number {
    const bound = this.#bytesThrough(from - 1) + maxBytes;
    if (this.#bytesThrough(limit) <= bound) return limit;
    let last = from;
    while (last < limit && this.#bytesThrough(last + 1) <= bound) last++;
    return last;
  }

  /** Bytes of the entries in (after, to]. */
  bytesBetween(after: number, to: number): number {
    return this.#bytesThrough(to) - this.#bytesThrough(after);
  }

  /**
   * The last index up to `index` with a term of at most `term`; one below the base if there is
   * none. This is the hint for finding the last matching entry; see replication.ts.
   */
  findAtMost(index: number, term: number): number {
    return this.#terms.findLast(index, (each) => each <= term);
  }

  /**
   * Whether a log that ends with (lastIndex, lastTerm) is at least as up to date as this one (Raft
   * paper 5.4.1).
   */
  isUpToDate(lastIndex: number, lastTerm: number): boolean {
    return lastTerm > this.lastTerm || (lastTerm === this.lastTerm && lastIndex >= this.lastIndex);
  }

  #bytesThrough(index: number): number {
    const offset = index - this.#baseIndex;
    return offset === 0 ? this.#baseBytes : this.#prefixSums[offset - 1]!;
  }

  #clearSliceCache(): void {
    this.#cachedFrom = 0;
    this.#cachedSlice = [];
  }
}
