// The blocks of a collection that is not packed: their totals, their spare capacity and
// copy-on-write. Subclasses decide which row goes into which block. No result depends on that.
// Invariants: a block is empty, or lacks a buffer of its own, only if it is the only block.

import { BlockHistory } from './block-history.js';
import { type CopyMeter, copyOnWrite, share, unshare } from './copy-on-write.js';
import { NAME, RowBlock, type RowLayout } from './row-block.js';
import { OldBlock } from './undo/old-block.js';
import { OldChunks } from './undo/old-chunks.js';
import type { UndoLog, UndoStep } from './undo/undo-log.js';

/** Receives the rows [from, to) of a block. It must not change the collection. */
export type RowVisitor = (block: RowBlock, from: number, to: number) => void;

/** A table gets an index above this size. Up to it, a linear search is about as fast. */
export const UNINDEXED_ROWS_MAX = 128;
/** A table drops its index below this size. */
export const INDEXED_ROWS_MIN = 65;

export abstract class RowStore implements UndoStep {
  /** The number of rows. */
  size = 0;
  /** The totals of the blocks' fields with the same names. */
  textBytes = 0;
  padding = 0;
  #blocks: RowBlock[];
  /** Set from `saveTo` until the savepoint ends. */
  #oldBlocks: OldChunks<RowBlock> | null = null;
  /** They replace the blocks in a snapshot's view. */
  #histories: BlockHistory[] | null = null;

  constructor(block: RowBlock) {
    this.#blocks = [block];
    this.#count(block);
  }

  /** In row order. Only subclasses may change a block, between `beginEdit` and `endEdit`. */
  get blocks(): readonly RowBlock[] {
    return this.#blocks;
  }

  /** Derives everything else in this object from the blocks again. */
  protected abstract reindex(): void;

  /** Whether everything else in this object is cheap to derive from its only block. */
  protected abstract get isSmall(): boolean;

  /** Visits the rows [start, end), which must be within [0, size]. */
  abstract visit(start: number, end: number, visitor: RowVisitor): void;

  /** The block that a record can hold in place of this object, or null. */
  inlineBlock(): RowBlock | null {
    if (this.blocks.length > 1 || !this.isSmall || !this.blocks[0]!.isSelfContained) return null;
    return this.#writableBlock(0);
  }

  /** Makes the rows independent of any record, and frees excess capacity at both ends. */
  keep(): void {
    const { blocks } = this;
    const slack = blocks.length === 1 ? 0 : this.#endSlack;
    blocks[0]!.keep(slack);
    if (blocks.length > 1) blocks[blocks.length - 1]!.keep(slack);
  }

  /** Ends the use of a copy, which saves the original from cloning its blocks. */
  release(): void {
    unshare(this.#blocks);
    for (const history of this.#histories ?? []) history.release();
    this.#histories = null;
  }

  /** Makes the savepoint's rollback restore the present rows. */
  saveTo(undo: UndoLog): void {
    this.#oldBlocks = new OldChunks(undo, saveBlock);
    undo.add(this);
  }

  endUndo(): void {
    this.#oldBlocks = null;
  }

  rollBack(): void {
    const oldBlocks = this.#oldBlocks!;
    this.#oldBlocks = null;
    this.#blocks = oldBlocks.restore(this.#blocks);
    this.size = 0;
    this.textBytes = 0;
    this.padding = 0;
    for (const block of this.#blocks) this.#count(block);
    this.reindex();
  }

  /** For a frozen view: the original logs its edits from now on, instead of cloning its blocks. */
  useUndoLogs(meter: CopyMeter, firstTurn: number): void {
    this.#histories = this.blocks.map(
      (block, at) => new BlockHistory(block, meter, firstTurn + at),
    );
    this.#blocks = [];
  }

  /** The blocks in order, also of a view with undo logs. Each is valid until the next is read. */
  readBlocks(): Iterable<RowBlock> {
    return this.#histories === null ? this.blocks : openEach(this.#histories);
  }

  /** Random access to a view with undo logs. The view holds the block until `release`. */
  protected openBlock(number: number): RowBlock {
    return this.#histories![number]!.hold();
  }

  /** The rows must not change during the iteration. */
  *names(): IterableIterator<string> {
    for (const block of this.readBlocks()) {
      for (let row = 0; row < block.rows; row++) yield block.text(row, NAME);
    }
  }

  /** Gives `copy` the same rows, and returns it. */
  protected shareWith<T extends RowStore>(copy: T): T {
    const first = this.blocks[0]!;
    copy.#blocks = first.ownsBuffer ? share(this.blocks) : [first.clone()];
    copy.size = this.size;
    copy.textBytes = this.textBytes;
    copy.padding = this.padding;
    return copy;
  }

  /** Returns a writable block. The totals exclude it until `endEdit`. */
  protected beginEdit(number: number): RowBlock {
    const block = this.#writableBlock(number);
    this.#discount(block);
    return block;
  }

  protected endEdit(number: number): void {
    const block = this.blocks[number]!;
    this.#count(block);
    if (number > 0 && number < this.blocks.length - 1) block.keep();
  }

  /** Adds an empty block beside the full one at an end. Returns the new block's number. */
  protected extend(end: 'head' | 'tail'): number {
    const { blocks } = this;
    const full = blocks[end === 'head' ? 0 : blocks.length - 1]!;
    full.seal();
    const capacity = Math.min(full.length + (full.length >> 5), this.#endSlack);
    const number = end === 'head' ? 0 : blocks.length;
    this.#insertBlock(number, RowBlock.empty(full.layout, capacity));
    return number;
  }

  /** Moves the second half of a block's rows into a new block after it. */
  protected split(number: number): void {
    const block = this.beginEdit(number);
    const next = RowBlock.empty(block.layout, Math.ceil(0.625 * block.length));
    next.append(block, block.rows >> 1, block.rows);
    block.remove(block.rows >> 1, block.rows);
    block.keep();
    this.#insertBlock(number + 1, next);
    this.endEdit(number);
    this.endEdit(number + 1);
  }

  protected mergeWithNext(number: number): void {
    const next = this.blocks[number + 1]!;
    this.beginEdit(number).append(next, 0, next.rows);
    this.dropBlocks(number + 1, 1);
    this.endEdit(number);
  }

  /** Removes blocks with their rows. At least one block must remain. */
  protected dropBlocks(number: number, count: number): void {
    this.#oldBlocks?.beforeSplice(this.#blocks);
    for (const block of this.#blocks.splice(number, count)) this.#discount(block);
  }

  /** Moves all rows into one new block, and returns it. */
  protected joinBlocks(layout: RowLayout): RowBlock {
    const block = RowBlock.empty(layout, this.#blocks[0]!.length);
    for (const old of this.#blocks) block.append(old, 0, old.rows);
    this.#oldBlocks?.beforeSplice(this.#blocks);
    this.#oldBlocks?.noteNew(block);
    this.#blocks = [block];
    return block;
  }

  /** Drops the empty blocks and merges neighbours, in one pass. */
  protected compactBlocks(mayMerge: (block: RowBlock, next: RowBlock) => boolean): void {
    const old = this.#blocks;
    this.#oldBlocks?.beforeSplice(old);
    const blocks: RowBlock[] = [];
    this.#blocks = blocks;
    for (const block of old) {
      if (block.rows === 0) continue;
      const last = blocks.push(block) - 1;
      if (last > 0 && mayMerge(blocks[last - 1]!, block)) this.mergeWithNext(last - 1);
    }
    if (blocks.length === 0) blocks.push(old[0]!);
  }

  #insertBlock(number: number, block: RowBlock): void {
    this.#oldBlocks?.beforeSplice(this.#blocks);
    this.#oldBlocks?.noteNew(block);
    this.#blocks.splice(number, 0, block);
  }

  #writableBlock(number: number): RowBlock {
    return this.#oldBlocks?.writable(this.#blocks, number) ?? copyOnWrite(this.#blocks, number);
  }

  /** Removes `count` rows, starting in a block at `row`. */
  protected removeRows(number: number, row: number, count: number): void {
    const { blocks } = this;
    let next = number;
    let left = count;
    if (row > 0 || count === this.size) {
      const end = Math.min(blocks[number]!.rows, row + count);
      this.beginEdit(number).remove(row, end);
      this.endEdit(number);
      left -= end - row;
      next++;
    }
    let whole = 0;
    while (left > 0 && blocks[next + whole]!.rows <= left) left -= blocks[next + whole++]!.rows;
    if (whole > 0) this.dropBlocks(next, whole);
    if (left === 0) return;
    this.beginEdit(next).remove(0, left);
    this.endEdit(next);
  }

  /** Visits `count` rows, starting in a block at `row`. */
  protected visitRows(number: number, row: number, count: number, visitor: RowVisitor): void {
    for (let next = number, from = row, left = count; left > 0; next++, from = 0) {
      const block = this.blocks[next]!;
      const to = Math.min(block.rows, from + left);
      visitor(block, from, to);
      left -= to - from;
    }
  }

  /** The spare capacity allowed in the first and the last block, where most edits happen. */
  get #endSlack(): number {
    return Math.floor(this.textBytes / 4) + 2 * this.size;
  }

  #count(block: RowBlock): void {
    this.size += block.rows;
    this.textBytes += block.textBytes;
    this.padding += block.padding;
  }

  #discount(block: RowBlock): void {
    this.size -= block.rows;
    this.textBytes -= block.textBytes;
    this.padding -= block.padding;
  }
}

function saveBlock(block: RowBlock): OldBlock {
  return new OldBlock(block);
}

function* openEach(histories: readonly BlockHistory[]): IterableIterator<RowBlock> {
  for (const history of histories) {
    const block = history.open();
    try {
      yield block;
    } finally {
      unshare([block]);
    }
  }
}
