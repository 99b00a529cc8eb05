// The base of this member's log: the newest durable snapshot. It is replaced by this member's own
// snapshots (snapshotter.ts) and by those of other members (state-transfer.ts), one at a time,
// and never goes back.

import { assert } from '../../../base/assert.js';
import type { SnapshotMeta } from '../../raft/types.js';

export class SnapshotBase {
  /** Metadata of the base snapshot, or null. It lags behind the store during a replacement. */
  meta: SnapshotMeta | null;
  /** Incremented whenever a received snapshot starts to replace the data. */
  generation = 0;
  /** Another member's data is replacing this member's. */
  adopting = false;
  /** True after shutdown. No work may start, because a restarted node may own the files. */
  closed = false;
  readonly #directory: { readonly isDeleted: boolean };
  #changeQueue: Promise<unknown> = Promise.resolve();
  #pendingChanges = 0;

  /** `meta` describes the snapshot found on disk. */
  constructor(meta: SnapshotMeta | null, directory: { readonly isDeleted: boolean }) {
    this.meta = meta;
    this.#directory = directory;
  }

  /** True if the data directory is gone, so that no file can replace the base. */
  get isDeleted(): boolean {
    return this.#directory.isDeleted;
  }

  get isChanging(): boolean {
    return this.#pendingChanges > 0;
  }

  /** Runs `work` after the changes that were begun before it. */
  change(work: () => Promise<void>): Promise<void> {
    this.#pendingChanges++;
    const done = this.#changeQueue.then(work).finally(() => this.#pendingChanges--);
    this.#changeQueue = done.catch(() => {});
    return done;
  }

  /** Call when a received snapshot is accepted. It invalidates local snapshots in progress. */
  beginAdoption(): void {
    assert(!this.adopting, 'one received snapshot is installed at a time');
    this.generation++;
    this.adopting = true;
  }

  /** Like change(), for the received snapshot. */
  async adopt(work: () => Promise<void>): Promise<void> {
    await this.change(work);
    this.adopting = false;
  }

  /** Resolves when no change is under way. */
  async idle(): Promise<void> {
    await this.#changeQueue;
  }
}
