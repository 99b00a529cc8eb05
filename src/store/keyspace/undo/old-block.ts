// The rows that a block had when a savepoint first edited it: a log of the edits, or a copy once
// that is smaller.

import { type EditLog, editBytes, withEdit, withoutEdits } from '../edit-log.js';
import type { EditObserver, RowBlock } from '../row-block.js';
import type { OldChunk } from './old-chunks.js';

/** Copying even a small block takes longer than logging a few edits. */
const LOG_BYTES_MIN = 1024;

export class OldBlock implements EditObserver, OldChunk<RowBlock> {
  #block: RowBlock;
  #log: EditLog | null = null;
  #logBytes = 0;
  #isCopy = false;
  #isOpened = false;

  constructor(block: RowBlock) {
    this.#block = block;
  }

  beforeEdit(row: number, removed: number, added: number): void {
    if (this.#isCopy) return;
    const block = this.#block;
    this.#logBytes += editBytes(block, row, removed);
    if (this.#logBytes > LOG_BYTES_MIN && this.#logBytes > block.length) this.detach();
    else this.#log = withEdit(this.#log, block, row, removed, added);
  }

  detach(): void {
    if (this.#isCopy) return;
    this.#block = withoutEdits(this.#block, this.#log);
    this.#block.seal();
    this.#log = null;
    this.#isCopy = true;
  }

  /** After COPY, several keys open the same block. */
  open(): RowBlock {
    this.detach();
    if (this.#isOpened) this.#block.sharers++;
    this.#isOpened = true;
    return this.#block;
  }
}
