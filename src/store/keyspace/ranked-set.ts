// The members of a large sorted set: in order (ranked-members.ts), with an index of the scores.

import { EntryMap } from './entry-map.js';
import { stringBytes } from './memory.js';
import { RankedMembers } from './ranked-members.js';
import { ScanOrder, type ScanPart } from './scan-order.js';

/** Estimated memory of an empty set, including spare array capacity. */
const BASE_BYTES = 528;
/** Estimated overhead per member: two array elements, an index entry and a boxed score. */
const ENTRY_BYTES = 68;

const HASH_SPACE_SIZE = 2 ** 32;

export class RankedSet {
  bytes = BASE_BYTES;
  readonly #rankedMembers: RankedMembers;
  #scores = new EntryMap<number>();
  /** The index for the hash range that ZSCAN last reached; null if there is none. */
  #scanOrder: ScanOrder | null = null;

  constructor(order = new RankedMembers()) {
    this.#rankedMembers = order;
  }

  get size(): number {
    return this.#rankedMembers.size;
  }

  score(member: string): number | undefined {
    return this.#scores.get(member);
  }

  /** The member must not exist yet. */
  add(member: string, score: number): void {
    this.#rankedMembers.insert(member, score);
    this.#scores.set(member, score);
    this.bytes += ENTRY_BYTES + stringBytes(member);
    this.#scanOrder?.add(member);
    this.#dropStaleScanOrder();
  }

  /** Returns true when the member existed. */
  remove(member: string): boolean {
    const score = this.#scores.get(member);
    if (score === undefined) return false;
    this.#rankedMembers.remove(member, score);
    this.#scores.delete(member);
    this.bytes -= ENTRY_BYTES + stringBytes(member);
    this.#scanOrder?.delete(member);
    this.#dropStaleScanOrder();
    return true;
  }

  /** Removes the members at ranks [start, end). */
  removeRange(start: number, end: number): void {
    if (end - start > this.size / 2) {
      this.#rankedMembers.removeRange(start, end);
      this.#rebuildIndex();
      return;
    }
    const removed: string[] = [];
    this.#rankedMembers.collect(start, end, removed, []);
    this.#rankedMembers.removeRange(start, end);
    for (const member of removed) {
      this.#scores.delete(member);
      this.bytes -= ENTRY_BYTES + stringBytes(member);
      this.#scanOrder?.delete(member);
    }
    this.#dropStaleScanOrder();
  }

  /** Rebuilds the score index and the size from the remaining members. */
  #rebuildIndex(): void {
    this.bytes = BASE_BYTES;
    this.#scores = new EntryMap(this.size);
    this.#scanOrder = null;
    for (const [member, score] of this.#rankedMembers.forward()) {
      this.#scores.set(member, score);
      this.bytes += ENTRY_BYTES + stringBytes(member);
    }
  }

  /** The member must exist. */
  rank(member: string): number {
    return this.#rankedMembers.rank(member, this.#scores.get(member)!);
  }

  /** The number of members with a lower score or, if `inclusive`, one that is not higher. */
  countBelow(score: number, inclusive: boolean): number {
    return this.#rankedMembers.countBelow(score, inclusive);
  }

  /** Like countBelow, by member. Meaningful only when all scores are equal. */
  countMembersBelow(member: string, inclusive: boolean): number {
    return this.#rankedMembers.countMembersBelow(member, inclusive);
  }

  /** Appends the members and scores at ranks [start, end) to the arrays. */
  collect(start: number, end: number, members: string[], scores: number[]): void {
    this.#rankedMembers.collect(start, end, members, scores);
  }

  forward(): IterableIterator<[member: string, score: number]> {
    return this.#rankedMembers.forward();
  }

  /** Returns a read-only view that later changes do not affect. It has no lookup by name. */
  freeze(): RankedSet {
    return new RankedSet(this.#rankedMembers.copy());
  }

  copy(): RankedSet {
    const copy = this.freeze();
    copy.#scores = this.#scores.copy();
    copy.bytes = this.bytes;
    return copy;
  }

  /** Returns about `count` members from `cursor` on. See `SortedSetValue.scan`. */
  scan(cursor: number, count: number): ScanPart {
    const members: string[] = [];
    let hash = cursor;
    while (members.length < count && hash < HASH_SPACE_SIZE) {
      if (!this.#scanOrder?.has(hash)) this.#scanOrder = new ScanOrder(this.#scores.partAt(hash));
      hash = this.#scanOrder.collect(hash, count, members);
    }
    return { cursor: hash < HASH_SPACE_SIZE ? hash : 0, members };
  }

  #dropStaleScanOrder(): void {
    if (this.#scanOrder?.isStale) this.#scanOrder = null;
  }
}
