// All changes of role, term, vote and known leader (Raft paper, figure 4). A node that changes its
// role refuses the reads that only the old role could answer.

import { assert } from '../../base/assert.js';
import { allMembers } from './membership.js';
import { Progress } from './progress.js';
import { LeaderReads } from './read-index.js';
import { uuidOf } from './roster.js';
import type { RaftState } from './state.js';

/** `leader` is empty when unknown. */
export function becomeFollower<B>(state: RaftState<B>, term: number, leader: string): void {
  assert(term >= state.term, `term ${term} below ${state.term}`);
  if (term > state.term) enterTerm(state, term, '');
  leaveRole(state);
  state.role = 'follower';
  setLeader(state, leader);
  restartElectionTimer(state);
}

export function becomePrecandidate<B>(state: RaftState<B>): void {
  assert(state.role !== 'leader', 'a leader does not campaign');
  leaveRole(state);
  state.role = 'precandidate';
  setLeader(state, '');
  restartElectionTimer(state);
}

export function becomeCandidate<B>(state: RaftState<B>, transfer: boolean): void {
  assert(state.role !== 'leader', 'a leader does not campaign');
  leaveRole(state);
  state.role = 'candidate';
  enterTerm(state, state.term + 1, state.id);
  state.transferCampaign = transfer;
  setLeader(state, '');
  restartElectionTimer(state);
}

/** The caller appends the first entry of the term. */
export function becomeLeader<B>(state: RaftState<B>): void {
  assert(state.role === 'candidate', `a ${state.role} cannot become leader`);
  leaveRole(state);
  state.role = 'leader';
  setLeader(state, state.id);
  restartElectionTimer(state);
  state.heartbeatElapsed = 0;
  state.termStart = state.log.lastIndex + 1;
  state.leaderReads = new LeaderReads();
  state.lease.begin(state.leaderReads.round + 1);
  trackMembers(state);
}

/** Votes for another node in the current term. */
export function voteFor<B>(state: RaftState<B>, candidate: string): void {
  assert(state.vote === '' || state.vote === candidate, 'second vote in one term');
  state.vote = candidate;
}

/** The leader of the current term has sent a message to this follower. */
export function onLeaderContact<B>(state: RaftState<B>, leader: string): void {
  state.electionElapsed = 0;
  state.lease.promise();
  if (state.leader === leader) return;
  setLeader(state, leader);
  restartElectionTimer(state);
}

export function forgetLeader<B>(state: RaftState<B>): void {
  setLeader(state, '');
}

/** Draws a new random timeout in [electionTicks, 2 * electionTicks). */
export function restartElectionTimer<B>(state: RaftState<B>): void {
  const ticks = state.config.electionTicks;
  state.electionElapsed = 0;
  state.shortTimeout = false;
  // A sole voter campaigns immediately. A candidate still waits, or a slow disk would keep
  // increasing the term.
  const alone = state.soleVoter && state.role === 'follower';
  state.electionTimeout = alone ? 1 : ticks + state.rng.below(ticks);
}

/** Starts the next campaign after 1 to `ticks` ticks. */
export function shortenElectionTimer<B>(state: RaftState<B>, ticks: number): void {
  state.electionElapsed = 0;
  state.shortTimeout = true;
  state.electionTimeout = 1 + state.rng.below(Math.max(1, Math.floor(ticks)));
}

/**
 * Leader: makes `progress` match the current membership, keeping the entries of remaining members.
 * A member with a new data directory starts from nothing: what the old one acknowledged is lost.
 */
export function trackMembers<B>(state: RaftState<B>): void {
  const { config, membership, progress } = state;
  const ids = allMembers(membership);
  const known = new Map(progress);
  progress.clear();
  const bytesMax = config.inflightBytesMax ?? config.inflightMessagesMax * config.appendBytesMax;
  for (const id of ids) {
    let member = known.get(id);
    const uuid = uuidOf(membership.roster, id);
    if (member === undefined || (member.uuid !== uuid && id !== state.id)) {
      const next = state.log.lastIndex + 1;
      member = new Progress(id, uuid, next, config.inflightMessagesMax, bytesMax);
      // The quorum check counts a new member as active for its first interval.
      member.recentlyActive = known.size > 0;
    }
    progress.set(id, member);
  }
  state.peers = ids.filter((id) => id !== state.id).map((id) => progress.get(id)!);
  state.voters = membership.voters.map((id) => progress.get(id)!);
  state.outgoing = membership.outgoing.map((id) => progress.get(id)!);
  const self = progress.get(state.id);
  if (self !== undefined) self.acknowledge(state.durability.index);
  if (state.transferee !== '' && !membership.voters.includes(state.transferee)) {
    state.transferee = '';
  }
}

/** Announcements are valid for one term: the next leader may put other entries at their indexes. */
function enterTerm<B>(state: RaftState<B>, term: number, vote: string): void {
  state.term = term;
  state.vote = vote;
  state.leaderSyncedIndex = 0;
  state.highestAnnounced = 0;
}

function setLeader<B>(state: RaftState<B>, leader: string): void {
  if (state.leader === leader) return;
  state.leader = leader;
  // Another node won a quorum, so the voters are alive: cancel the disaster recovery.
  if (leader !== '' && leader !== state.id) state.recovery = null;
  state.forwardedReads.refuseAll((id) => state.answerRead(state.id, id, -1));
}

function leaveRole<B>(state: RaftState<B>): void {
  state.votes.clear();
  state.transferCampaign = false;
  if (state.role !== 'leader') return;
  state.progress.clear();
  state.peers = [];
  state.voters = [];
  state.outgoing = [];
  state.transferee = '';
  state.leaderReads.refuseAll(({ from, id }) => state.answerRead(from, id, -1));
}
