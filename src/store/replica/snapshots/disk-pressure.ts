// Decides when a member compacts its log because its disk is filling up. It has to start early:
// the new snapshot needs space before the old files are deleted, and writes continue meanwhile.

/** All in bytes. */
export interface DiskUsage {
  readonly free: number;
  /** Free space above `disk_free_min`; negative below it. */
  readonly spare: number;
  readonly log: number;
  readonly history: number;
  readonly snapshot: number;
  /** Estimated size of a snapshot taken now. */
  readonly nextSnapshot: number;
}

/** A compaction must free this many bytes, and this share of what it writes. */
const GAIN_BYTES_MIN = 2 ** 20;
const GAIN_SHARE_MIN = 0.25;
/** Safety factor, in case the next snapshot is larger than estimated. */
const SIZE_MARGIN = 1.1;

/** The log and its history take more than half of the space that they could grow into. */
export function isDiskLow({ spare, log, history, nextSnapshot }: DiskUsage): boolean {
  return spare - nextSnapshot < log + history;
}

/** A new snapshot fits on the disk and frees enough space to be worth writing. */
export function compactionHelps({ free, log, snapshot, nextSnapshot }: DiskUsage): boolean {
  const gain = log + snapshot - nextSnapshot;
  return (
    gain >= Math.max(GAIN_BYTES_MIN, GAIN_SHARE_MIN * nextSnapshot) &&
    free > SIZE_MARGIN * nextSnapshot
  );
}

/**
 * With more data, a snapshot would no longer fit by the time that the log is worth compacting. The
 * retries of a backlog would then fill the disk, and nothing could free it.
 */
export function isCompactionAtRisk({ spare, history, nextSnapshot }: DiskUsage): boolean {
  return spare + history < (SIZE_MARGIN + GAIN_SHARE_MIN) * nextSnapshot;
}

/** Undo copies are removed this many bytes before the lack of space would affect clients. */
const UNDO_HEADROOM_BYTES = 64 * 2 ** 20;

export function needsUndoSpace(use: DiskUsage): boolean {
  return isCompactionAtRisk({ ...use, history: 0, spare: use.spare - UNDO_HEADROOM_BYTES });
}
