// A large value as a snapshot will write it, with the memory that later changes to the value cost.

import type { CopyMeter } from './copy-on-write.js';
import type { StreamValue } from './stream.js';
import { frozenView, type LargeValue } from './value.js';

/** The objects of a view that has no copies yet. */
const VIEW_BYTES = 768;

export class SnapshotView implements CopyMeter {
  /** Read its rows with `readBlocks`. */
  readonly value: LargeValue;
  readonly #total: CopyMeter;
  readonly #originalStream: StreamValue | null = null;
  #bytes = 0;

  /** `total` includes this view's memory until `release`. `slot` staggers the undo logs of keys. */
  constructor(original: LargeValue, total: CopyMeter, slot: number) {
    const value = frozenView(original);
    this.value = value;
    this.#total = total;
    this.count(VIEW_BYTES);
    if (value.type !== 'stream') value.rows!.useUndoLogs(this, slot);
    if (original.type === 'stream') {
      original.copyMeter = this;
      this.#originalStream = original;
    }
  }

  count(bytes: number): void {
    this.#bytes += bytes;
    this.#total.count(bytes);
  }

  release(): void {
    if (this.value.type === 'stream') this.#originalStream!.copyMeter = null;
    else this.value.rows!.release();
    this.count(-this.#bytes);
  }
}
