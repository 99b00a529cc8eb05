// The order in which ZSCAN returns a large sorted set: by `textHash`, so that a change to other
// members does not move a member. A cursor is the lowest hash not yet returned. It remains valid on
// other nodes and after a restart. A reply depends only on the cursor, the count and the members.

import { newSpan } from './cell.js';
import { NAME, type RowBlock } from './row-block.js';
import { textHash } from './text-hash.js';

export interface ScanPart {
  /** Cursor for the next call; 0 after the last part. */
  readonly cursor: number;
  readonly members: readonly string[];
  readonly scores: readonly number[];
}

interface ScannedMember {
  readonly member: string;
  readonly score: number;
}

interface ScannedSet {
  readonly size: number;
  /** Visits at least the members whose hashes are in [from, to), possibly twice. */
  visitNear(from: number, to: number, visit: (block: RowBlock, row: number) => void): void;
}

const HASH_SPACE_SIZE = 2 ** 32;
/** A scan returns whole buckets of hashes, which average at most this many members. */
const BUCKET_FILL = 16;
/** With narrower buckets, too many calls would read the same range of the index. */
const BUCKET_BITS_MAX = 16;
/** Bounds the members that are sorted at once. */
const BUCKETS_PER_STEP_MAX = 256;

const memberSpan = newSpan();

/** Returns about `count` members from `cursor` on. */
export function scanByHash(set: ScannedSet, cursor: number, count: number): ScanPart {
  const bits = Math.max(1, Math.ceil(Math.log2(set.size / BUCKET_FILL)));
  const width = HASH_SPACE_SIZE / 2 ** Math.min(bits, BUCKET_BITS_MAX);
  const fill = (set.size * width) / HASH_SPACE_SIZE;
  const members: string[] = [];
  const scores: number[] = [];
  let from = cursor;
  while (members.length < count && from < HASH_SPACE_SIZE) {
    const buckets = Math.min(Math.ceil((count - members.length) / fill), BUCKETS_PER_STEP_MAX);
    const to = Math.min(HASH_SPACE_SIZE, from - (from % width) + buckets * width);
    for (const { member, score } of membersBetween(set, from, to)) {
      if (members.length > 0 && member === members[members.length - 1]) continue;
      members.push(member);
      scores.push(score);
    }
    from = to;
  }
  return { cursor: from < HASH_SPACE_SIZE ? from : 0, members, scores };
}

/** The members whose hashes are in [from, to), sorted by name. */
function membersBetween(set: ScannedSet, from: number, to: number): ScannedMember[] {
  const found: ScannedMember[] = [];
  set.visitNear(from, to, (block, row) => {
    const hash = textHash(block.cell(row, NAME, memberSpan));
    if (hash >= from && hash < to)
      found.push({ member: block.text(row, NAME), score: block.number(row) });
  });
  return found.sort((a, b) => (a.member < b.member ? -1 : 1));
}
