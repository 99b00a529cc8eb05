// Collects the result of a union, intersection or difference of sorted sets. A Map is fastest, but
// takes several times the memory of a sorted set, so a large result is built in place, off the
// heap.

import { RankedSet } from '../../keyspace/ranked-set.js';
import { type SortedSetEncoding, SortedSetValue } from '../../keyspace/sorted-set.js';
import { countEdits } from '../../keyspace/work.js';
import type { CommandContext } from '../spec.js';
import { admitWorkingBytes } from '../working-memory.js';

/** The memory of a member of a growing sorted set, besides its characters. */
const MEMBER_BYTES = 56;
/** The result leaves the heap at this size, which is about 120,000 short members. */
const MAP_BYTES_MAX = 8 * 2 ** 20;

export function resultMemberBytes(member: string): number {
  return MEMBER_BYTES + member.length + (member.length >>> 2);
}

export class CombinedScores {
  readonly #context: CommandContext;
  #scores: Map<string, number> | RankedSet = new Map();
  #bytes = 0;
  #longestMember = 0;

  constructor(context: CommandContext) {
    this.#context = context;
  }

  get size(): number {
    return this.#scores.size;
  }

  /** The encoding of a stored result. */
  get encoding(): SortedSetEncoding {
    const { sortedSetEntries, sortedSetValueBytes } = this.#context.keyspace.limits;
    const isLarge = this.size > sortedSetEntries || this.#longestMember > sortedSetValueBytes;
    return isLarge ? 'skiplist' : 'listpack';
  }

  get(member: string): number | undefined {
    const scores = this.#scores;
    return scores instanceof Map ? scores.get(member) : scores.score(member);
  }

  /** The member must be new. Throws if it does not fit into memory. */
  add(member: string, score: number): void {
    const bytes = resultMemberBytes(member);
    admitWorkingBytes(this.#context, bytes);
    const scores = this.#scores;
    if (scores instanceof RankedSet) {
      scores.add(member, score);
      return;
    }
    scores.set(member, score);
    this.#bytes += bytes;
    this.#longestMember = Math.max(this.#longestMember, member.length);
    if (this.#bytes > MAP_BYTES_MAX && this.encoding === 'skiplist')
      this.#scores = RankedSet.of(scores);
  }

  /** The member must exist. */
  replace(member: string, score: number): void {
    const scores = this.#scores;
    if (scores instanceof Map) {
      scores.set(member, score);
    } else {
      scores.remove(member);
      scores.add(member, score);
    }
  }

  /** Only the encoding `skiplist` keeps a score of -0. */
  toValue(encoding = this.encoding): SortedSetValue {
    const { limits } = this.#context.keyspace;
    const scores = this.#scores;
    if (scores instanceof Map) return SortedSetValue.restore(scores, encoding, limits);
    countEdits(scores.size);
    return new SortedSetValue(limits, scores);
  }
}
