// Members with scores in order, and their ranks: chunks of sorted parallel arrays, with a Fenwick
// tree over the chunk lengths, so that finding a rank takes O(log n) plus one short array. The
// order is by score (-0 equals 0, never NaN), then by member; latin1 strings compare like their
// bytes. The first pair of each chunk is also in two flat arrays, so that finding a chunk reads
// little memory. The caller knows the score of each member.
// Invariants: no chunk is empty, except the only chunk of an empty order, and none is longer than
// CHUNK_LENGTH_MAX; pairs are distinct and ascending; `#fenwickTree` is null or up to date.

import { assert } from '../../base/assert.js';
import { copyOnWrite } from './copy-on-write.js';

const CHUNK_LENGTH_MAX = 256;

interface Chunk {
  readonly members: string[];
  readonly scores: number[];
}

export class RankedMembers {
  #chunks: Chunk[] = [{ members: [], scores: [] }];
  /** First member and score of each chunk; not meaningful when the order is empty. */
  #firstMembers: string[] = [''];
  #firstScores: number[] = [0];
  #size = 0;
  /** Fenwick tree, indexed from 1; null when chunks were added or removed since it was built. */
  #fenwickTree: Int32Array | null = null;
  #sharedChunks: WeakSet<Chunk> | null = null;

  get size(): number {
    return this.#size;
  }

  /** Adds a pair that does not exist yet. */
  insert(member: string, score: number): void {
    const at = this.#chunkFor(member, score);
    const chunk = this.#writableChunk(at);
    const offset = lowerBound(chunk, member, score);
    chunk.members.splice(offset, 0, member);
    chunk.scores.splice(offset, 0, score);
    this.#size++;
    if (offset === 0) this.#cacheFirstPair(at);
    if (chunk.members.length > CHUNK_LENGTH_MAX) this.#split(at);
    else if (this.#fenwickTree !== null) addToTree(this.#fenwickTree, at, 1);
  }

  /** Removes an existing pair. */
  remove(member: string, score: number): void {
    const at = this.#chunkFor(member, score);
    const chunk = this.#writableChunk(at);
    const offset = lowerBound(chunk, member, score);
    assert(chunk.members[offset] === member, 'the removed pair is present');
    chunk.members.splice(offset, 1);
    chunk.scores.splice(offset, 1);
    this.#size--;
    if (offset === 0 && chunk.members.length > 0) this.#cacheFirstPair(at);
    if (this.#fenwickTree !== null) addToTree(this.#fenwickTree, at, -1);
    if (chunk.members.length < CHUNK_LENGTH_MAX >> 2) this.#mergeIfSmall(at);
  }

  /** Removes the pairs at ranks [start, end), which must be within [0, size]. */
  removeRange(start: number, end: number): void {
    if (start >= end) return;
    const from = this.#chunkAtRank(start);
    let offset = start - this.#countBefore(from);
    let to = from;
    for (let left = end - start; left > 0; to++) {
      const { length } = this.#chunks[to]!.members;
      if (offset === 0 && length <= left) {
        this.#chunks[to] = { members: [], scores: [] };
        left -= length;
        continue;
      }
      const { members, scores } = this.#writableChunk(to);
      const removed = Math.min(length - offset, left);
      members.splice(offset, removed);
      scores.splice(offset, removed);
      left -= removed;
      offset = 0;
    }
    this.#size -= end - start;
    this.#dropEmptyChunks(from, to);
    const short = this.#chunks[from];
    if (short !== undefined && short.members.length < CHUNK_LENGTH_MAX >> 2)
      this.#mergeIfSmall(from);
  }

  /** The rank of an existing pair, from 0. */
  rank(member: string, score: number): number {
    const at = this.#chunkFor(member, score);
    return this.#countBefore(at) + lowerBound(this.#chunks[at]!, member, score);
  }

  /** The number of pairs with a lower score or, if `inclusive`, one that is not higher. */
  countBelow(score: number, inclusive: boolean): number {
    if (this.#size === 0) return 0;
    const chunk = countScoresBelow(this.#firstScores, score, inclusive) - 1;
    if (chunk < 0) return 0;
    return (
      this.#countBefore(chunk) + countScoresBelow(this.#chunks[chunk]!.scores, score, inclusive)
    );
  }

  /**
   * Like countBelow, by member. Meaningful only when all scores are equal, as for ZRANGEBYLEX in
   * Redis. The binary search uses ranks, not chunks, so that even with different scores the result
   * is the same on every member.
   */
  countMembersBelow(member: string, inclusive: boolean): number {
    let low = 0;
    let high = this.#size;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (memberIsBelow(this.memberAt(middle), member, inclusive)) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** The member at a rank in [0, size). */
  memberAt(rank: number): string {
    const { chunk, offset } = this.#locate(rank);
    return chunk.members[offset]!;
  }

  /** Appends the members and scores at ranks [start, end). The range must be in bounds. */
  collect(start: number, end: number, members: string[], scores: number[]): void {
    if (start >= end) return;
    let at = this.#chunkAtRank(start);
    let offset = start - this.#countBefore(at);
    for (let left = end - start; left > 0; at++) {
      const chunk = this.#chunks[at]!;
      const stop = Math.min(chunk.members.length, offset + left);
      left -= stop - offset;
      for (; offset < stop; offset++) {
        members.push(chunk.members[offset]!);
        scores.push(chunk.scores[offset]!);
      }
      offset = 0;
    }
  }

  *forward(): IterableIterator<[member: string, score: number]> {
    for (const { members, scores } of this.#chunks) {
      for (let i = 0; i < members.length; i++) yield [members[i]!, scores[i]!];
    }
  }

  copy(): RankedMembers {
    const copy = new RankedMembers();
    copy.#sharedChunks = this.#sharedChunks = new WeakSet(this.#chunks);
    copy.#chunks = this.#chunks.slice();
    copy.#firstMembers = this.#firstMembers.slice();
    copy.#firstScores = this.#firstScores.slice();
    copy.#size = this.#size;
    return copy;
  }

  #writableChunk(at: number): Chunk {
    return copyOnWrite(this.#chunks, at, this.#sharedChunks, ({ members, scores }) => ({
      members: members.slice(),
      scores: scores.slice(),
    }));
  }

  /** The last chunk whose first pair is not above (score, member), or else the first chunk. */
  #chunkFor(member: string, score: number): number {
    const scores = this.#firstScores;
    let low = 1;
    let high = scores.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const first = scores[middle]!;
      if (first < score || (first === score && this.#firstMembers[middle]! <= member)) {
        low = middle + 1;
      } else {
        high = middle;
      }
    }
    return low - 1;
  }

  #cacheFirstPair(at: number): void {
    const { members, scores } = this.#chunks[at]!;
    this.#firstMembers[at] = members[0]!;
    this.#firstScores[at] = scores[0]!;
  }

  #insertChunk(at: number, chunk: Chunk): void {
    this.#chunks.splice(at, 0, chunk);
    this.#firstMembers.splice(at, 0, chunk.members[0]!);
    this.#firstScores.splice(at, 0, chunk.scores[0]!);
    this.#fenwickTree = null;
  }

  #removeChunk(at: number): void {
    this.#chunks.splice(at, 1);
    this.#firstMembers.splice(at, 1);
    this.#firstScores.splice(at, 1);
    this.#fenwickTree = null;
  }

  /** Removes the empty chunks in [from, to). Only the first and last can be non-empty. */
  #dropEmptyChunks(from: number, to: number): void {
    const kept = this.#chunks.slice(from, to).filter(({ members }) => members.length > 0);
    if (kept.length === 0 && to - from === this.#chunks.length) kept.push(this.#chunks[from]!);
    this.#chunks.splice(from, to - from, ...kept);
    this.#firstMembers.splice(from, to - from, ...kept.map(({ members }) => members[0]!));
    this.#firstScores.splice(from, to - from, ...kept.map(({ scores }) => scores[0]!));
    this.#fenwickTree = null;
  }

  #locate(rank: number): { chunk: Chunk; offset: number } {
    assert(rank >= 0 && rank < this.#size, 'rank in range');
    const at = this.#chunkAtRank(rank);
    return { chunk: this.#chunks[at]!, offset: rank - this.#countBefore(at) };
  }

  #chunkAtRank(rank: number): number {
    if (this.#chunks.length === 1) return 0;
    const tree = this.#ensureTree();
    let at = 0;
    let left = rank;
    for (let step = 2 ** (31 - Math.clz32(tree.length - 1)); step > 0; step >>= 1) {
      const next = at + step;
      if (next < tree.length && tree[next]! <= left) {
        at = next;
        left -= tree[next]!;
      }
    }
    return at;
  }

  #countBefore(chunk: number): number {
    if (chunk === 0) return 0;
    const tree = this.#ensureTree();
    let sum = 0;
    for (let i = chunk; i > 0; i &= i - 1) sum += tree[i]!;
    return sum;
  }

  #ensureTree(): Int32Array {
    if (this.#fenwickTree !== null) return this.#fenwickTree;
    const chunks = this.#chunks;
    const tree = new Int32Array(chunks.length + 1);
    for (let i = 1; i < tree.length; i++) {
      tree[i]! += chunks[i - 1]!.members.length;
      const parent = i + (i & -i);
      if (parent < tree.length) tree[parent]! += tree[i]!;
    }
    this.#fenwickTree = tree;
    return tree;
  }

  /** Splits a chunk in two. The last chunk stays nearly full, because appends are common. */
  #split(at: number): void {
    const { members, scores } = this.#writableChunk(at);
    const last = at === this.#chunks.length - 1;
    const cut = last ? CHUNK_LENGTH_MAX - (CHUNK_LENGTH_MAX >> 3) : CHUNK_LENGTH_MAX >> 1;
    this.#insertChunk(at + 1, { members: members.splice(cut), scores: scores.splice(cut) });
  }

  /** Removes an empty chunk, or joins a short chunk with the next one if both are small. */
  #mergeIfSmall(at: number): void {
    const chunk = this.#writableChunk(at);
    const next = this.#chunks[at + 1];
    if (chunk.members.length === 0 && this.#chunks.length > 1) {
      this.#removeChunk(at);
      return;
    }
    if (next === undefined || chunk.members.length + next.members.length > CHUNK_LENGTH_MAX >> 1)
      return;
    for (const member of next.members) chunk.members.push(member);
    for (const score of next.scores) chunk.scores.push(score);
    this.#removeChunk(at + 1);
  }
}

function addToTree(tree: Int32Array, chunk: number, delta: number): void {
  for (let i = chunk + 1; i < tree.length; i += i & -i) tree[i]! += delta;
}

/** The first offset whose pair is not below (score, member). */
function lowerBound(chunk: Chunk, member: string, score: number): number {
  const { members, scores } = chunk;
  let low = 0;
  let high = members.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    const other = scores[middle]!;
    if (other < score || (other === score && members[middle]! < member)) low = middle + 1;
    else high = middle;
  }
  return low;
}

function scoreIsBelow(score: number, limit: number, inclusive: boolean): boolean {
  return inclusive ? score <= limit : score < limit;
}

function memberIsBelow(member: string, limit: string, inclusive: boolean): boolean {
  return inclusive ? member <= limit : member < limit;
}

function countScoresBelow(scores: readonly number[], limit: number, inclusive: boolean): number {
  let low = 0;
  let high = scores.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (scoreIsBelow(scores[middle]!, limit, inclusive)) low = middle + 1;
    else high = middle;
  }
  return low;
}
