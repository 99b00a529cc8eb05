// The server's interface to the Raft group, implemented by server-port.ts. Callbacks run in call
// order, and never synchronously.

import type { ConditionSet, MemberCondition } from '../../base/protocol/conditions.js';
import type { SetAsideLog } from '../../base/reports/set-aside-log.js';
import type { DataCopy, LogCopy } from '../backup/copy.js';
import type { MemoryLimits } from '../base/log-entry.js';
import type { Machine } from '../machine/machine.js';
import type { WriteBytes } from '../machine/payload.js';
import type { AdminOutcome } from '../peer/admin-codec.js';
import type { MemberProfile } from '../peer/handshake.js';
import type { PeerFault } from '../peer/peer-faults.js';
import type { RefusalCounts } from '../peer/refusals.js';
import type { CountedSubscription, CountKind } from '../peer/subscribers-codec.js';
import type { CertificateExpiry } from '../platform/members/member-keys.js';
import type { LeaseStatus } from '../raft/types.js';
import type { ErrorReply, Reply } from '../resp/reply.js';
import type { LatencySummary } from '../storage/latency-window.js';
import type { FenceCause } from '../storage/stable-state.js';

/** The connection that sent a write. */
export interface WriteSource {
  /** True if the client has closed or half-closed the connection. */
  readonly hasEnded: boolean;
}

/** A client's write. */
export interface PendingWrite extends WriteBytes {
  /** Missing for the node's own writes. */
  readonly source?: WriteSource | undefined;
  /**
   * If true, the write is neither sent nor resent. A copy that was sent earlier may still be
   * applied. A write whose own reply can be an empty array must not be cancelled once it is sent.
   */
  readonly isCancelled?: boolean;
  /** If true, the write does not time out once it is sent, as long as there is a leader. */
  readonly patient?: boolean;
  /** If true, the write never times out, so its outcome is known unless this node fails. */
  readonly isPersistent?: boolean;
  /** True if the write is expected to take negligible time to apply, regardless of the data. */
  readonly isQuick?: boolean;
  /** The time to apply a small write of this kind, in script calls. Default: 0, like a SET */
  readonly cost?: number;
  /** Called right before this write is applied here: reads queued before it can run. */
  beforeApply(): void;
  /** Exactly one of onApplied and onFailed is called. */
  onApplied(reply: Reply): void;
  onFailed(error: ErrorReply): void;
}

export interface PendingRead {
  /** A check of the node itself. It gets its own request, so that no client waits behind it. */
  readonly isBackground?: true;
  /** Runs the read speculatively while the read index request is in flight. */
  runEarly?(): void;
  /**
   * Called when reading the local state is linearizable. If `earlyCounts`, the speculative result
   * is valid too.
   */
  onReadable(earlyCounts: boolean): void;
  onFailed(error: ErrorReply): void;
}

/** The profile fields are empty until the member has connected. */
export interface PeerInfo extends Pick<MemberProfile, 'httpUrl' | 'program' | 'tlsPort' | 'zone'> {
  readonly id: string;
  /** Raft address, `host:port`. */
  readonly address: string;
  /** Client address, `host:port`; empty until the member has connected. */
  readonly respAddress: string;
  readonly connected: boolean;
  /** Connected, but the leader gets no replies. */
  readonly unresponsive?: boolean;
  /** The member's conditions; `listedFitness` interprets them. */
  readonly conditions?: readonly MemberCondition[];
  /** True if clients should not be sent to the member, even if it is connected. */
  readonly withdrawn?: boolean;
  /** Milliseconds since the member was last heard from; null if never. */
  readonly silentMs: number | null;
  /** The replication state on the leader; `unknown` on other nodes. */
  readonly state: string;
  readonly match: number;
  /** Entries behind the leader's last one; 0 if unknown. */
  readonly lag: number;
  /** Age of the oldest entry that the member lacks. Only the leader knows it. */
  readonly lagMs?: number | undefined;
}

/** The stages of writes are measured while this node leads. */
export type Latencies = Readonly<Record<'fsync' | keyof WriteStages, LatencySummary>>;

export interface GroupStatus {
  readonly enabled: boolean;
  readonly nodeId: string;
  readonly role: 'Leader' | 'Follower' | 'Candidate' | 'Learner';
  readonly leaderId: string;
  /** Where clients reach the leader, `host:port`; empty if unknown. */
  readonly leaderAddress: string;
  readonly term: number;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  readonly lastIndex: number;
  readonly firstIndex: number;
  /** This node is catching up and refuses clients (lag-monitor.ts). */
  readonly behind: boolean;
  /** See PeerInfo. */
  readonly withdrawn: boolean;
  readonly voters: number;
  readonly peers: readonly PeerInfo[];
  /** Number of client writes forwarded to each leader. */
  readonly forwarded: ReadonlyMap<string, number>;
  readonly elections: number;
  readonly lease: LeaseStatus;
  /** Connections and messages that this node refused, by cause. */
  readonly peerRefusals: RefusalCounts;
  /** Nodes that are waiting for an operator to add them, with their Raft addresses. */
  readonly applicants: readonly Pick<PeerInfo, 'id' | 'address'>[];
  /** Members that refuse this node, with their reasons. */
  readonly refusedBy: ReadonlyMap<string, string>;
  /** Comparison of the members' data at checkpoints. */
  readonly integrity: IntegrityStatus;
  readonly disk: DiskStatus;
  /** Missing while the node loads its data. */
  readonly links?: MemberLinkStatus;
}

export interface MemberLinkStatus {
  readonly unreachable: readonly string[];
  readonly faults: readonly { readonly id: string; readonly fault: PeerFault }[];
  readonly certificateExpiry: CertificateExpiry | null;
}

/** Write latency by stage. */
export interface WriteStages {
  /** From arrival to the leader's log. */
  readonly queue: LatencySummary;
  /** From the leader's log to the disks of a quorum. */
  readonly commit: LatencySummary;
  /** From commit to execution on the leader. */
  readonly apply: LatencySummary;
}

/**
 * What is known of the members' digests at a checkpoint. open: too few of them. agreed: a majority
 * of voters has this member's digest. differs: a majority has another one. split: all voters'
 * digests are known, and no majority has the same.
 */
export type DigestVerdict = 'open' | 'agreed' | 'differs' | 'split';

export interface IntegrityStatus {
  /** Empty, or the digest mismatch for which this member is in quarantine. */
  readonly quarantine: string;
  /** Newest checkpoint of which this member has a digest; 0 and empty for none. */
  readonly checkpoint: number;
  readonly digest: string;
  readonly verdict: DigestVerdict;
  /** Checkpoints at which this member differed from the majority, since the start. */
  readonly mismatches: number;
  /** Checkpoints at which no majority agreed, since the start. */
  readonly splits: number;
}

export interface DiskStatus {
  /** Free space is below disk_free_min. */
  readonly full: boolean;
  /** This node cannot make anything durable now. */
  readonly stalled: boolean;
  /** More data would leave this node no room for a snapshot. */
  readonly low?: boolean;
  /** The duration of a flush if it is far above that of a quorum; otherwise 0. */
  readonly slowFlushMs?: number;
  /** The data directory was deleted while this node was running. */
  readonly deleted?: boolean;
  /** Number of stalls since start-up. */
  readonly stalls: number;
  /** This node refuses writes that need disk space. */
  readonly refusing: boolean;
  /** Infinity if unknown. */
  readonly freeBytes: number;
}

/** One member as an operator sees it. */
export interface MemberInfo extends PeerInfo {
  /** UUID of the member's data directory; empty if no leader has seen the member. */
  readonly uuid: string;
  /** Fingerprint of its public key; empty if no leader has seen it. */
  readonly key: string;
  /** `leaving`: a voter until the joint membership ends. */
  readonly role: 'voter' | 'learner' | 'leaving';
  readonly leader: boolean;
  /** If true, a learner is promoted automatically once it has caught up. */
  readonly promote: boolean;
  /** A read replica that can replace a voter. */
  readonly spare?: boolean;
  readonly priority?: number;
  /** True if the member is disconnected after a graceful shutdown. */
  readonly stopped: boolean;
}

export interface MembershipStatus {
  /** Empty while this node belongs to no cluster. */
  readonly clusterId: string;
  /** See timeline-guard.ts. The id is empty unless the cluster has been recovered. */
  readonly timeline?: {
    readonly id: string;
    readonly ancestors: readonly string[];
    /** The last entry that this timeline shares with its parent. */
    readonly forkIndex: number;
    readonly rivals: readonly string[];
  };
  /** Why this node is fenced, if it is. */
  readonly fence?: FenceCause | undefined;
  /** A member of another cluster that lists this node as a member; empty for none. */
  readonly claimedBy?: string;
  readonly setAsideLog?: SetAsideLog | undefined;
  /** UUID of this node's data directory. */
  readonly uuid: string;
  /** Whether this node is a full member; see Admission of the core. */
  readonly standing: 'new' | 'joining' | 'admitted' | 'removed';
  /** The state of a membership change that is under way. */
  readonly pending: 'none' | 'joint' | 'uncommitted';
  /** The node that leadership is being transferred to; empty for none. */
  readonly transferee: string;
  /** Number of removed UUIDs, which may not join again. */
  readonly removed: number;
  /** The replication factor, if one is set. */
  readonly replication?: number | undefined;
  /** Missing while the data is loading. */
  readonly featureLevel?: {
    /** The latest level in this node's log, even if it is not committed yet. */
    readonly cluster: number;
    readonly offered: number;
    readonly supported: number;
  };
  readonly members: readonly MemberInfo[];
}

/** Lists this node's channels or patterns, each with its subscribers. */
export type OwnSubscribers = (
  kind: CountedSubscription,
) => Iterable<readonly [name: string, subscribers: { readonly size: number }]>;

/** Subscriber counts on the other members. They are eventually consistent. */
export interface RemoteSubscribers {
  /** Set by the server. Supplies the local counts for newly connected members. */
  own: OwnSubscribers;
  ownWaitedKeys: () => Iterable<string>;
  /** Set by the server. Called after another member's count for a name has changed. */
  onChange: (kind: CountedSubscription, name: string) => void;
  /** True if a client of another member waits for a pop. */
  readonly hasWaitedKeys: boolean;
  /** Reports a new local subscriber count for `name`. */
  changed(kind: CountKind, name: string, count: number): void;
  countOf(kind: CountKind, name: string): number;
  /** Subscriptions to patterns that match the channel. */
  countMatching(channel: string): number;
  /** May yield duplicates. */
  names(kind: CountedSubscription): Iterable<string>;
}

/** A member closes its link on a request of more than 1,024 characters (peer/admin-codec.ts). */
export const REQUEST_LENGTH_MAX = 1000;

/** Collects status reports from the members, and passes orders to them. */
export interface Reports {
  /** Set by the server. Produces this node's report on the topic `what`. */
  own: (what: string) => string;
  /** Returns the reports by member ID, omitting unreachable or slow members. Never rejects. */
  ask(what?: string, timeoutMs?: number): Promise<ReadonlyMap<string, string>>;
  /**
   * Returns a member's applied index once it has reached `index`, or after a second. Null if the
   * member does not answer.
   */
  awaitApplied(id: string, index: number): Promise<number | null>;
  /** Set by the server. Executes another member's order, and returns the answer. */
  obey: (order: string) => Promise<string>;
  /** Returns a member's answer to an order. Null if the member is unreachable or too slow. */
  order(id: string, order: string, timeoutMs: number): Promise<string | null>;
}

/** Submits reads and writes, and says whether they would be accepted. */
export interface GroupRequests {
  write(write: PendingWrite): void;
  read(read: PendingRead): void;
  /** Fails the pending writes of these connections now, as their timeout would. */
  abandonWrites(sources: ReadonlySet<WriteSource>): void;
  /** A linearizable read may run at once: this is a group of one, or the lease is valid. */
  readonly canReadNow: boolean;
  /** Bytes of this node's writes that are not applied yet. */
  readonly waitingBytes: number;
  /** The error for every write; null if writes are accepted. */
  refusal(): ErrorReply | null;
  /** The error for commands that need disk space; null if there is enough. */
  readonly growthRefusal: ErrorReply | null;
  /** True if more data would leave no quorum with room for a snapshot. */
  readonly isDiskLow: boolean;
  /** The error for a local read beyond `read_max_staleness`; `waits` while that is unknown. */
  readonly staleRefusal: ErrorReply | 'waits' | null;
  /**
   * The error for every data command while this node's data is wrong, or another node may own the
   * data (cluster-expansion.ts); otherwise null.
   */
  readonly quarantine: ErrorReply | null;
}

/** This node's view of the group. */
export interface GroupView {
  /** This node's conditions. */
  readonly conditions: ConditionSet;
  readonly leads: boolean;
  /** When this leader sent the last heartbeat known to have reached a quorum, in monotonic ms. */
  readonly confirmedAt: number;
  /** True if a leader is known, and no heartbeat or answer to one is overdue. */
  readonly isInContact: boolean;
  /** True while a quorum is known to have no leader, so that an election is under way. */
  readonly isQuorumElecting: boolean;
  /** This node was removed from its cluster. */
  readonly removed: boolean;
  /** Empty if no leader is known. */
  readonly leaderId: string;
  /** Bytes of data that fit on this node, and on every voter (capacity.ts). */
  readonly capacities: {
    readonly own: number;
    readonly ownDisk: number;
    readonly hardLimit: number;
  };
  readonly valueFileBytes: number;
  readonly reports: Reports;
  status(): GroupStatus;
  membership(): MembershipStatus;
  /** These two are much cheaper than `membership`, and meant for each request. */
  readonly clusterId: string;
  hasMemberWithKey(key: string): boolean;
  /** The run ID of each other member that is connected and not stopping. A restart changes it. */
  peerRuns(): ReadonlyMap<string, string>;
  persistence(): PersistenceStatus;
  /** Expensive: sorts thousands of samples. */
  latencies(): Latencies;
}

/** The server's settings for the entries that this node appends as the leader. */
export interface EntryPolicy {
  /** If true, commands flagged `denyoom` are refused, on this node and in its entries. */
  outOfMemory: boolean;
  memoryLimits?: MemoryLimits | undefined;
  /** If false, keys expire only with the next write or with `expireNow`. */
  activeExpiry: boolean;
  expireNow(): void;
}

export interface LocalSnapshots {
  /** Takes a snapshot, at full speed if `hurried`. Rejects if one is running or it fails. */
  take(hurried: boolean): Promise<void>;
  /** Stops the snapshot that is being written; false if there is none. */
  cancel(): boolean;
  /** Null unless a snapshot is being written. */
  readonly backlog: SnapshotBacklog | null;
  /**
   * Writes this node's keys to a file for Redis or Valkey 9, after any running snapshot. The file
   * holds the state at the moment when `begun` is called.
   */
  writeKeys(isForValkey: boolean, begun: () => void): Promise<KeyFile>;
}

export interface BackupCopies {
  /** A copy of this node's data. Rejects while the data is being replaced. */
  begin(): Promise<DataCopy>;
  /** The log after the last entry that a backup has stored. */
  follow(stored: number): LogCopy;
}

/** The services of a group that exist only once the node has loaded its data. */
export interface GroupServices {
  readonly snapshots: LocalSnapshots;
  readonly copies: BackupCopies;
  readonly subscribers: RemoteSubscribers;
  /** Executes an operator's request (administration.ts). Never rejects. */
  administer(words: readonly string[]): Promise<AdminOutcome>;
  /** Calls `run` once this node has the cluster's state, before the first linearizable read. */
  whenCurrent(run: () => void): void;
}

export interface Group extends GroupRequests, GroupView {
  readonly machine: Machine;
  readonly appliedIndex: number;
  /** The Unix time in ms by which keys expire (cluster-time.ts). */
  now(): number;
  /**
   * Keys that have expired by this time stay gone for all clients, although no entry has that time
   * yet; 0 if there are other members. `now`: the current result of `now()`.
   */
  safeExpiryTime(now: number): number;
  readonly entries: EntryPolicy;
  /** Commands flagged `withoutGroup` must not use this. */
  readonly services: GroupServices;
}

/** The overhead that writes have accumulated since a snapshot began. */
export interface SnapshotBacklog {
  /** Old values of changed keys, kept until the snapshot reaches them. */
  readonly copiedBytes: number;
  /** The growth of the log, and the growth above which writes are slowed down. */
  readonly logBytes: number;
  readonly logGrowthMax: number;
}

/** A temporary RDB export. */
export interface KeyFile {
  readonly bytes: number;
  read(position: number, length: number): Promise<Buffer>;
  remove(): Promise<void>;
}

export interface PersistenceStatus {
  readonly snapshotRunning: boolean;
  readonly lastSnapshotAt: number;
  readonly lastSnapshotOk: boolean;
  readonly lastSnapshotMs: number;
  /** Snapshots that failed since the start. */
  readonly snapshotFailures: number;
  readonly logBytes: number;
  /** Bytes of log that are kept although the snapshot replaces them. */
  readonly historyBytes: number;
  readonly snapshotBytes: number;
  readonly fsync: 'every' | 'interval' | 'none';
  readonly pendingFsync: number;
  /** Applied entries below this index are synced to this node's disk. */
  readonly unsyncedFrom: number;
}
