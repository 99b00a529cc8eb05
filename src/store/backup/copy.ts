// The data of a member while it is copied. The member itself has it
// (replica/snapshots/data-copies), or a connection to it (cli/admin/remote-copy).

import type { Position } from './moment.js';
import type { Piece } from './names.js';

/** The snapshot of the copy, and who made it. */
export interface CopyFacts extends Position {
  /** Id of the cluster. */
  readonly cluster: string;
  /** Id of the timeline, if the cluster has had a disaster recovery. */
  readonly timeline?: string;
  /** Id of the member. */
  readonly node: string;
  /** Version of its program. */
  readonly program: string;
  /** Of the snapshot, ms since 1970. */
  readonly time: number;
  readonly bytes: number;
  /** Of the whole state, as the members compare it. */
  readonly digest: string;
  /** The last entry that belongs to the copy. */
  readonly through: number;
}

export interface LogPiece extends Piece {
  /** A segment of the log (storage/segment.ts). */
  readonly bytes: Uint8Array;
}

/** The log of a member while it is copied. The member keeps what was not read yet. */
export interface LogCopy {
  /** The last entry there is; for a backup that is being made, the last that belongs to it. */
  readonly end: number;
  /**
   * The next entries, at least one, if `after` is before the end. Rejects with E_LOG_GAP if the
   * member does not have them any more, or another entry in that place.
   */
  log(after: Position): Promise<LogPiece>;
  close(): void;
}

export interface DataCopy extends LogCopy {
  readonly facts: CopyFacts;
  /** The bytes of the snapshot. A chunk is not valid any more when the next one is asked for. */
  snapshot(): AsyncIterable<Uint8Array>;
}
