// The agent's calls for reading and restoring a node's data, and for setting it aside.

import type { TimedIndex } from '../../store/backup/moment.js';

export interface DataSummary {
  /** Empty if the files do not say. */
  readonly cluster: string;
  /** It may not have been acknowledged. Null if there is none. */
  readonly lastWrite: TimedIndex | null;
  /** The feature level of the snapshot; 0 without one. */
  readonly snapshotLevel: number;
  /** Why some files cannot be read; empty if all can. */
  readonly damage: string;
  /** The damaged files may contain writes after `lastWrite`. */
  readonly mayHideWrites: boolean;
}

/** The cluster that a restore has created for a shard, and where its data came from. */
export interface RestoreOrigin {
  /** The ID of the new cluster. */
  readonly cluster: string;
  /** The cluster that the data comes from; empty if it is unknown. */
  readonly source: string;
  readonly last: TimedIndex;
  /** The source reached --at, so its later writes were not asked for. */
  readonly hasReachedPoint?: boolean;
  /** Of a source that is a single file. */
  readonly checksum?: string | undefined;
}

/** What each host remembers of the latest restore. */
export interface RestoreRecord {
  /** The start of the restore, in ISO 8601. */
  readonly startedAt: string;
  /** The options that select its data, such as `--restore --at 7`. */
  readonly request: string;
  readonly shards: readonly number[];
  /** The shards whose data is in place. Their nodes may have accepted writes since. */
  readonly installed: readonly number[];
  /** By shard, once its data is in place. Missing if a version before 0.9.0 ran the restore. */
  readonly origins?: Readonly<Record<number, RestoreOrigin>>;
  /** The restored mail is on hold, so mail nodes may start. */
  readonly isFinished: boolean;
}

export interface DataPaths {
  readonly data: string;
  readonly raft: string;
  /** Empty unless backups go to a directory. */
  readonly backups: string;
}

export interface DataCalls {
  /** Null if the node has no data. */
  summarizeData(paths: DataPaths): DataSummary | null;
  restoreRecord(): RestoreRecord | null;
  saveRestoreRecord(record: RestoreRecord | null): void;
  /** Also disables the service, so that a reboot does not start it before the next installation. */
  stopService(service: string): void;
  /** Creates the service user's home, as systemd does at the first start. */
  createHome(): void;
  /** After becomeServiceUser(). Returns the folder that has the data; empty if there was none. */
  setDataAside(paths: DataPaths, name: string): string;
  /** After becomeServiceUser(). `contents` is base64. */
  appendData(path: string, contents: string): void;
  /** After becomeServiceUser(). Syncs the new data, and then deletes the marker file. */
  finishData(paths: DataPaths, marker: string): void;
}
