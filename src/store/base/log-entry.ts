// The types of a Raft log entry. store/storage/record.ts encodes them.

/**
 * `batch` has writes of clients. `noop` starts a leader's term. `config` has a membership. `tick`
 * only advances the replicated time. At a `checkpoint` all members take a snapshot and compare
 * their data.
 */
export type EntryKind = 'batch' | 'noop' | 'config' | 'tick' | 'checkpoint';

/** Consecutive writes of clients, in the order of the payload. */
export interface WriteRun {
  /** Sequence number of the first write, from 1. */
  readonly firstSeq: number;
  readonly count: number;
  /**
   * For a transaction with WATCH (`count` is then 1), the log index after which a change to a
   * watched key aborts it. Otherwise 0.
   */
  readonly watchIndex: number;
  /** Number of the user who made the writes (store/machine/acl/users.ts). */
  readonly user: number;
}

/** Consecutive writes that one node process received from its clients. */
export interface OriginRun extends WriteRun {
  /** Name of the node that received the writes from its clients (store/machine/origins.ts). */
  readonly node: string;
  /** Increases with each start of that node, so that sequence numbers are never reused. */
  readonly incarnation: number;
}

/** Limits on Keyspace.bytes, which the leader sets for the writes of an entry. */
export interface MemoryLimits {
  /** Writes that may grow the data are refused above this size. */
  readonly refuseAbove: number;
  /** The smallest capacity among the voters. */
  readonly hard: number;
  /** The smallest disk capacity among the voters (Keyspace.diskLimit). Absent means 0. */
  readonly disk?: number;
}

/** An entry as the state machine sees it. The payload never changes. */
export interface LogRecord {
  readonly index: number;
  readonly term: number;
  readonly kind: EntryKind;
  /** Replicated time in Unix ms. The leader sets it, and it never decreases between entries. */
  readonly time: number;
  /** Random seed set by the leader, an integer in [0, 2^48). */
  readonly seed: number;
  /** True if the leader found memory exhausted: all members then refuse writes that need more. */
  readonly outOfMemory: boolean;
  /** Only in batches, from feature level 4 on. */
  readonly memoryLimits?: MemoryLimits | undefined;
  /**
   * The leader's commit index when it made the entry, from feature level 5 on. A restart applies
   * the log up to there without waiting for a leader. The state machine ignores it.
   */
  readonly commitIndex?: number | undefined;
  readonly runs: readonly OriginRun[];
  /**
   * For `batch`, the writes counted by `runs`, as RESP (store/machine/payload.ts). For `config`,
   * the membership as JSON. Otherwise empty.
   */
  readonly payload: Uint8Array;
}

/** An entry with its encoded form, which is made once and then both written and sent. */
export interface LoggedRecord {
  readonly record: LogRecord;
  readonly bytes: Buffer;
}
