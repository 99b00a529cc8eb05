// Leader logic: proposals, acknowledgements, heartbeats, the quorum check and membership changes.

import { askRemainingVoters, openRound } from './leader-reads.js';
import { continueTransfer, expireTransfer, stepDownRemoved } from './leadership-transfer.js';
import { isJoint, isVoter, leaveJoint } from './membership.js';
import type { AppendResponse } from './messages.js';
import type { Progress } from './progress.js';
import { majority } from './quorum.js';
import { advanceCommit, handleAppendResponse, replicate, sendHeartbeat } from './replication.js';
import { becomeFollower, trackMembers } from './roles.js';
import type { RaftState } from './state.js';
import type { Entry, Membership, ProposalKind } from './types.js';

/** Bytes counted for a config entry: for each member, removed UUID or key, and voucher. */
const CONFIG_BYTES_PER_ID = 256;
const CONFIG_BYTES_PER_REMOVED = 70;
const CONFIG_BYTES_PER_VOUCHER = 512;

/**
 * Appends the first entry of a leader's term (Raft paper 8). The first entry of a log is the
 * initial membership, so that nodes without data learn it from the log. After a recovery it is the
 * membership without the lost voters.
 */
export function openTerm<B>(state: RaftState<B>): void {
  const index = state.log.lastIndex + 1;
  if (state.recovery !== null) {
    const { recovery } = state;
    state.recovery = null;
    appendMembership(state, recovery);
    return;
  }
  if (index === 1) {
    const { membership } = state;
    appendMembership(state, { ...membership, roster: state.firstRoster(membership) });
    return;
  }
  const body = state.bodyOf('noop', index, state.term, null);
  state.appendEntry({ index, term: state.term, kind: 'noop', size: 0, body, membership: null });
}

export function propose<B>(
  state: RaftState<B>,
  kind: ProposalKind,
  size: number,
  bodyOf: (index: number, term: number) => B,
): Entry<B> | null {
  if (state.role !== 'leader' || state.transferee !== '') return null;
  const pending = state.log.bytesBetween(state.commitIndex, state.log.lastIndex);
  if (pending > 0 && pending + size > state.config.uncommittedBytesMax) return null;
  const index = state.log.lastIndex + 1;
  const body = bodyOf(index, state.term);
  const entry: Entry<B> = { index, term: state.term, kind, size, body, membership: null };
  state.appendEntry(entry);
  return entry;
}

/** Appends a membership, which takes effect at once. The caller must have validated it. */
export function appendMembership<B>(state: RaftState<B>, membership: Membership): Entry<B> {
  const index = state.log.lastIndex + 1;
  const ids = membership.voters.length + membership.outgoing.length + membership.learners.length;
  const body = state.bodyOf('config', index, state.term, membership);
  const { removed, removedKeys, vouchers } = membership.roster;
  const size =
    CONFIG_BYTES_PER_ID * ids +
    CONFIG_BYTES_PER_REMOVED * (removed.length + removedKeys.length) +
    CONFIG_BYTES_PER_VOUCHER * vouchers.length;
  const entry: Entry<B> = { index, term: state.term, kind: 'config', size, body, membership };
  state.appendEntry(entry);
  // Send the entry to members that it removes. Later entries are not sent to them.
  replicate(state);
  trackMembers(state);
  return entry;
}

export function leaderTick<B>(state: RaftState<B>): void {
  const { config } = state;
  state.electionElapsed++;
  state.heartbeatElapsed++;
  if (expireTransfer(state)) {
    if (state.role !== 'leader') return;
    continueMembershipChange(state);
  }
  if (state.electionElapsed >= config.electionTicks) {
    state.electionElapsed = 0;
    if (!heardQuorum(state)) {
      becomeFollower(state, state.term, '');
      return;
    }
  }
  const readsAreLate = state.leaderReads.isLate();
  if (state.heartbeatElapsed < config.heartbeatTicks) {
    if (readsAreLate) askRemainingVoters(state);
    return;
  }
  state.heartbeatElapsed = 0;
  // With leases each heartbeat starts a round, whose responses extend the lease.
  if (state.lease.enabled) openRound(state);
  for (const peer of state.peers) {
    peer.lossCheckDue = true;
    sendHeartbeat(state, peer, state.leaderReads.round);
  }
}

/** Call when the leader's durable index advances. */
export function onLeaderDurable<B>(state: RaftState<B>): void {
  const self = state.progress.get(state.id);
  if (self?.acknowledge(state.durability.index)) afterProgress(state);
}

export function onAppendResponse<B>(state: RaftState<B>, message: AppendResponse): void {
  const peer = state.progress.get(message.from);
  if (peer === undefined) return;
  const before = peer.match;
  handleAppendResponse(state, peer, message);
  if (peer.match === before) return;
  afterProgress(state);
  continueTransfer(state, peer);
}

function afterProgress<B>(state: RaftState<B>): void {
  if (advanceCommit(state)) continueMembershipChange(state);
}

/**
 * Continues a membership change that is committed: ends a joint membership, or steps down if the
 * leader was removed. Waits for the end of a leadership transfer, whose target would not have the
 * new entry.
 */
function continueMembershipChange<B>(state: RaftState<B>): void {
  const { current, currentIndex } = state.memberships;
  if (currentIndex > state.commitIndex || state.commitIndex < state.termStart) return;
  if (state.transferee !== '') return;
  if (isJoint(current)) appendMembership(state, leaveJoint(current));
  else if (!isVoter(current, state.id)) stepDownRemoved(state);
}

/** Whether a quorum was heard since the last check. Starts the next interval. */
function heardQuorum<B>(state: RaftState<B>): boolean {
  const heard = heardMajority(state, state.voters) && heardMajority(state, state.outgoing);
  for (const peer of state.peers) peer.restartActivity();
  return heard;
}

function heardMajority<B>(state: RaftState<B>, members: readonly Progress[]): boolean {
  let count = 0;
  for (const member of members) if (member.id === state.id || member.recentlyActive) count++;
  return members.length === 0 || count >= majority(members.length);
}
