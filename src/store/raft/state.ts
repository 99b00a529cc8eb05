// The state of one Raft member, shared by the handlers of all roles. Only roles.ts changes role,
// term, vote and leader.

import type { Rng } from '../base/rng.js';
import { Durability } from './durability.js';
import { RaftLog } from './log.js';
import { LogRuns } from './log-runs.js';
import { isJoint, isVoter } from './membership.js';
import type { Append, Message } from './messages.js';
import { Outbox } from './outbox.js';
import type { Progress } from './progress.js';
import { jointIndex } from './quorum.js';
import { ForwardedReads, LeaderReads } from './read-index.js';
import { ReadLease } from './read-lease.js';
import { uuidOf } from './roster.js';
import type {
  Admission,
  BodyFactory,
  BootState,
  Entry,
  HeldMessages,
  Membership,
  RaftConfig,
  Role,
  Roster,
  SnapshotMeta,
} from './types.js';

/** Upper bound for the first id of forwarded reads; see ForwardedReads. */
const FIRST_READ_ID_BOUND = 2 ** 48;

export class RaftState<B> {
  readonly id: string;
  config: RaftConfig;
  readonly rng: Rng;
  readonly bodyOf: BodyFactory<B>;
  readonly log: RaftLog<B>;
  /** A membership is in force from the index of its entry, committed or not. */
  memberships: LogRuns<Membership>;
  readonly durability: Durability;
  readonly firstRoster: (initial: Membership) => Roster;

  /** Changes only to `admitted`, in checkAdmission(). */
  admission: Admission;
  role: Role = 'follower';
  term: number;
  vote: string;
  leader = '';
  commitIndex: number;
  appliedIndex: number;
  /** Index of the newest durable snapshot. */
  snapshotIndex: number;
  /** A received snapshot that the driver is installing. The log already starts after it. */
  pendingSnapshot: SnapshotMeta | null = null;
  fault = '';
  /** The fault is the leader's: it lacks committed entries of this log (divergence.ts). */
  hasDiverged = false;
  /** The commit index before this start. It is only evidence: the leader decides what to apply. */
  readonly storedCommitIndex: number;
  readonly isSameBody: (a: B, b: B) => boolean;
  /**
   * The state machine's data differs from the majority's. Until it is replaced by another member's
   * snapshot, the node follows the leader without voting or acknowledging.
   */
  quarantined = false;

  /** Ticks since the core was created. */
  now = 0;
  electionElapsed = 0;
  heartbeatElapsed = 0;
  electionTimeout = 0;
  /** The current election timeout is a shortened one. */
  shortTimeout = false;
  /** The disk does not respond; the node does not campaign. Set by the driver. */
  stalled = false;
  /** False until all members of a new cluster are known to be empty. */
  mayBootstrap = true;
  /** The membership that this node is about to enforce because the other voters are lost. */
  recovery: Membership | null = null;
  /** Peers whose connection is closed. */
  readonly linksDown = new Set<string>();
  /** Peers that report being stalled, lagging or otherwise undependable. Set by the driver. */
  readonly degradedPeers = new Set<string>();

  /** Follower: the highest index that the leader of this term has announced (announcements.ts). */
  leaderSyncedIndex = 0;

  /** Candidate: the votes received so far. */
  readonly votes = new Map<string, boolean>();
  /** Votes received in the last election that this node won. */
  votesGranted = 0;
  /** Candidate: the campaign was requested by the leader. */
  transferCampaign = false;

  /** Leader: all members including itself. Empty in other roles. */
  readonly progress = new Map<string, Progress>();
  /** Leader: all other members, sorted by id. */
  peers: Progress[] = [];
  /** Leader: the voters of both halves of the membership. */
  voters: Progress[] = [];
  outgoing: Progress[] = [];
  /** Leader: index of the first entry of its term. */
  termStart = 0;
  /** Leader: the highest index announced to any follower in this term. */
  highestAnnounced = 0;
  /** Leader: the messages that wait for the driver, which sets this. */
  held: HeldMessages = 'nothing';
  /** Leader: the target of a leadership transfer, and the tick at which the transfer times out. */
  transferee = '';
  transferDeadline = 0;
  leaderReads = new LeaderReads();
  readonly lease: ReadLease;
  readonly forwardedReads: ForwardedReads;

  outbox = new Outbox<B>();

  constructor(config: RaftConfig, boot: BootState<B>, rng: Rng, bodyOf: BodyFactory<B>) {
    this.id = config.id;
    this.config = config;
    this.rng = rng;
    this.bodyOf = bodyOf;
    const base = boot.applied ?? boot.snapshot;
    this.log = new RaftLog(base.index, base.term);
    this.memberships = new LogRuns(base.index, base.membership);
    this.firstRoster = boot.firstRoster;
    this.admission = boot.admission;
    for (const entry of boot.entries) this.appendEntry(entry);
    this.durability = new Durability(boot.hardState, this.log.lastIndex);
    this.term = boot.hardState.term;
    this.vote = boot.hardState.vote;
    this.commitIndex = base.index;
    this.storedCommitIndex = Math.max(base.index, boot.storedCommitIndex ?? 0);
    this.isSameBody = boot.isSameBody ?? (() => true);
    this.appliedIndex = base.index;
    this.snapshotIndex = boot.snapshot.index;
    this.lease = new ReadLease(config.lease ?? null);
    this.forwardedReads = new ForwardedReads(rng.below(FIRST_READ_ID_BOUND));
    this.checkAdmission();
  }

  get membership(): Membership {
    return this.recovery ?? this.memberships.current;
  }

  /**
   * Whether this node may campaign. It must be a voter, or have been one before a change that is
   * not known to be committed: it may be the only node that can win the election (Raft thesis
   * 4.2.2), and steps down when the change is committed.
   */
  get promotable(): boolean {
    if (this.pendingSnapshot !== null || this.quarantined || this.stalled) return false;
    if (!this.mayVoteFor(this.log.lastIndex, '')) return false;
    if (this.recovery !== null) return true;
    const { current, currentIndex } = this.memberships;
    if (isVoter(current, this.id)) return true;
    if (currentIndex <= this.commitIndex) return false;
    return isVoter(this.memberships.at(currentIndex - 1), this.id);
  }

  /**
   * Whether this node may vote for a log that ends at `lastIndex` and whose membership has `uuid`
   * for this node. A node that may have lost acknowledged entries must not help to elect a leader
   * without them. Two logs are safe. An empty log can only win when all members are empty. A log
   * with this node's present UUID was written by a leader that had seen the present data directory:
   * it has everything acknowledged by earlier directories, and what the present one acknowledged is
   * still here.
   */
  mayVoteFor(lastIndex: number, uuid: string): boolean {
    if (this.admission === 'admitted' || (uuid !== '' && uuid === this.config.uuid)) return true;
    return this.admission === 'new' && lastIndex === 0 && this.mayBootstrap;
  }

  /**
   * True when this node has just been admitted: a committed membership has its UUID. Its log then
   * contains everything that earlier data directories with its id acknowledged. The first entry of
   * the log need not be committed: nothing can have been acknowledged before it.
   */
  checkAdmission(): boolean {
    // The membership of a snapshot counts only when the snapshot is durable.
    if (this.admission === 'admitted' || this.pendingSnapshot !== null) return false;
    const committed = this.memberships.at(this.commitIndex);
    const first = this.log.baseIndex === 0 && this.log.lastIndex > 0 ? this.log.entryAt(1) : null;
    const known = [committed, first?.membership ?? committed];
    if (!known.some(({ roster }) => uuidOf(roster, this.id) === this.config.uuid)) return false;
    this.admission = 'admitted';
    return true;
  }

  /** This node is the only voter. */
  get soleVoter(): boolean {
    const { voters, outgoing } = this.membership;
    return voters.length === 1 && outgoing.length === 0 && voters[0] === this.id;
  }

  /**
   * True if this node is the leader and no membership change can still take effect: the current
   * membership is committed and not joint, and an entry of this term is committed.
   */
  get membershipSettled(): boolean {
    const { role, memberships, commitIndex, termStart } = this;
    if (role !== 'leader' || commitIndex < termStart) return false;
    return memberships.currentIndex <= commitIndex && !isJoint(memberships.current);
  }

  /** Leader: true if this node and `other` form a quorum, so every election needs one of them. */
  isQuorumWith(other: string): boolean {
    const confirms = ({ id }: Progress): number => (id === this.id || id === other ? 1 : 0);
    return jointIndex(this.voters.map(confirms), this.outgoing.map(confirms)) === 1;
  }

  /** Leader: the last entry that any member may have applied, which a new read must see. */
  get readIndex(): number {
    return Math.max(this.commitIndex, this.highestAnnounced);
  }

  /**
   * A leader was heard within an election timeout. The node then supports no other candidate (Raft
   * thesis 4.2.3). With leases this holds until the promise ends, even if the term or the
   * connection ended before (6.4.1).
   */
  get hasRecentLeader(): boolean {
    if (this.lease.promised) return true;
    return this.leader !== '' && this.electionElapsed < this.config.electionTicks;
  }

  /** Last entry that is committed and durable on this node, and may be applied. */
  get applicableIndex(): number {
    return Math.min(this.commitIndex, this.durability.index);
  }

  send(message: Message<B>): void {
    this.outbox.messages.push(message);
  }

  /** Sends the message after all writes of this turn are durable. */
  sendAfterDurable(message: Message<B>): void {
    this.outbox.afterDurable.push(message);
  }

  /**
   * Sends a response that depends on the term, the vote and the log up to `index`, after these are
   * durable.
   */
  reply(message: Message<B>, index: number): void {
    const durable =
      index <= this.durability.index && this.durability.isDurable(this.term, this.vote);
    (durable ? this.outbox.messages : this.outbox.afterDurable).push(message);
  }

  /** Answers a read of this node or of another member; -1 refuses it. */
  answerRead(from: string, id: number, index: number): void {
    if (from === this.id) {
      this.outbox.reads.push({ id, index });
    } else {
      const { id: self, term } = this;
      this.send({ type: 'readIndexResponse', from: self, to: from, term, id, index });
    }
  }

  appendEntry(entry: Entry<B>): void {
    this.log.append(entry);
    if (entry.membership !== null) this.memberships.append(entry.index, entry.membership);
  }

  /** Appends the entries from position `at` on and removes conflicting ones from the log. */
  appendFrom(message: Append<B>, at: number): void {
    const entries = message.entries;
    if (at >= entries.length) return;
    const first = entries[at]!.index;
    if (first <= this.log.lastIndex) {
      this.log.truncateFrom(first);
      this.durability.truncateFrom(first);
      this.memberships.truncateFrom(first);
    }
    for (let i = at; i < entries.length; i++) this.appendEntry(entries[i]!);
  }

  /** Follower: the log matches the leader's up to `index`, which is committed. */
  commitTo(index: number): void {
    if (index > this.commitIndex) this.commitIndex = index;
  }

  /** Replaces the log by a snapshot and asks the driver to install it. */
  beginSnapshot(meta: SnapshotMeta): void {
    this.log.resetTo(meta.index, meta.term);
    this.durability.resetTo(meta.index);
    this.memberships = new LogRuns(meta.index, meta.membership);
    this.commitIndex = meta.index;
    this.pendingSnapshot = meta;
    this.outbox.snapshot = meta;
  }

  /** The log lost or contradicts acknowledged entries: stops this node and reports why. */
  fail(fault: string): void {
    if (this.fault === '') this.fault = fault;
  }
}
