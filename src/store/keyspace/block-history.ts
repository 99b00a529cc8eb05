// Keeps the rows that a block had at one moment, as an undo log of its later edits. With
// copy-on-write, one small write to each block would double the memory of a collection.

import { type CopyMeter, unshare } from './copy-on-write.js';
import { type EditObserver, NAME, type RowBlock, VALUE } from './row-block.js';

/**
 * A copy of the block replaces the log when the log reaches a share of the block's size. Blocks
 * take turns among these shares, so that evenly spread writes do not copy all of them at once.
 */
const LOG_PERCENTAGES = [30, 35, 40, 45, 50, 55, 60];
/** The heap that an undo record takes, besides the characters of its cells. */
const RECORD_BYTES = 112;

interface UndoRecord {
  readonly earlier: UndoRecord | null;
  readonly row: number;
  /** The number of rows that the edit has put at `row`. */
  readonly added: number;
  /** The row that was there before. The name is null if the edit removed none. */
  readonly name: string | null;
  readonly value: string;
  readonly number: number;
}

export class BlockHistory implements EditObserver {
  readonly #meter: CopyMeter;
  readonly #logPercentage: number;
  #block: RowBlock;
  #latest: UndoRecord | null = null;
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
    let bytes = Math.max(1, removed) * RECORD_BYTES;
    for (let at = row; at < row + removed; at++) bytes += block.rowLength(at);
    if (this.#logBytes + bytes > (this.#logPercentage * block.length) / 100) {
      this.detach();
      return;
    }
    this.#logBytes += bytes;
    this.#meter.count(bytes);
    if (removed === 0) {
      this.#latest = { earlier: this.#latest, row, added, name: null, value: '', number: 0 };
    }
    for (let at = row + removed - 1; at >= row; at--) {
      this.#latest = {
        earlier: this.#latest,
        row: at,
        added: at === row ? added : 0,
        name: block.text(at, NAME),
        value: block.width === 2 ? block.text(at, VALUE) : '',
        number: block.number(at),
      };
    }
  }

  detach(): void {
    this.#block.observer = null;
    this.#block = this.#restore();
    this.#block.seal();
    this.#latest = null;
    this.#meter.count(this.#block.length - this.#logBytes);
  }

  /** Returns a block with the original rows, but without their tags. The caller unshares it. */
  open(): RowBlock {
    if (this.#latest !== null) return this.#restore();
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

  #restore(): RowBlock {
    const block = this.#block.clone();
    for (let undo = this.#latest; undo !== null; undo = undo.earlier) {
      const { row, added, name, value, number } = undo;
      if (added === 1 && name !== null) {
        block.replace(row, NAME, name);
        if (block.width === 2) block.replace(row, VALUE, value);
        block.setNumber(row, number);
        continue;
      }
      if (added > 0) block.remove(row, row + added);
      if (name !== null) block.insert(row, name, value, number);
    }
    return block;
  }
}
