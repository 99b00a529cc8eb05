// The log in memory: the entries after a base, with prefix sums of their sizes. Invariants: no
// gaps, and terms never decrease. Callers never truncate committed entries.

import { assert } from '../../base/assert.js';
import { LogRuns } from './log-runs.js';
import type { Entry } from './types.js';

export class RaftLog<B> {
  #entries: Entry<B>[] = [];
  /** #sums[i]: bytes of all entries up to #entries[i] since the last reset. */
  #sums: number[] = [];
  #baseIndex: number;
  #baseTerm: number;
  #baseSum = 0;
  #terms: LogRuns<number>;
  /**
   * Cache of the last slice: the disk and all followers that are up to date ask for the same one.
   */
  #sliceFrom = 0;
  #slice: readonly Entry<B>[] = [];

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
    const count = this.#sums.length;
    const before = count === 0 ? this.#baseSum : this.#sums[count - 1]!;
    this.#entries.push(entry);
    this.#sums.push(before + entry.size);
    this.#terms.append(entry.index, entry.term);
  }

  /** Removes `index` and all later entries. */
  truncateFrom(index: number): void {
    const keep = index - this.#baseIndex - 1;
    assert(keep >= 0 && keep <= this.#entries.length, `truncation at ${index} outside the log`);
    this.#entries.length = keep;
    this.#sums.length = keep;
    this.#terms.truncateFrom(index);
    this.#forgetSlice();
  }

  /** Removes entries up to `index` from memory. */
  compactTo(index: number): void {
    if (index <= this.#baseIndex) return;
    assert(index <= this.lastIndex, `compaction to ${index} beyond ${this.lastIndex}`);
    const drop = index - this.#baseIndex;
    this.#baseTerm = this.#entries[drop - 1]!.term;
    this.#baseSum = this.#sums[drop - 1]!;
    this.#entries = this.#entries.slice(drop);
    this.#sums = this.#sums.slice(drop);
    this.#baseIndex = index;
    this.#terms.compactTo(index);
    this.#forgetSlice();
  }

  /** Replaces the log by a snapshot at (index, term). */
  resetTo(index: number, term: number): void {
    this.#entries = [];
    this.#sums = [];
    this.#baseIndex = index;
    this.#baseTerm = term;
    this.#baseSum = 0;
    this.#terms = new LogRuns(index, term);
    this.#forgetSlice();
  }

  /** The entries from `from` to `to`, inclusive. Callers share the array and must not change it. */
  slice(from: number, to: number): readonly Entry<B>[] {
    if (this.#sliceFrom === from && this.#slice.length === to - from + 1) return this.#slice;
    const slice = this.#entries.slice(from - this.#baseIndex - 1, to - this.#baseIndex);
    this.#sliceFrom = from;
    this.#slice = slice;
    return slice;
  }

  /**
   * The last index up to `limit` for which the entries from `from` on have at most `maxBytes`; at
   * least `from`.
   */
  lastWithin(from: number, limit: number, maxBytes: number): number {
    const bound = this.#sumAt(from - 1) + maxBytes;
    if (this.#sumAt(limit) <= bound) return limit;
    let last = from;
    while (last < limit && this.#sumAt(last + 1) <= bound) last++;
    return last;
  }

  /** Bytes of the entries in (after, to]. */
  bytesBetween(after: number, to: number): number {
    return this.#sumAt(to) - this.#sumAt(after);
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

  #sumAt(index: number): number {
    const offset = index - this.#baseIndex;
    return offset === 0 ? this.#baseSum : this.#sums[offset - 1]!;
  }

  #forgetSlice(): void {
    this.#sliceFrom = 0;
    this.#slice = [];
  }
}
