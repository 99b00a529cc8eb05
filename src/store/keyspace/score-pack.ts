// The members of a small sorted set in a listpack, in which members and scores alternate, ordered
// by score, then by member. A score of -0 is stored as 0, as in Redis.

import type { ByteSpan } from '../../base/text/latin1.js';
import { Listpack } from './listpack.js';

const memberSpan: ByteSpan = { bytes: Buffer.alloc(0), start: 0, end: 0 };

export class ScorePack {
  readonly listpack: Listpack;

  constructor(listpack = new Listpack()) {
    this.listpack = listpack;
  }

  get size(): number {
    return this.listpack.count >> 1;
  }

  score(member: string): number | undefined {
    const at = this.#find(member);
    return at < 0 ? undefined : this.listpack.number(this.listpack.next(at));
  }

  /** The member must not exist yet. */
  add(member: string, score: number): void {
    const { listpack } = this;
    const kept = score === 0 ? 0 : score;
    const at = this.#insertionOffset(member, kept);
    listpack.insert(at, member);
    listpack.insertNumber(listpack.next(at), kept);
  }

  /** Returns true when the member existed. */
  remove(member: string): boolean {
    const { listpack } = this;
    const at = this.#find(member);
    if (at < 0) return false;
    listpack.remove(at, listpack.next(listpack.next(at)), 2);
    return true;
  }

  /** Removes the members at ranks [start, end). */
  removeRange(start: number, end: number): void {
    const { listpack } = this;
    listpack.remove(listpack.seek(2 * start), listpack.seek(2 * end), 2 * (end - start));
  }

  /** The member must exist. */
  rank(member: string): number {
    const { listpack } = this;
    const end = this.#find(member);
    let rank = 0;
    for (let at = listpack.first; at < end; rank++) at = listpack.next(listpack.next(at));
    return rank;
  }

  /** The number of members with a lower score or, if `inclusive`, one that is not higher. */
  countBelow(score: number, inclusive: boolean): number {
    if (inclusive && score === Number.POSITIVE_INFINITY) return this.size;
    const { listpack } = this;
    let count = 0;
    for (let at = listpack.first; at < listpack.end; count++) {
      const scoreAt = listpack.next(at);
      const other = listpack.number(scoreAt);
      if (inclusive ? other > score : other >= score) break;
      at = listpack.next(scoreAt);
    }
    return count;
  }

  /** Like countBelow, by member. Meaningful only when all scores are equal. */
  countMembersBelow(member: string, inclusive: boolean): number {
    const { listpack } = this;
    let count = 0;
    for (let at = listpack.first; at < listpack.end; count++) {
      listpack.span(at, memberSpan);
      if (compareBytes(memberSpan, member) >= (inclusive ? 1 : 0)) break;
      at = listpack.next(listpack.next(at));
    }
    return count;
  }

  /** Appends the members and scores at ranks [start, end) to the arrays. */
  collect(start: number, end: number, members: string[], scores: number[]): void {
    const { listpack } = this;
    let at = listpack.seek(2 * start);
    for (let left = end - start; left > 0; left--) {
      members.push(listpack.text(at));
      at = listpack.next(at);
      scores.push(listpack.number(at));
      at = listpack.next(at);
    }
  }

  #find(member: string): number {
    return this.listpack.find(member, this.listpack.first, 2);
  }

  /** Finds the insertion offset, searching backwards because rate limiters append. */
  #insertionOffset(member: string, score: number): number {
    const { listpack } = this;
    let at = listpack.end;
    while (at > listpack.first) {
      const scoreAt = listpack.previous(at);
      const other = listpack.number(scoreAt);
      const memberAt = listpack.previous(scoreAt);
      if (other < score || (other === score && listpack.text(memberAt) < member)) break;
      at = memberAt;
    }
    return at;
  }
}

/** Positive if the bytes come after the text, 0 if they are equal. */
function compareBytes({ bytes, start, end }: ByteSpan, text: string): number {
  const common = Math.min(end - start, text.length);
  for (let i = 0; i < common; i++) {
    const difference = bytes[start + i]! - text.charCodeAt(i);
    if (difference !== 0) return difference;
  }
  return end - start - text.length;
}
