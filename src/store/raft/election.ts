// Campaigns and votes (Raft paper 5.2 and 5.4.1; PreVote, Raft thesis 9.6).
//
// A vote is sent after it is durable, and so is a request for votes. Otherwise a candidate that
// crashed could campaign again in the same term with a shorter log, and count votes granted for the
// longer one.

import { openTerm } from './leader.js';
import type { VoteRequest, VoteResponse } from './messages.js';
import { jointVote } from './quorum.js';
import {
  becomeCandidate,
  becomeFollower,
  becomeLeader,
  becomePrecandidate,
  restartElectionTimer,
  shortenElectionTimer,
  voteFor,
} from './roles.js';
import { uuidOf } from './roster.js';
import type { RaftState } from './state.js';

/** Asks whether this node could win an election, without changing the term. */
export function campaign<B>(state: RaftState<B>): void {
  if (state.role === 'leader' || !state.promotable || state.lease.promised) return;
  becomePrecandidate(state);
  askForVotes(state, 'preVote', state.term + 1);
  countVote(state, state.id, true);
}

/** `transfer`: the leader requested the campaign, so voters ignore that they have a leader. */
export function startElection<B>(state: RaftState<B>, transfer: boolean): void {
  becomeCandidate(state, transfer);
  askForVotes(state, 'vote', state.term);
}

/** The candidate's own vote counts once it is durable. */
export function onCandidateDurable<B>(state: RaftState<B>): void {
  if (state.votes.has(state.id) || !state.durability.isDurable(state.term, state.id)) return;
  countVote(state, state.id, true);
}

/** A pre-vote is not binding, and changes only timers. */
export function onPreVote<B>(state: RaftState<B>, message: VoteRequest): void {
  const granted =
    message.term > state.term &&
    state.mayVoteFor(message.lastIndex, message.voterUuid) &&
    (message.transfer || !state.hasRecentLeader) &&
    state.log.isUpToDate(message.lastIndex, message.lastTerm);
  if (granted) yieldToCandidate(state, message);
  // A refusal carries our term, so that a candidate with an old term catches up and can win later.
  respond(state, message, 'preVoteResponse', granted, granted ? message.term : state.term);
}

/** `message.term` is the current term. */
export function onVote<B>(state: RaftState<B>, message: VoteRequest): void {
  const free = state.vote === '' && state.leader === '';
  const granted =
    (free || state.vote === message.from) &&
    (message.transfer || !state.lease.promised) &&
    state.mayVoteFor(message.lastIndex, message.voterUuid) &&
    state.log.isUpToDate(message.lastIndex, message.lastTerm);
  if (granted) {
    voteFor(state, message.from);
    if (state.role === 'precandidate') becomeFollower(state, state.term, '');
    else restartElectionTimer(state);
  }
  respond(state, message, 'voteResponse', granted, state.term);
}

export function onPreVoteResponse<B>(state: RaftState<B>, message: VoteResponse): void {
  const expected = message.granted ? state.term + 1 : state.term;
  if (message.term === expected) countVote(state, message.from, message.granted);
}

export function onVoteResponse<B>(state: RaftState<B>, message: VoteResponse): void {
  countVote(state, message.from, message.granted);
}

export function respond<B>(
  state: RaftState<B>,
  message: VoteRequest,
  type: 'voteResponse' | 'preVoteResponse',
  granted: boolean,
  term: number,
): void {
  state.reply({ type, from: state.id, to: message.from, term, granted }, 0);
}

/**
 * Nodes that lost their leader at the same time would all win their pre-votes and then split the
 * votes. So a node with a shortened timeout lets the sender go first, and of two pre-candidates the
 * one with the lower id does.
 */
function yieldToCandidate<B>(state: RaftState<B>, message: VoteRequest): void {
  if (state.role === 'precandidate' && message.from > state.id) {
    becomeFollower(state, state.term, '');
  } else if (state.shortTimeout) {
    restartElectionTimer(state);
  }
}

function askForVotes<B>(state: RaftState<B>, type: 'vote' | 'preVote', term: number): void {
  const { lastIndex, lastTerm } = state.log;
  const { voters, outgoing } = state.membership;
  const transfer = state.transferCampaign;
  const ask = (to: string): void => {
    if (to === state.id) return;
    const voterUuid = uuidOf(state.membership.roster, to);
    const message = { type, from: state.id, to, term, lastIndex, lastTerm, transfer, voterUuid };
    if (type === 'vote') state.sendAfterDurable(message);
    else state.send(message);
  };
  for (const id of voters) ask(id);
  for (const id of outgoing) if (!voters.includes(id)) ask(id);
}

/** Only the first answer of each member counts. */
function countVote<B>(state: RaftState<B>, from: string, granted: boolean): void {
  const { votes, membership } = state;
  if (!votes.has(from)) votes.set(from, granted);
  const result = jointVote(membership.voters, membership.outgoing, votes);
  if (result === 'won') onElectionWon(state);
  else if (result === 'lost' || (!granted && noMoreVotesExpected(state))) onElectionLost(state);
}

function onElectionWon<B>(state: RaftState<B>): void {
  if (state.role === 'precandidate') {
    startElection(state, false);
  } else {
    state.votesGranted = [...state.votes.values()].filter((granted) => granted).length;
    becomeLeader(state);
    openTerm(state);
  }
}

/**
 * The term stays. A candidate has probably lost to another candidate in a split vote and tries
 * again soon; a pre-candidate waits for a full timeout.
 */
function onElectionLost<B>(state: RaftState<B>): void {
  const wasCandidate = state.role === 'candidate';
  becomeFollower(state, state.term, '');
  if (wasCandidate) shortenElectionTimer(state, state.config.electionTicks / 2);
}

/** All members that have not answered are disconnected. */
function noMoreVotesExpected<B>(state: RaftState<B>): boolean {
  const answeredOrDown = (id: string): boolean => state.votes.has(id) || state.linksDown.has(id);
  const { voters, outgoing } = state.membership;
  return voters.every(answeredOrDown) && outgoing.every(answeredOrDown);
}
