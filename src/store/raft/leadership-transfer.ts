// How a leader passes leadership on: on request (Raft thesis 3.10), after a committed membership
// change has removed it (4.2.2), and at once when its disk does not respond.
//
// During a transfer the log does not grow, neither by proposals nor by the entry that ends a joint
// membership: the target needs the whole log to win its election.

import { isVoter } from './membership.js';
import type { Progress } from './progress.js';
import { sendHeartbeat } from './replication.js';
import { becomeFollower } from './roles.js';
import type { RaftState } from './state.js';

/** `to` null: the most caught-up voter. False when there is no such voter. */
export function transferLeadership<B>(state: RaftState<B>, to: string | null): boolean {
  const target = to === null ? mostCaughtUp(state) : state.progress.get(to);
  if (target === undefined || target.id === state.id) return false;
  if (!state.membership.voters.includes(target.id)) return false;
  beginTransfer(state, target);
  return true;
}

/**
 * Called when the match index of `peer` has advanced: the target may have the whole log now. A
 * removed leader accepts any voter as its successor.
 */
export function continueTransfer<B>(state: RaftState<B>, peer: Progress): void {
  if (state.role !== 'leader' || state.transferee === '') return;
  const removed = isRemoved(state);
  const eligible = removed
    ? state.membership.voters.includes(peer.id)
    : peer.id === state.transferee;
  if (eligible && offerLeadership(state, peer) && removed) becomeFollower(state, state.term, '');
}

/** True when the transfer timed out. The leader continues then, unless it has been removed. */
export function expireTransfer<B>(state: RaftState<B>): boolean {
  if (state.transferee === '' || state.now < state.transferDeadline) return false;
  state.transferee = '';
  if (isRemoved(state)) becomeFollower(state, state.term, '');
  return true;
}

/**
 * Steps down after a committed membership change has removed this leader. It first waits up to an
 * election timeout for a successor to catch up, because a transfer is faster than an ordinary
 * election.
 */
export function stepDownRemoved<B>(state: RaftState<B>): void {
  for (const peer of state.peers) sendHeartbeat(state, peer, 0);
  const successor = mostCaughtUp(state);
  if (successor !== undefined) beginTransfer(state, successor);
  if (successor === undefined || successor.match === state.log.lastIndex) {
    becomeFollower(state, state.term, '');
  }
}

/**
 * Names a successor and steps down without waiting for it to have the whole log: entries that this
 * leader's disk did not take may never be committed. The successor campaigns with what it has
 * acknowledged. False, and no change, for the only voter.
 */
export function resign<B>(state: RaftState<B>, to?: string): boolean {
  if (state.role !== 'leader' || state.soleVoter) return false;
  const successor = to === undefined ? mostCaughtUp(state) : state.progress.get(to);
  if (successor !== undefined && state.log.termAt(successor.match) >= 0) {
    sendTimeoutNow(state, successor, successor.match);
  }
  becomeFollower(state, state.term, '');
  return true;
}

/** The membership in force is committed and does not contain this leader. */
function isRemoved<B>(state: RaftState<B>): boolean {
  const { memberships, membership } = state;
  return !isVoter(membership, state.id) && memberships.currentIndex <= state.commitIndex;
}

function beginTransfer<B>(state: RaftState<B>, target: Progress): void {
  state.lease.revoke();
  state.transferee = target.id;
  state.transferDeadline = state.now + state.config.electionTicks;
  offerLeadership(state, target);
}

/** Tells the target to campaign if it has the whole log. True when it was told. */
function offerLeadership<B>(state: RaftState<B>, target: Progress): boolean {
  if (target.match !== state.log.lastIndex) return false;
  sendTimeoutNow(state, target, target.match);
  return true;
}

function sendTimeoutNow<B>(state: RaftState<B>, target: Progress, lastIndex: number): void {
  const { id: from, term, log } = state;
  const lastTerm = log.termAt(lastIndex);
  state.send({ type: 'timeoutNow', from, to: target.id, term, lastIndex, lastTerm });
}

function mostCaughtUp<B>(state: RaftState<B>): Progress | undefined {
  let best: Progress | undefined;
  for (const member of state.voters) {
    if (member.id === state.id || !member.alive || state.linksDown.has(member.id)) continue;
    if (best === undefined || member.match > best.match) best = member;
  }
  return best;
}
