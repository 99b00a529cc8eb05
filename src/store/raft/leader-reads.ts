// Linearizable reads on the leader (Raft thesis 6.4). Before answering, the leader confirms its
// leadership with a round of heartbeats, or relies on its lease. A request of another member says
// that the member was still in this term when it was asked, so it counts like a response. No read
// is answered before an entry of the leader's term is committed: until then its commit index may be
// too low.

import { noteAwaited } from './announcements.js';
import { isVoter } from './membership.js';
import type { HeartbeatResponse, ReadIndexRequest } from './messages.js';
import type { Progress } from './progress.js';
import { jointIndex, majority } from './quorum.js';
import { checkForLoss, sendHeartbeat } from './replication.js';
import type { RaftState } from './state.js';

export function onHeartbeatResponse<B>(state: RaftState<B>, message: HeartbeatResponse): void {
  const peer = state.progress.get(message.from);
  const { readRound, promised, admitted } = message;
  if (peer === undefined || readRound > state.leaderReads.round) return;
  peer.recentlyActive = true;
  peer.admitted = admitted;
  checkForLoss(state, peer);
  if (promised && readRound > peer.promisedRound) peer.promisedRound = readRound;
  if (readRound <= peer.confirmedRound) return;
  peer.confirmedRound = readRound;
  if (state.leaderReads.waiting) confirmReads(state);
}

export function onReadIndex<B>(state: RaftState<B>, message: ReadIndexRequest): void {
  const { from, id } = message;
  const knowsCommits = state.commitIndex >= state.termStart;
  if (knowsCommits && state.isQuorumWith(from)) {
    state.answerRead(from, id, state.readIndex);
    noteAwaited(state, from, state.readIndex);
  } else if (!state.leaderReads.add({ from, id })) {
    state.answerRead(from, id, -1);
  }
}

/** Starts one round for all reads of this turn. */
export function startReadRound<B>(state: RaftState<B>): void {
  const reads = state.leaderReads;
  if (!reads.collecting || state.commitIndex < state.termStart) return;
  if (leaseMsLeft(state) > 0) {
    reads.takeCollected((request) => state.answerRead(request.from, request.id, state.readIndex));
    return;
  }
  reads.startRound(state.readIndex);
  state.lease.roundOpened();
  for (const peer of roundTargets(state)) sendHeartbeat(state, peer, reads.round);
  confirmReads(state);
}

/**
 * Picks just enough voters for a quorum, preferring those that answered most recently. In joint
 * consensus it picks all voters. askRemainingVoters() asks the rest if the round stays open for a
 * whole tick.
 */
function roundTargets<B>(state: RaftState<B>): readonly Progress[] {
  const others = state.voters.filter((peer) => peer.id !== state.id);
  const needed = majority(state.voters.length) - (state.voters.length - others.length);
  if (state.outgoing.length > 0) {
    return state.peers.filter((peer) => isVoter(state.membership, peer.id));
  }
  if (others.length <= needed) return others;
  return others.sort((a, b) => b.confirmedRound - a.confirmedRound).slice(0, needed);
}

export function askRemainingVoters<B>(state: RaftState<B>): void {
  const { round } = state.leaderReads;
  for (const peer of state.peers) {
    const open = peer.confirmedRound < round && isVoter(state.membership, peer.id);
    if (open) sendHeartbeat(state, peer, round);
  }
}

/** Starts a round without reads, to extend the lease. */
export function openRound<B>(state: RaftState<B>): void {
  state.leaderReads.openRound();
  state.lease.roundOpened();
}

/** Remaining time of the lease. 0: reads need a round. */
export function leaseMsLeft<B>(state: RaftState<B>): number {
  if (!state.lease.enabled || state.role !== 'leader') return 0;
  if (state.commitIndex < state.termStart) return 0;
  const round = jointIndex(promises(state, state.voters), promises(state, state.outgoing));
  return state.lease.msLeft(round);
}

function promises<B>(state: RaftState<B>, members: readonly Progress[]): number[] {
  const own = state.leaderReads.round;
  return members.map((member) => (member.id === state.id ? own : member.promisedRound));
}

/** The latest round that a quorum has answered. */
export function confirmedRound<B>(state: RaftState<B>): number {
  return jointIndex(answeredRounds(state, state.voters), answeredRounds(state, state.outgoing));
}

function confirmReads<B>(state: RaftState<B>): void {
  const round = confirmedRound(state);
  state.leaderReads.confirm(round, (request, index) =>
    state.answerRead(request.from, request.id, index),
  );
}

function answeredRounds<B>(state: RaftState<B>, members: readonly Progress[]): number[] {
  const own = state.leaderReads.round;
  return members.map((member) => (member.id === state.id ? own : member.confirmedRound));
}
