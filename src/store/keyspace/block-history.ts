// Keeps the rows that a block had at one moment, as an undo log of its later edits. With
// copy-on-write, one small write to each block would double the memory of a collection.

import { type CopyMeter, unshare } from './copy-on-write.js';
import { type EditLog, editBytes, withEdit, withoutEdits } from './edit-log.js';
import type { EditObserver, RowBlock } from './row-block.js';

/**
 * A copy of the block replaces the log when the log reaches a share of the block's size. Blocks
 * take turns among these shares, so that evenly spread writes do not copy all of them at once.
 */
const LOG_PERCENTAGES = [30, 35, 40, 45, 50, 55, 60];

export class BlockHistory implements EditObserver {
  readonly #meter: CopyMeter;
  readonly #logPercentage: number;
  #block: RowBlock;
  #latest: EditLog | null = null;
  #logBytes = 0;

  /** Takes over one holder's share of the block. `turn` selects one of LOG_PERCENTAGES. */
  constructor(block: RowBlock, meter: CopyMeter, turn: number) {
    this.#logPercentage = LOG_PERCENTAGES[turn % LOG_PERCENTAGES.length]!;
    this.#block = block;
    this.#meter = meter;
    // After COPY, the block can have another key's history. This one then keeps its share.
    if (block.observer !== null) return;
    block.observer = this;
    unshare([block]);
  }

  beforeEdit(row: number, removed: number, added: number): void {
    const block = this.#block;
    const bytes = editBytes(block, row, removed);
    if (this.#logBytes + bytes > (this.#logPercentage * block.length) / 100) {
      this.detach();
      return;
    }
    this.#logBytes += bytes;
    this.#meter.count(bytes);
    this.#latest = withEdit(this.#latest, block, row, removed, added);
  }

  detach(): void {
    this.#block.observer = null;
    this.#block = withoutEdits(this.#block, this.#latest);
    this.#block.seal();
    this.#latest = null;
    this.#meter.count(this.#block.length - this.#logBytes);
  }

  /** Returns a block with the original rows, but without their tags. The caller unshares it. */
  open(): RowBlock {
    if (this.#latest !== null) return withoutEdits(this.#block, this.#latest);
    this.#block.sharers++;
    return this.#block;
  }

  /** Like `open`, but the block stays valid until `release`. */
  hold(): RowBlock {
    if (this.#block.observer === this) this.detach();
    return this.#block;
  }

  release(): void {
    if (this.#block.observer === this) this.#block.observer = null;
    else unshare([this.#block]);
  }
}
