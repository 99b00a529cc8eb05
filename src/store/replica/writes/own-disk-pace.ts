// A leader applies committed entries before it appends the next, because its clients then add their
// next writes to that entry. But it applies only what is on its own disk. If that disk is slower
// than the quorum's, the other members' clients must not wait for it.

import type { RaftCore } from '../../raft/core.js';
import { ENTRY_OVERHEAD_BYTES } from '../../storage/log-tail.js';

/** A healthy disk finishes within this time of the quorum, and waiting for it keeps batches large. */
const WAIT_MS_MAX = 5;
/** Limits the memory of committed entries that wait for the disk. */
const UNAPPLIED_BYTES_MAX = 16 * 2 ** 20;

type ApplyProgress = Pick<
  RaftCore<unknown>,
  'commitIndex' | 'applicableIndex' | 'appliedIndex' | 'unappliedBytes'
>;

export class OwnDiskPace {
  readonly #core: ApplyProgress;
  /** Since when the disk has been behind the commit index, in monotonic ms. */
  #behindSince: number | null = null;

  constructor(core: ApplyProgress) {
    this.#core = core;
  }

  /** True to delay the next entry. Call it in each turn. */
  awaitsApply(now: number): boolean {
    const { commitIndex, applicableIndex, appliedIndex } = this.#core;
    this.#behindSince = applicableIndex < commitIndex ? (this.#behindSince ?? now) : null;
    if (appliedIndex < applicableIndex) return true;
    if (this.#behindSince === null) return false;
    if (now - this.#behindSince < WAIT_MS_MAX) return true;
    return this.#core.unappliedBytes(commitIndex, ENTRY_OVERHEAD_BYTES) > UNAPPLIED_BYTES_MAX;
  }
}
