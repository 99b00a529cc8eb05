// The base of this member's log: the newest durable snapshot. It is replaced by this member's own
// snapshots (own-snapshots.ts) and by those of other members (state-transfer.ts), one at a time,
// and never goes back.

import type { SnapshotMeta } from '../../raft/types.js';
import type { GroupContext } from '../group-context.js';
import type { Integrity } from './integrity.js';

/** What own, served and received snapshots all need. */
export interface SnapshotParts extends GroupContext {
  readonly integrity: Integrity;
  readonly base: SnapshotBase;
}

export class SnapshotBase {
  /**
   * What the base stands for; null if there is none. While the base is being replaced, the store
   * may have the new file already.
   */
  meta: SnapshotMeta | null;
  /** Counts the snapshots of other members that replaced the data, or are about to. */
  generation = 0;
  /** Another member's data is replacing this member's. */
  adopting = false;
  /** The files belong to the node's next life: nothing may be begun. */
  closed = false;
  #changes: Promise<unknown> = Promise.resolve();

  /** `meta`: of the snapshot found on disk. */
  constructor(meta: SnapshotMeta | null) {
    this.meta = meta;
  }

  /** Runs `work` after the changes that were begun before it. */
  change(work: () => Promise<void>): Promise<void> {
    const done = this.#changes.then(work);
    this.#changes = done.catch(() => {});
    return done;
  }

  /** As change(), for another member's data. Snapshots of the old data may not become the base. */
  async adopt(work: () => Promise<void>): Promise<void> {
    this.generation++;
    this.adopting = true;
    await this.change(work);
    this.adopting = false;
  }

  /** Resolves when no change is under way. */
  async idle(): Promise<void> {
    await this.#changes;
  }
}
