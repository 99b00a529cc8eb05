// The members of a sorted set with the encoding `skiplist`. A row's number is its score. The rows
// are ordered by score (-0 equals 0, never NaN), then by name.
// Invariants: a set without an index has one block, unless it is a frozen view; the blocks of a set
// with an index have tags.

import { BlockRanks } from './block-ranks.js';
import { newSpan, type RowCell } from './cell.js';
import { MemberIndex, memberHash } from './member-index.js';
import { NAME, ROW_LAYOUT, RowBlock, type RowLayout } from './row-block.js';
import { INDEXED_ROWS_MIN, RowStore, type RowVisitor, UNINDEXED_ROWS_MAX } from './row-store.js';

const BLOCK_ROWS_MAX = UNINDEXED_ROWS_MAX;
/** Neighbouring blocks are merged if they have at most this many rows together. */
const MERGED_ROWS_MAX = 96;

const memberSpan = newSpan();

export class RankedSet extends RowStore {
  #index: MemberIndex | null = null;
  /** The first score of each block but the first, so that a search reads little memory. */
  #firstScores = [Number.NEGATIVE_INFINITY];
  /** Built on demand. */
  #ranks: BlockRanks | null = null;
  /** The member's row after a successful `#find`. */
  #foundRow = 0;

  constructor(block = RowBlock.empty(ROW_LAYOUT.names)) {
    super(block);
  }

  /** The members must be distinct. Sorting them first is faster than inserting them in place. */
  static of(entries: Iterable<readonly [member: string, score: number]>): RankedSet {
    const members: string[] = [];
    const scores: number[] = [];
    for (const [member, score] of entries) {
      members.push(member);
      scores.push(score);
    }
    const isBefore = (a: number, b: number): boolean =>
      scores[a] === scores[b] ? members[a]! < members[b]! : scores[a]! < scores[b]!;
    const order = members.map((_, i) => i).sort((a, b) => (isBefore(a, b) ? -1 : 1));
    const set = new RankedSet();
    if (order.length <= UNINDEXED_ROWS_MAX) {
      for (const i of order) set.add(members[i]!, scores[i]!);
      return set;
    }
    set.expect(order.length);
    for (let from = 0; from < order.length; from += BLOCK_ROWS_MAX) {
      set.#appendBlock(order.slice(from, from + BLOCK_ROWS_MAX), members, scores);
    }
    return set;
  }

  /** Fills the next block with the members at `positions`, which sort after all others. */
  #appendBlock(positions: number[], members: string[], scores: number[]): void {
    if (this.size > 0) this.#addBlockAfter(this.blocks.length - 1, BLOCK_ROWS_MAX);
    const number = this.blocks.length - 1;
    const block = this.beginEdit(number);
    block.reserveRows(
      positions.length,
      positions.reduce((sum, i) => sum + members[i]!.length, 0),
    );
    for (const i of positions) {
      const row = block.rows;
      block.insert(row, members[i]!, '', scores[i]!);
      block.setTag(row, memberHash(block.cell(row, NAME, memberSpan)));
    }
    this.endEdit(number);
    this.#index!.addRows(block, 0, block.rows);
    this.#firstScores[number] = block.number(0);
  }

  protected get isSmall(): boolean {
    return this.#index === null;
  }

  /** The blocks keep their ids, by which a copy of the set may know them too. */
  protected reindex(): void {
    const { blocks } = this;
    this.#ranks = null;
    this.#firstScores = blocks.map((block) => block.number(0));
    this.#index = null;
    if (blocks[0]!.layout !== ROW_LAYOUT.taggedNames) return;
    this.#index = new MemberIndex(this.size);
    for (const block of blocks) {
      tagRows(block);
      this.#index.setBlock(block);
      this.#index.addRows(block, 0, block.rows);
    }
  }

  /** Sizes the index of an empty set for members that will be loaded. */
  expect(members: number): void {
    if (members > UNINDEXED_ROWS_MAX) this.#addIndex(members);
  }

  score(member: RowCell): number | undefined {
    return this.#find(member)?.number(this.#foundRow);
  }

  /** The member must not exist yet. */
  add(member: RowCell, score: number): void {
    if (this.#index === null && this.size === UNINDEXED_ROWS_MAX) this.#addIndex(this.size);
    let number = this.#blockFor(member, score);
    let row = lowerBound(this.blocks[number]!, member, score);
    if (this.blocks[number]!.rows === BLOCK_ROWS_MAX) {
      this.#addBlockAfter(number, row);
      const kept = this.blocks[number]!.rows;
      if (row >= kept) {
        number++;
        row -= kept;
      }
    }
    const block = this.beginEdit(number);
    block.insert(row, member, '', score);
    if (this.#index !== null) {
      block.setTag(row, memberHash(member));
      this.#index.addRows(block, row, row + 1);
    }
    this.endEdit(number);
    this.#ranks?.addRows(number, 1);
    if (row === 0) this.#firstScores[number] = score;
  }

  /** Returns true when the member existed. */
  remove(member: RowCell): boolean {
    const block = this.#find(member);
    if (block === null) return false;
    const row = this.#foundRow;
    this.#index?.removeRows(block, row, row + 1);
    this.#removeUnindexed(this.#blockFor(member, block.number(row)), row, 1);
    return true;
  }

  /** Removes the members at ranks [start, end), which must not be empty. */
  removeRange(start: number, end: number): void {
    if (this.#index !== null) this.#unindexRange(start, end);
    const number = this.#blockAtRank(start);
    this.#removeUnindexed(number, start - this.#rowsBefore(number), end - start);
  }

  /** The member must exist. */
  rank(member: RowCell): number {
    const number = this.#blockFor(member, this.score(member)!);
    return this.#rowsBefore(number) + this.#foundRow;
  }

  /** The number of members with a lower score or, if `inclusive`, one that is not higher. */
  countBelow(score: number, inclusive: boolean): number {
    const isBelow = (other: number): boolean => (inclusive ? other <= score : other < score);
    const number = partitionPoint(1, this.blocks.length, (at) => isBelow(this.#firstScores[at]!));
    const block = this.blocks[number - 1]!;
    const rows = partitionPoint(0, block.rows, (row) => isBelow(block.number(row)));
    return this.#rowsBefore(number - 1) + rows;
  }

  /**
   * Like countBelow, by member. Meaningful only when all scores are equal, as for ZRANGEBYLEX in
   * Redis. The binary search uses ranks, not blocks, so that even with different scores the result
   * is the same on every member.
   */
  countMembersBelow(member: RowCell, inclusive: boolean): number {
    return partitionPoint(0, this.size, (rank) => {
      const number = this.#blockAtRank(rank);
      const order = this.blocks[number]!.compare(rank - this.#rowsBefore(number), member);
      return inclusive ? order <= 0 : order < 0;
    });
  }

  visit(start: number, end: number, visitor: RowVisitor): void {
    if (start >= end) return;
    const number = this.#blockAtRank(start);
    this.visitRows(number, start - this.#rowsBefore(number), end - start, visitor);
  }

  /** Appends the members and scores at ranks [start, end) to the arrays. */
  collect(start: number, end: number, members: string[], scores: number[]): void {
    this.visit(start, end, (block, from, to) => {
      for (let row = from; row < to; row++) {
        members.push(block.text(row, NAME));
        scores.push(block.number(row));
      }
    });
  }

  *forward(): IterableIterator<[member: string, score: number]> {
    for (const block of this.blocks) {
      for (let row = 0; row < block.rows; row++) yield [block.text(row, NAME), block.number(row)];
    }
  }

  /** See scan-order.ts. */
  visitNear(from: number, to: number, visit: (block: RowBlock, row: number) => void): void {
    if (this.#index !== null) this.#index.visitNear(from, to, visit);
    else
      for (const block of this.blocks) for (let row = 0; row < block.rows; row++) visit(block, row);
  }

  /** Returns a read-only view that later changes do not affect. It has no lookup by name. */
  freeze(): RankedSet {
    const copy = this.shareWith(new RankedSet());
    copy.#firstScores = this.#firstScores.slice();
    return copy;
  }

  copy(): RankedSet {
    const copy = this.freeze();
    copy.#index = this.#index?.copy() ?? null;
    return copy;
  }

  protected override beginEdit(number: number): RowBlock {
    const shared = this.blocks[number];
    const block = super.beginEdit(number);
    if (block !== shared) this.#index?.setBlock(block);
    return block;
  }

  protected override dropBlocks(number: number, count: number): void {
    for (let i = number; i < number + count; i++) this.#index!.deleteBlock(this.blocks[i]!);
    super.dropBlocks(number, count);
    this.#firstScores.splice(number, count);
    this.#ranks = null;
  }

  #find(member: RowCell): RowBlock | null {
    const block = this.#index === null ? this.blocks[0]! : this.#index.find(member);
    if (block === null) return null;
    this.#foundRow = this.#index === null ? block.find(member) : this.#index.foundRow;
    return this.#foundRow < 0 ? null : block;
  }

  /** The last block whose first row is not above (score, member), or else the first block. */
  #blockFor(member: RowCell, score: number): number {
    const scores = this.#firstScores;
    let low = 1;
    let high = scores.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const first = scores[middle]!;
      if (first < score || (first === score && this.blocks[middle]!.compare(0, member) <= 0)) {
        low = middle + 1;
      } else {
        high = middle;
      }
    }
    return low - 1;
  }

  #blockAtRank(rank: number): number {
    const last = this.blocks.length - 1;
    if (rank < this.blocks[0]!.rows) return 0;
    if (rank >= this.#rowsBefore(last)) return last;
    this.#ranks ??= new BlockRanks(this.blocks);
    return this.#ranks.blockAt(rank);
  }

  #rowsBefore(number: number): number {
    if (number === 0) return 0;
    if (number === this.blocks.length - 1) return this.size - this.blocks[number]!.rows;
    this.#ranks ??= new BlockRanks(this.blocks);
    return this.#ranks.rowsBefore(number);
  }

  /** Makes room for an insertion at `row` of a full block. An append leaves the block full. */
  #addBlockAfter(number: number, row: number): void {
    const isAppend = row === BLOCK_ROWS_MAX && number === this.blocks.length - 1;
    if (isAppend) this.extend('tail');
    else this.split(number);
    const next = this.blocks[number + 1]!;
    this.#index!.addBlock(next);
    this.#index!.moveRows(next, this.blocks[number]!.id, next.id);
    this.#firstScores.splice(number + 1, 0, isAppend ? 0 : next.number(0));
    this.#ranks = null;
  }

  /** Updates the index from the removed or the remaining members, whichever are fewer. */
  #unindexRange(start: number, end: number): void {
    const remaining = this.size - (end - start);
    if (remaining >= end - start) {
      this.visit(start, end, (block, from, to) => this.#index!.removeRows(block, from, to));
      return;
    }
    const index = new MemberIndex(remaining);
    const add: RowVisitor = (block, from, to) => {
      index.setBlock(block);
      index.addRows(block, from, to);
    };
    this.visit(0, start, add);
    this.visit(end, this.size, add);
    this.#index = index;
  }

  /** Removes rows that are no longer in the index. */
  #removeUnindexed(number: number, row: number, count: number): void {
    const { blocks } = this;
    const isInOneBlock = row + count <= blocks[number]!.rows;
    this.removeRows(number, row, count);
    if (this.#index === null) return;
    if (this.size < INDEXED_ROWS_MIN) {
      this.#rebuildAsOneBlock(ROW_LAYOUT.names);
      this.#index = null;
      return;
    }
    if (isInOneBlock) this.#ranks?.addRows(number, -count);
    else this.#ranks = null;
    if (row === 0 || !isInOneBlock) {
      const shortened = row === 0 ? number : number + 1;
      if (shortened < blocks.length) this.#firstScores[shortened] = blocks[shortened]!.number(0);
    }
    if (!isInOneBlock) this.#mergeIfSmall(number + 1);
    this.#mergeIfSmall(number);
    this.#mergeIfSmall(number - 1);
  }

  #mergeIfSmall(number: number): void {
    if (number < 0 || number + 1 >= this.blocks.length) return;
    const block = this.blocks[number]!;
    const next = this.blocks[number + 1]!;
    if (block.rows + next.rows > MERGED_ROWS_MAX) return;
    this.#index!.moveRows(next, next.id, block.id);
    this.mergeWithNext(number);
  }

  #addIndex(expected: number): void {
    const block = this.#rebuildAsOneBlock(ROW_LAYOUT.taggedNames);
    tagRows(block);
    this.#index = new MemberIndex(expected);
    this.#index.addBlock(block);
    this.#index.addRows(block, 0, block.rows);
  }

  #rebuildAsOneBlock(layout: RowLayout): RowBlock {
    const block = this.joinBlocks(layout);
    this.#firstScores.length = 1;
    this.#ranks = null;
    return block;
  }
}

function tagRows(block: RowBlock): void {
  for (let row = 0; row < block.rows; row++) {
    block.setTag(row, memberHash(block.cell(row, NAME, memberSpan)));
  }
}

/** The first row that is not below (score, member). */
function lowerBound(block: RowBlock, member: RowCell, score: number): number {
  let low = 0;
  let high = block.rows;
  if (high > 0 && block.number(high - 1) < score) return high;
  while (low < high) {
    const middle = (low + high) >>> 1;
    const other = block.number(middle);
    if (other < score || (other === score && block.compare(middle, member) < 0)) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Binary search for the first number in [from, to) that fails the test, or else `to`. */
function partitionPoint(from: number, to: number, isBelow: (at: number) => boolean): number {
  let low = from;
  let high = to;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (isBelow(middle)) low = middle + 1;
    else high = middle;
  }
  return low;
}
