// One member of a Raft group as a pure state machine: no I/O, no clock, no promises, and randomness
// only from the given Rng. The driver calls methods, then takes and executes each Ready until there
// is none. Methods must not be called from the callbacks.

import { assert } from '../../base/assert.js';
import type { Rng } from '../base/rng.js';
import type { TermHistory } from '../base/term-history.js';
import { commitAnnounced, noteAwaited } from './announcements.js';
import { compareHistory } from './divergence.js';
import { campaign, onCandidateDurable, startElection } from './election.js';
import { accept } from './follower.js';
import { dispatch } from './handlers.js';
import { appendMembership, leaderTick, onLeaderDurable, propose } from './leader.js';
import { confirmedRound, leaseMsLeft, openRound } from './leader-reads.js';
import { resign, transferLeadership } from './leadership-transfer.js';
import { allMembers, isJoint, membershipOf, sameMembership, stepTowards } from './membership.js';
import type { Message } from './messages.js';
import { type Ready, Reporter } from './ready.js';
import { commitNotices, replicate } from './replication.js';
import {
  becomeFollower,
  forgetLeader,
  restartElectionTimer,
  shortenElectionTimer,
} from './roles.js';
import { RaftState } from './state.js';
import { statusOf } from './status.js';
import type {
  Admission,
  BodyFactory,
  BootState,
  BulkProgress,
  Entry,
  HeldMessages,
  Membership,
  MembershipRefusal,
  ProposalKind,
  RaftConfig,
  RaftStatus,
  Role,
  Roster,
  SnapshotMeta,
} from './types.js';

/** Maximum election delay after the leader disconnects, as a fraction of the election timeout. */
const LINK_DOWN_TIMEOUT_RATIO = 1 / 4;

export class RaftCore<B> {
  readonly #state: RaftState<B>;
  readonly #reporter: Reporter<B>;

  constructor(config: RaftConfig, boot: BootState<B>, rng: Rng, bodyOf: BodyFactory<B>) {
    assert(config.electionTicks > config.heartbeatTicks, 'election timeout too short');
    assert(config.heartbeatTicks > 0 && config.inflightMessagesMax > 0, 'limits must be positive');
    const state = new RaftState(config, boot, rng, bodyOf);
    assert(state.term >= state.log.lastTerm, 'log has a higher term than the hard state');
    restartElectionTimer(state);
    this.#state = state;
    this.#reporter = new Reporter(state, boot.admission);
  }

  /** Changes the election timeout. Not allowed with lease reads, which depend on it. */
  set electionTicks(electionTicks: number) {
    const { config } = this.#state;
    assert(electionTicks > config.heartbeatTicks, 'election timeout too short');
    assert(config.lease === undefined, 'leases rely on the election timeout');
    this.#state.config = { ...config, electionTicks };
    restartElectionTimer(this.#state);
  }

  get id(): string {
    return this.#state.id;
  }

  get role(): Role {
    return this.#state.role;
  }

  get term(): number {
    return this.#state.term;
  }

  /** Empty when unknown. */
  get leader(): string {
    return this.#state.leader;
  }

  get commitIndex(): number {
    return this.#state.commitIndex;
  }

  get appliedIndex(): number {
    return this.#state.appliedIndex;
  }

  get lastIndex(): number {
    return this.#state.log.lastIndex;
  }

  get lastTerm(): number {
    return this.#state.log.lastTerm;
  }

  get membership(): Membership {
    return this.#state.membership;
  }

  /** The newest membership known to be committed. */
  get committedMembership(): Membership {
    const { memberships, commitIndex } = this.#state;
    return memberships.at(commitIndex);
  }

  /** Whether the entry with this index and term is committed. */
  isCommitted(index: number, term: number): boolean {
    const { log, commitIndex } = this.#state;
    const known = log.termAt(index);
    return index <= commitIndex && (known === term || known < 0);
  }

  /** True if this node is the leader and no membership change can still take effect. */
  get membershipSettled(): boolean {
    return this.#state.membershipSettled;
  }

  get admission(): Admission {
    return this.#state.admission;
  }

  /** Votes received in the last election that this node won. */
  get votesGranted(): number {
    return this.#state.votesGranted;
  }

  /** Why this node must stop; empty if it is healthy. */
  get fault(): string {
    return this.#state.fault;
  }

  /** True if the fault is that the leader lacks committed entries of this log. */
  get hasDiverged(): boolean {
    return this.#state.hasDiverged;
  }

  /** The last entry that is committed and durable on this node. */
  get applicableIndex(): number {
    return this.#state.applicableIndex;
  }

  /** The last entry that is on this node's disk. */
  get durableIndex(): number {
    return this.#state.durability.index;
  }

  get uncommittedBytes(): number {
    const { log, commitIndex } = this.#state;
    return log.bytesBetween(commitIndex, log.lastIndex);
  }

  /**
   * Whether a linearizable read may run without a round of heartbeats. The node leads and no other
   * node can, because it is the only voter or has a valid lease; it has committed an entry of its
   * term; and it has applied everything committed or announced.
   */
  get canReadNow(): boolean {
    const state = this.#state;
    return (
      state.role === 'leader' &&
      state.commitIndex >= state.termStart &&
      state.appliedIndex === state.readIndex &&
      (state.soleVoter || leaseMsLeft(state) > 0)
    );
  }

  /** This node is the only member. */
  get isAlone(): boolean {
    return this.#state.soleVoter && this.#state.membership.learners.length === 0;
  }

  /** True while this node's data is known to be wrong; see quarantine(). */
  get quarantined(): boolean {
    return this.#state.quarantined;
  }

  /**
   * Sets the monotonic time in ms, used for leases only. Must be called after messages arrived and
   * before they are stepped, before each tick, and between a request to read and its answer.
   */
  advance(now: number): void {
    this.#state.lease.advance(now);
  }

  /** Handles a message from a peer. Never throws because of its content. */
  step(message: Message<B>): void {
    if (this.#state.fault === '') dispatch(this.#state, message);
  }

  /** Reports a fault if the leader's history lacks entries that this node knows to be committed. */
  compareHistory(leader: string, leaderHistory: TermHistory, ownHistory: TermHistory): void {
    if (this.#state.fault === '') compareHistory(this.#state, leader, leaderHistory, ownHistory);
  }

  /**
   * A liveness signal: `peer` is in `term`, but too busy to send messages. The signal only prevents
   * elections. It confirms no read, extends no lease and commits nothing.
   */
  noteLiveness(peer: string, term: number): void {
    const state = this.#state;
    if (term !== state.term) return;
    const progress = state.progress.get(peer);
    if (progress !== undefined) progress.recentlyActive = true;
    else if (state.leader === peer) state.electionElapsed = 0;
  }

  /** Leader: holds these messages back, until this is changed or sendHeld() is called. */
  set held(messages: HeldMessages) {
    this.#state.held = messages;
  }

  /** Leader: sends the messages that were held so far. */
  sendHeld(): void {
    if (this.#state.role === 'leader') replicate(this.#state, 'nothing');
  }

  /** Leader: commit notifications to send before a long command blocks the event loop. */
  commitNotices(): readonly Message<B>[] {
    return this.#state.role === 'leader' ? commitNotices(this.#state) : [];
  }

  /**
   * The ticks until the next deadline, which the driver may deliver together. Any input can change
   * this. A follower's deadline is an overdue heartbeat, so that a batch cannot start an election.
   */
  get idleTicks(): number {
    const { role, leader, config, electionElapsed, heartbeatElapsed } = this.#state;
    const { heartbeatTicks, electionTicks } = config;
    if (leader === '') return 1;
    if (role !== 'leader') {
      const overdue = Math.floor(Math.min(1.5 * heartbeatTicks, electionTicks / 2));
      return Math.max(1, overdue - electionElapsed);
    }
    if (this.isAlone) return Number.POSITIVE_INFINITY;
    if (this.#state.leaderReads.waiting || this.#state.transferee !== '') return 1;
    return Math.min(heartbeatTicks - heartbeatElapsed, electionTicks - electionElapsed);
  }

  /** Leader: starts a leadership check on the next heartbeats, and returns its round number. */
  openRound(): number {
    openRound(this.#state);
    return this.#state.leaderReads.round;
  }

  /** The latest round that a quorum has answered; 0 unless this node leads. */
  get confirmedRound(): number {
    return this.role === 'leader' ? confirmedRound(this.#state) : 0;
  }

  tick(): void {
    const state = this.#state;
    if (state.fault !== '') return;
    state.now++;
    this.#expireForwardedReads();
    if (state.role === 'leader') {
      leaderTick(state);
      return;
    }
    state.electionElapsed++;
    if (state.electionElapsed < state.electionTimeout) return;
    // The candidate's own vote is not durable yet. A new campaign would only add a disk write.
    if (state.role === 'candidate' && !state.votes.has(state.id)) return;
    if (state.promotable) {
      campaign(state);
    } else {
      forgetLeader(state);
      restartElectionTimer(state);
    }
  }

  /**
   * Leader: appends an entry. Null if this node does not lead, is transferring leadership, or has
   * too many uncommitted bytes. `bodyOf` is called once, with the entry's index and term.
   */
  propose(
    kind: ProposalKind,
    size: number,
    bodyOf: (index: number, term: number) => B,
  ): Entry<B> | null {
    return this.#state.fault === '' ? propose(this.#state, kind, size, bodyOf) : null;
  }

  /** Leader: the entry at `index` has writes of `member`, which may then commit it by itself. */
  noteWritesOf(member: string, index: number): void {
    noteAwaited(this.#state, member, index);
  }

  /** Records what a peer reports about its health. An undependable peer gets no announcements. */
  notePeerHealth(peer: string, isDependable: boolean): void {
    if (isDependable) this.#state.degradedPeers.delete(peer);
    else this.#state.degradedPeers.add(peer);
  }

  /**
   * Leader: changes the voters and learners. If more than one voter changes, the core enters and
   * later leaves joint consensus. Returns the first entry of the change, or the reason for refusing
   * it.
   */
  proposeMembership(
    voters: readonly string[],
    learners: readonly string[],
    roster: Roster = this.#state.membership.roster,
  ): Entry<B> | MembershipRefusal {
    const state = this.#state;
    const current = state.membership;
    const target = membershipOf(voters, learners, roster);
    if (state.role !== 'leader' || state.fault !== '') return 'not leader';
    if (state.transferee !== '') return 'leadership is being transferred';
    if (isJoint(current) || state.memberships.currentIndex > state.commitIndex) {
      return 'another change is in progress';
    }
    if (state.commitIndex < state.termStart) return 'leader has not committed in its term yet';
    if (target.voters.length === 0) return 'no voters would remain';
    if (sameMembership(current, target)) return 'nothing to change';
    return appendMembership(state, stepTowards(current, target));
  }

  /** Requests a read index. The result arrives in Ready.reads. */
  readIndex(id: number): void {
    const state = this.#state;
    let taken = false;
    if (state.fault === '' && !state.quarantined) {
      if (state.role === 'leader') taken = state.leaderReads.add({ from: state.id, id });
      else if (state.leader !== '') taken = state.forwardedReads.add(id);
    }
    if (!taken) state.answerRead(state.id, id, -1);
  }

  /** The Ready with this token and all earlier ones are durable. */
  appended(token: number): void {
    const state = this.#state;
    state.durability.complete(token);
    if (state.fault !== '') return;
    if (state.role === 'leader') onLeaderDurable(state);
    else if (state.role === 'candidate') onCandidateDurable(state);
    else commitAnnounced(state);
  }

  /** The state machine has applied all entries up to `index`. */
  applied(index: number): void {
    const state = this.#state;
    assert(index <= state.applicableIndex, `applied ${index} beyond ${state.applicableIndex}`);
    if (index > state.appliedIndex) state.appliedIndex = index;
  }

  /** Ready.snapshot is durable and loaded. */
  snapshotInstalled(meta: SnapshotMeta): void {
    const state = this.#state;
    assert(state.pendingSnapshot?.index === meta.index, `snapshot ${meta.index} was not requested`);
    state.pendingSnapshot = null;
    state.quarantined = false;
    state.durability.snapshotInstalled(meta.index);
    state.appliedIndex = meta.index;
    state.snapshotIndex = meta.index;
    if (state.role === 'follower' && state.leader !== '') accept(state, meta.index);
  }

  /**
   * The state machine's data is wrong. The node stops leading, voting and acknowledging until the
   * data is replaced; its term, vote and log remain valid.
   */
  quarantine(): void {
    const state = this.#state;
    if (state.role !== 'follower') becomeFollower(state, state.term, '');
    state.quarantined = true;
  }

  /**
   * Replaces the data of a quarantined node by another member's snapshot. The result says how:
   *
   * - kept: the log contains the snapshot's last entry. Load the snapshot, call rebuilt(meta) and
   *   apply the entries after it again.
   * - reset: the snapshot also replaces the log and will be in Ready.snapshot.
   * - tooOld: the entries after the snapshot are no longer in the log. Get a newer snapshot.
   */
  rebuildFrom(meta: SnapshotMeta): 'kept' | 'reset' | 'tooOld' {
    const state = this.#state;
    assert(state.quarantined, 'rebuild without quarantine');
    if (state.pendingSnapshot !== null || meta.index < state.snapshotIndex) return 'tooOld';
    if (state.log.termAt(meta.index) === meta.term) return 'kept';
    if (meta.index <= state.commitIndex) return 'tooOld';
    state.beginSnapshot(meta);
    return 'reset';
  }

  /** The snapshot is durable and loaded; the quarantine ends. */
  rebuilt(meta: SnapshotMeta): void {
    const state = this.#state;
    assert(
      state.quarantined && state.log.termAt(meta.index) === meta.term,
      'snapshot not in the log',
    );
    state.quarantined = false;
    state.commitTo(meta.index);
    state.appliedIndex = meta.index;
    state.snapshotIndex = meta.index;
  }

  /**
   * Call when a local snapshot is durable. Removes entries before `keepFrom` from memory, by
   * default all that the snapshot covers. Retained entries let slow followers catch up without a
   * snapshot.
   */
  compact(meta: SnapshotMeta, keepFrom: number = meta.index + 1): void {
    const state = this.#state;
    assert(meta.index <= state.appliedIndex, `snapshot at ${meta.index} not applied`);
    if (meta.index > state.snapshotIndex) state.snapshotIndex = meta.index;
    this.trim(Math.min(meta.index + 1, keepFrom));
  }

  /** Removes the entries before `keepFrom` from memory. They are applied, and remain on disk. */
  trim(keepFrom: number): void {
    const { log, memberships, appliedIndex } = this.#state;
    assert(keepFrom <= appliedIndex + 1, `entry ${keepFrom - 1} not applied`);
    log.compactTo(keepFrom - 1);
    memberships.compactTo(keepFrom - 1);
  }

  /**
   * Leader: the progress of a peer that needs a snapshot (Ready.sendSnapshotTo), for a driver that
   * sends it entries from disk instead, up to `base`. Null when this is no longer needed.
   */
  bulkProgress(to: string): BulkProgress | null {
    const { role, progress, log, commitIndex, term } = this.#state;
    const peer = progress.get(to);
    if (role !== 'leader' || peer?.state !== 'snapshot') return null;
    const { match, hint, refusals } = peer;
    return { term, match, hint: Math.max(match, hint), refusals, base: log.baseIndex, commitIndex };
  }

  /** Sending a snapshot to `to` has ended. */
  snapshotSent(to: string, ok: boolean): void {
    const peer = this.#state.progress.get(to);
    if (peer === undefined || peer.state !== 'snapshot') return;
    if (!ok) peer.snapshotIndex = 0;
    peer.probe();
    // Wait for a heartbeat response before asking again: the peer may be installing the snapshot,
    // or be unreachable.
    peer.paused = true;
  }

  /** A message to this peer was lost. */
  unreachable(peer: string): void {
    const progress = this.#state.progress.get(peer);
    if (progress?.state === 'replicate') progress.probe();
  }

  /** The connection to this peer closed. If it was the leader, the next election starts earlier. */
  linkDown(peer: string): void {
    const state = this.#state;
    state.linksDown.add(peer);
    if (state.role === 'leader') {
      this.unreachable(peer);
    } else if (state.role === 'follower' && state.leader === peer) {
      forgetLeader(state);
      shortenElectionTimer(state, state.config.electionTicks * LINK_DOWN_TIMEOUT_RATIO);
    }
  }

  /** Leader: `to` null selects the most caught-up voter. False if there is no such voter. */
  transferLeadership(to: string | null): boolean {
    const state = this.#state;
    return state.role === 'leader' && state.fault === '' && transferLeadership(state, to);
  }

  /** Stops this node from campaigning while its disk hangs. A leader should also resign(). */
  set stalled(stalled: boolean) {
    this.#state.stalled = stalled;
  }

  /**
   * Whether all members of a new cluster are known to be empty. Until then, a node without a log
   * neither campaigns nor votes for a candidate without a log, because an unreachable member may
   * have data. True by default; the driver decides.
   */
  set mayBootstrap(may: boolean) {
    const state = this.#state;
    const waited = may && !state.mayBootstrap && state.log.lastIndex === 0 && state.leader === '';
    state.mayBootstrap = may;
    // No leader can exist yet, so the delay only needs to avoid a split vote.
    if (waited) shortenElectionTimer(state, state.config.electionTicks / 2);
  }

  /**
   * Disaster recovery: this node continues as the only voter, with its own log. Entries that only
   * the lost voters had are gone. `roster` describes this node and the learners. Returns false if
   * this node knows a leader, is not a full member, or cannot use its data. It may be a learner.
   */
  recover(learners: readonly string[], roster: Roster): boolean {
    const state = this.#state;
    if (state.fault !== '' || state.leader !== '' || state.admission !== 'admitted') return false;
    if (state.pendingSnapshot !== null || state.quarantined || state.stalled) return false;
    if (!allMembers(state.membership).includes(state.id)) return false;
    state.recovery = membershipOf([state.id], learners, roster);
    startElection(state, false);
    return true;
  }

  /** Leader: names a successor and steps down at once. False for the only voter. */
  resign(successor?: string): boolean {
    return this.#state.fault === '' && resign(this.#state, successor);
  }

  /** Starts a campaign as if the election timeout had passed. */
  campaign(): void {
    if (this.#state.fault === '') campaign(this.#state);
  }

  /** True if this node leads, or has heard from its leader within an election timeout. */
  get hearsLeader(): boolean {
    const { role, leader, hasRecentLeader } = this.#state;
    return role === 'leader' || (leader !== '' && hasRecentLeader);
  }

  /** True if the next Ready has a `change`. */
  get hasRoleChange(): boolean {
    return this.#reporter.hasRoleChange;
  }

  /** Returns the driver's pending work, or null. */
  takeReady(): Ready<B> | null {
    return this.#reporter.take();
  }

  /** Committed entries from `index` on, at most `maxBytes` but at least one if there is any. */
  entriesFrom(index: number, maxBytes: number): readonly Entry<B>[] {
    const { log, applicableIndex } = this.#state;
    if (index > applicableIndex || index <= log.baseIndex) return [];
    return log.slice(index, log.lastWithin(index, applicableIndex, maxBytes));
  }

  /** All entries from `index` on, committed or not. */
  tailFrom(index: number): readonly Entry<B>[] {
    const { log } = this.#state;
    return log.slice(Math.max(index, log.baseIndex + 1), log.lastIndex);
  }

  /** The first entry in memory. */
  get firstIndex(): number {
    return this.#state.log.baseIndex + 1;
  }

  /** Bytes of the applied entries in memory. */
  get appliedBytes(): number {
    const { log, appliedIndex } = this.#state;
    return log.bytesBetween(log.baseIndex, Math.max(log.baseIndex, appliedIndex));
  }

  /** Bytes of the committed but unapplied entries up to `index`, plus `overhead` each. */
  unappliedBytes(index: number, overhead: number): number {
    const { log, appliedIndex, commitIndex } = this.#state;
    const after = Math.max(log.baseIndex, appliedIndex);
    const last = Math.min(index, commitIndex);
    return last > after ? log.bytesBetween(after, last) + (last - after) * overhead : 0;
  }

  /** The last applied entry that every peer in the `replicate` state has. */
  get sharedIndex(): number {
    const { peers, appliedIndex } = this.#state;
    let index = appliedIndex;
    for (const peer of peers) if (peer.state === 'replicate') index = Math.min(index, peer.match);
    return index;
  }

  /** Describes a snapshot of the state machine at `index`, which is applied and not compacted. */
  snapshotMeta(index: number): SnapshotMeta {
    const { log, memberships } = this.#state;
    const term = log.termAt(index);
    assert(term >= 0, `no term known for ${index}`);
    return { index, term, membership: memberships.at(index) };
  }

  status(): RaftStatus {
    return statusOf(this.#state);
  }

  #expireForwardedReads(): void {
    const state = this.#state;
    let reads = state.forwardedReads.takeExpired(state.now);
    while (reads !== null) {
      for (const id of reads) state.answerRead(state.id, id, -1);
      reads = state.forwardedReads.takeExpired(state.now);
    }
  }
}
