// The value of a sorted set: members ordered by score, then by bytes. A small one is packed
// (score-pack.ts), a large one a table (ranked-set.ts), which it stays. Its state is the set of
// pairs and the encoding: a sorted set rebuilt with `restore` gives the same results for all later
// commands. Helios has no skip list; that is only the name returned by OBJECT ENCODING.

import { assert } from '../../base/assert.js';
import type { Listpack } from './listpack.js';
import { MutableValue, ROW_OVERHEADS, rowBytes } from './memory.js';
import { DEFAULT_LIMITS, type PackingLimits } from './packing-limits.js';
import { RankedSet } from './ranked-set.js';
import { NAME } from './row-block.js';
import { type ScanPart, scanByHash } from './scan-order.js';
import { ScorePack } from './score-pack.js';
import { countEdits } from './work.js';

export type SortedSetEncoding = 'listpack' | 'skiplist';

export class SortedSetValue extends MutableValue {
  readonly type = 'zset';
  readonly #limits: Readonly<PackingLimits>;
  #members: ScorePack | RankedSet;

  constructor(limits: Readonly<PackingLimits> = DEFAULT_LIMITS, members?: Listpack | RankedSet) {
    super();
    this.#limits = limits;
    this.#members = members instanceof RankedSet ? members : new ScorePack(members);
  }

  /** Rebuilds a sorted set from distinct members, ignoring the packing limits. */
  static restore(
    entries: Iterable<readonly [member: string, score: number]>,
    encoding: SortedSetEncoding,
    limits: Readonly<PackingLimits> = DEFAULT_LIMITS,
  ): SortedSetValue {
    const sortedSet = new SortedSetValue(limits);
    if (encoding === 'skiplist') sortedSet.#members = RankedSet.of(entries);
    else for (const [member, score] of entries) sortedSet.#members.add(member, score);
    countEdits(sortedSet.size);
    return sortedSet;
  }

  copy(): SortedSetValue {
    const members = this.#members;
    if (members instanceof ScorePack) return SortedSetValue.restore(this, 'listpack', this.#limits);
    countEdits(this.size);
    return new SortedSetValue(this.#limits, members.copy());
  }

  /** Null for a skiplist. */
  get packed(): Listpack | null {
    return this.#members instanceof ScorePack ? this.#members.listpack : null;
  }

  /** Null while the value is packed. */
  get rows(): RankedSet | null {
    return this.#members instanceof RankedSet ? this.#members : null;
  }

  get bytes(): number {
    const { rows } = this;
    return rows === null ? this.packed!.length : rowBytes(ROW_OVERHEADS.zset, rows);
  }

  get size(): number {
    return this.#members.size;
  }

  get encoding(): SortedSetEncoding {
    return this.#members instanceof ScorePack ? 'listpack' : 'skiplist';
  }

  has(member: string): boolean {
    return this.score(member) !== undefined;
  }

  score(member: string): number | undefined {
    return this.#members.score(member);
  }

  /**
   * Sets the score of a member (never NaN); true when the member is new. If the scores are equal,
   * nothing changes, not even the sign of 0.
   */
  set(member: string, score: number): boolean {
    const old = this.score(member);
    this.change(member, old, score);
    return old === undefined;
  }

  /** Like `set`, for a caller that already knows the old score (undefined: no member). */
  change(member: string, old: number | undefined, score: number): void {
    assert(!Number.isNaN(score), 'a score is a number');
    if (old === score) return;
    if (old !== undefined) this.#members.remove(member);
    else if (this.#exceedsListpackLimits(member)) this.convertToSkiplist();
    this.#members.add(member, score);
  }

  /** Returns true when the member existed. */
  delete(member: string): boolean {
    return this.#members.remove(member);
  }

  /** Removes the members at ranks [start, end), limited to the size. Returns their number. */
  removeRange(start: number, end: number): number {
    const from = Math.max(0, start);
    const to = Math.min(end, this.size);
    if (from >= to) return 0;
    // This seek only counts work (work.ts), which must match the released versions.
    this.packed?.seek(2 * from);
    this.#members.removeRange(from, to);
    return to - from;
  }

  /** As removeRange, and appends the members and their scores to the arrays in ascending order. */
  take(start: number, end: number, members: string[], scores: number[]): void {
    const from = Math.max(0, start);
    const to = Math.min(end, this.size);
    if (from >= to) return;
    this.#members.collect(from, to, members, scores);
    this.#members.removeRange(from, to);
  }

  /** The rank in ascending order, from 0; -1 when the member does not exist. */
  rank(member: string): number {
    return this.has(member) ? this.#members.rank(member) : -1;
  }

  /** Member and score at a rank; undefined outside [0, size). */
  at(rank: number): [member: string, score: number] | undefined {
    if (rank < 0 || rank >= this.size) return undefined;
    const members: string[] = [];
    const scores: number[] = [];
    this.#members.collect(rank, rank + 1, members, scores);
    return [members[0]!, scores[0]!];
  }

  /** The first rank with a score >= `score`, or the size. */
  firstAtLeast(score: number): number {
    return this.#members.countBelow(score, false);
  }

  /** The first rank with a score > `score`, or the size. */
  firstAbove(score: number): number {
    return this.#members.countBelow(score, true);
  }

  /** The first rank with a member >= `member`. All scores must be equal. */
  firstMemberAtLeast(member: string): number {
    return this.#members.countMembersBelow(member, false);
  }

  /** The first rank with a member > `member`. All scores must be equal. */
  firstMemberAbove(member: string): number {
    return this.#members.countMembersBelow(member, true);
  }

  /** Appends the members and scores at ranks [start, end), clamped to the set's size. */
  collect(start: number, end: number, members: string[], scores: number[]): void {
    const from = Math.max(0, start);
    const to = Math.min(end, this.size);
    if (from < to) this.#members.collect(from, to, members, scores);
  }

  /** Ascending. The sorted set must not change during the iteration. */
  *[Symbol.iterator](): IterableIterator<[member: string, score: number]> {
    if (this.#members instanceof RankedSet) {
      yield* this.#members.forward();
      return;
    }
    const { members, scores } = this.scanAll();
    for (let i = 0; i < members.length; i++) yield [members[i]!, scores[i]!];
  }

  /** Calls `visit` in ascending order until it returns true. Faster than the iterator. */
  visitUntil(visit: (member: string, score: number) => boolean): void {
    const { rows } = this;
    if (rows === null) {
      for (const [member, score] of this) if (visit(member, score)) return;
      return;
    }
    for (const block of rows.blocks) {
      for (let row = 0; row < block.rows; row++) {
        if (visit(block.text(row, NAME), block.number(row))) return;
      }
    }
  }

  /** Returns a read-only copy-on-write view. The sorted set must not be packed. */
  freeze(): SortedSetValue {
    return new SortedSetValue(this.#limits, this.rows!.freeze());
  }

  /**
   * Returns about `count` members from the cursor of the previous call, 0 for the first; all of a
   * small sorted set. A member that exists during the whole scan is returned.
   * Not for scripts, because the order differs between versions.
   */
  scan(cursor: number, count: number): ScanPart {
    if (this.#members instanceof RankedSet) return scanByHash(this.#members, cursor, count);
    return this.scanAll();
  }

  /** All members in ascending order. */
  scanAll(): ScanPart {
    const members: string[] = [];
    const scores: number[] = [];
    this.collect(0, this.size, members, scores);
    return { cursor: 0, members, scores };
  }

  /** Changes to the encoding for large sorted sets, which is permanent. */
  convertToSkiplist(): void {
    if (this.#members instanceof RankedSet) return;
    const table = new RankedSet();
    for (const [member, score] of this) table.add(member, score);
    this.#members.listpack.releaseScratch();
    this.#members = table;
  }

  #exceedsListpackLimits(member: string): boolean {
    const { sortedSetEntries, sortedSetValueBytes } = this.#limits;
    return this.size >= sortedSetEntries || member.length > sortedSetValueBytes;
  }
}
