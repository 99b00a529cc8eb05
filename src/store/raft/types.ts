// Types of the Raft core: log entries, hard state, membership, configuration and status. Indexes
// and terms are safe integers, 0 for none. Node ids are strings such as "node-1".

import type { EntryKind } from '../base/log-entry.js';
import type { LeaseConfig } from './read-lease.js';
import type { Timeline } from './timeline.js';

/** A log entry. `body` belongs to the driver; the core never reads it. */
export interface Entry<B> {
  readonly index: number;
  readonly term: number;
  readonly kind: EntryKind;
  /** Bytes counted for flow control and for the limit on uncommitted entries; 0 only for `noop`. */
  readonly size: number;
  readonly body: B;
  /** Set for kind `config`. */
  readonly membership: Membership | null;
}

/**
 * Makes the body of an entry that the core itself creates: the `noop` of a new leader, and each
 * `config` with its membership. Called once per entry, in index order, from inside the core; it
 * must not call the core.
 */
export type BodyFactory<B> = (
  kind: 'noop' | 'config',
  index: number,
  term: number,
  membership: Membership | null,
) => B;

/** Must be durable before any message that depends on it is sent (Raft paper, figure 2). */
export interface HardState {
  readonly term: number;
  /** The candidate this node voted for in `term`; empty for none. */
  readonly vote: string;
}

export interface RosterMember {
  readonly id: string;
  /** Identifies the member's data directory; empty until the member first connects. */
  readonly uuid: string;
  /** Fingerprint of the member's public key; empty until the member first connects. */
  readonly key: string;
  /** `host:port` for the other members. */
  readonly address: string;
  /** If true, a learner is promoted to voter once it has caught up. */
  readonly promote: boolean;
  /** For `spare`, `zone` and `priority`, see placement.ts. */
  readonly spare?: true;
  readonly zone?: string;
  readonly priority?: number;
}

/** Member identities, sorted by ID; see roster.ts. */
export interface Roster {
  /** Empty until the first leader creates it. */
  readonly clusterId: string;
  /** Set by the latest disaster recovery. */
  readonly timeline?: Timeline;
  readonly members: readonly RosterMember[];
  /** UUIDs that can never be members again. */
  readonly removed: readonly string[];
  /** Keys of former members. They no longer authenticate or vouch for anyone. */
  readonly removedKeys: readonly string[];
  /** The feature level that all members support. It never decreases. */
  readonly level: number;
  /** Vouchers let a member with an outdated log authenticate newer members. Newest first. */
  readonly vouchers: readonly Voucher[];
  /** The wanted number of voters. If it is missing, every member votes. */
  readonly replication?: number;
}

/** A leader's signed statement that a member owns a key. */
export interface Voucher {
  readonly id: string;
  readonly key: string;
  /** Fingerprint of the leader's key. */
  readonly by: string;
  /** The leader's signature, made by MemberKeys.endorse. */
  readonly proof: string;
}

/**
 * Whether this node may vote. A node cannot tell whether it is new or has lost its disk, and with
 * it the votes and entries it had acknowledged. So until a committed membership, or the first entry
 * of its log, contains its own UUID, a `new` node votes only for candidates with an empty log: the
 * first election of a cluster. A `joining` node is known to enter or re-enter an existing cluster:
 * it does not vote for an empty log either.
 */
export type Admission = 'new' | 'joining' | 'admitted';

/** The voters and learners. Joint consensus needs a quorum of both `voters` and `outgoing`. */
export interface Membership {
  readonly voters: readonly string[];
  readonly outgoing: readonly string[];
  readonly learners: readonly string[];
  /** Describes the members of the three lists, as far as known. */
  readonly roster: Roster;
}

export interface SnapshotMeta {
  readonly index: number;
  readonly term: number;
  readonly membership: Membership;
}

export type Role = 'follower' | 'precandidate' | 'candidate' | 'leader';

/** Kinds the driver may propose; the core creates the others itself. */
export type ProposalKind = 'batch' | 'tick' | 'checkpoint';

export interface RaftConfig {
  readonly id: string;
  /** UUID of this node's data directory; see Admission. */
  readonly uuid: string;
  /** Election timeout. Followers wait a random time in [electionTicks, 2 * electionTicks). */
  readonly electionTicks: number;
  readonly heartbeatTicks: number;
  /** Bytes of entries in one append message. A single larger entry is still sent. */
  readonly appendBytesMax: number;
  /** Append messages in flight to one follower. */
  readonly inflightMessagesMax: number;
  /**
   * Bytes of entries in flight to one follower, a soft limit. By default inflightMessagesMax *
   * appendBytesMax.
   */
  readonly inflightBytesMax?: number;
  /**
   * Bytes of uncommitted entries above which proposals are refused. One proposal is always accepted
   * when nothing is uncommitted.
   */
  readonly uncommittedBytesMax: number;
  /** If unset, each linearizable read confirms leadership with a round of heartbeats. */
  readonly lease?: LeaseConfig;
}

/** The state that the driver read from disk. */
export interface BootState<B> {
  /** The entries up to this index were committed before this start; see divergence.ts. */
  readonly storedCommitIndex?: number;
  /** Compares two entries that have the same index and term; see divergence.ts. */
  readonly isSameBody?: (a: B, b: B) => boolean;
  /** The term is at least that of the last entry. */
  readonly hardState: HardState;
  /** Base of the log. Without a snapshot, index 0 and the initial membership. */
  readonly snapshot: SnapshotMeta;
  /** The last committed entry that the driver has already applied. By default the snapshot. */
  readonly applied?: SnapshotMeta | null;
  /** Entries after `applied`, without gaps, all durable. */
  readonly entries: readonly Entry<B>[];
  readonly admission: Admission;
  /**
   * The roster for the first entry of a new log: the cluster's id and the members seen so far.
   * Called from inside the core; it must not call the core.
   */
  readonly firstRoster: (initial: Membership) => Roster;
}

/**
 * Answer to readIndex(id). The read is linearizable once `index` is applied; -1: refused, ask again
 * with a new id. An index above the commit index may never commit (announcements.ts), so ask again
 * after a change of leader too.
 */
export interface ReadState {
  readonly id: number;
  readonly index: number;
}

/** For a driver that sends a peer entries which the core no longer has in memory. */
export interface BulkProgress {
  readonly term: number;
  /** Last entry known to be durable on the peer and equal to the leader's. */
  readonly match: number;
  /**
   * Last entry of the peer's log that may equal the leader's, at least `match`. An estimate until
   * the peer accepts an append.
   */
  readonly hint: number;
  /** Appends refused by the peer so far. */
  readonly refusals: number;
  /** The last entry that is no longer in memory. */
  readonly base: number;
  readonly commitIndex: number;
}

export interface RoleChange {
  readonly role: Role;
  readonly term: number;
  /** Empty when unknown. */
  readonly leader: string;
}

export interface PeerStatus {
  readonly id: string;
  readonly state: 'probe' | 'replicate' | 'snapshot';
  readonly match: number;
  readonly next: number;
  readonly recentlyActive: boolean;
  /** Heard from within the last two quorum checks. */
  readonly alive: boolean;
  /** The peer has reported that it may vote; see Admission. */
  readonly admitted: boolean;
  readonly learner: boolean;
}

export interface LeaseStatus {
  /**
   * off: not configured. none: not the leader, or no quorum of promises. revoked: until the next
   * term.
   */
  readonly state: 'off' | 'none' | 'held' | 'revoked';
  /** Remaining time of the lease. */
  readonly msLeft: number;
}

export interface RaftStatus extends RoleChange {
  readonly id: string;
  readonly vote: string;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  /** Last entry that is durable on this node. */
  readonly durableIndex: number;
  readonly lastIndex: number;
  readonly firstIndex: number;
  readonly membership: Membership;
  readonly admission: Admission;
  /** Target of a leadership transfer; empty for none. */
  readonly transferee: string;
  readonly lease: LeaseStatus;
  /** Bytes of uncommitted entries in the log. */
  readonly uncommittedBytes: number;
  readonly fault: string;
  /** The other members, on the leader; otherwise empty. */
  readonly peers: readonly PeerStatus[];
}

/** Why a membership change was refused. Nothing was appended. */
export type MembershipRefusal =
  | 'not leader'
  | 'leadership is being transferred'
  | 'another change is in progress'
  | 'leader has not committed in its term yet'
  | 'no voters would remain'
  | 'nothing to change';

/** What a leader holds back: entries for followers beyond the quorum, and commit notifications. */
export type HeldMessages = 'nothing' | 'entries' | 'entries and notices';
