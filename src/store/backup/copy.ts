// Interfaces for streaming a member's snapshot and log into a backup. They have a local
// implementation (replica/snapshots/data-copies.ts) and a remote one (cli/backup/remote-copy.ts).

import type { LogPosition } from './moment.js';
import type { SegmentRange } from './names.js';

/** Describes the copied snapshot and the member that it came from. */
export interface CopyMetadata extends LogPosition {
  /** Id of the cluster. */
  readonly cluster: string;
  /** Id of the timeline, if the cluster has had a disaster recovery. */
  readonly timeline?: string;
  /** Comma-separated ids of the timelines that it supersedes. Missing before version 0.5.0. */
  readonly ancestors?: string;
  /** The last entry that the timeline shares with its parent. Missing before version 0.5.0. */
  readonly forkIndex?: number;
  /** Id of the member. */
  readonly node: string;
  /** The member's Helios version. */
  readonly program: string;
  /** Snapshot time, as Unix time in ms. */
  readonly time: number;
  readonly bytes: number;
  /** Digest of the replicated state at the snapshot. */
  readonly digest: string;
  /** The last entry that belongs to the copy. */
  readonly through: number;
}

export interface CopiedSegment extends SegmentRange {
  /** A segment of the log (storage/segment.ts). */
  readonly bytes: Uint8Array;
}

/** Reads a member's log. The member retains the entries that have not been read yet. */
export interface LogCopy {
  /** Index of the last available entry. It is fixed while a full backup is being taken. */
  readonly end: number;
  /**
   * Reads at least one entry following `after`, which must be before `end`. Rejects with E_LOG_GAP
   * if the entries were compacted, or the log does not match at `after`.
   */
  log(after: LogPosition): Promise<CopiedSegment>;
  close(): void;
}

export interface DataCopy extends LogCopy {
  readonly facts: CopyMetadata;
  /** Streams the snapshot. Each chunk is valid only until the next is requested. */
  snapshot(): AsyncIterable<Uint8Array>;
}
