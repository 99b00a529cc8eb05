// Dispatches messages by type and role, after the checks common to all: sender, term, quarantine.
// No message makes this throw.

import { onAnnouncement } from './announcements.js';
import {
  onPreVote,
  onPreVoteResponse,
  onVote,
  onVoteResponse,
  respond as respondVote,
} from './election.js';
import {
  onAppend,
  onHeartbeat,
  onReadIndexResponse,
  onSnapshot,
  onTimeoutNow,
  refuseReadIndex,
  respond as respondAppend,
} from './follower.js';
import { onAppendResponse } from './leader.js';
import { onHeartbeatResponse, onReadIndex } from './leader-reads.js';
import { allMembers } from './membership.js';
import type { Message, MessageOf, MessageType } from './messages.js';
import { becomeFollower, onLeaderContact } from './roles.js';
import type { RaftState } from './state.js';
import type { Role } from './types.js';

type Handlers = {
  readonly [T in MessageType]: <B>(state: RaftState<B>, message: MessageOf<B, T>) => void;
};

const COMMON_HANDLERS = { vote: onVote, preVote: onPreVote } as const;

const FOLLOWER_HANDLERS: Handlers = {
  ...COMMON_HANDLERS,
  append: onAppend,
  heartbeat: onHeartbeat,
  announcement: onAnnouncement,
  snapshot: onSnapshot,
  timeoutNow: onTimeoutNow,
  readIndex: refuseReadIndex,
  readIndexResponse: onReadIndexResponse,
  voteResponse: drop,
  preVoteResponse: drop,
  appendResponse: drop,
  heartbeatResponse: drop,
};

const HANDLERS: { readonly [R in Role]: Handlers } = {
  follower: FOLLOWER_HANDLERS,
  precandidate: { ...FOLLOWER_HANDLERS, timeoutNow: drop, preVoteResponse: onPreVoteResponse },
  candidate: { ...FOLLOWER_HANDLERS, timeoutNow: drop, voteResponse: onVoteResponse },
  // A term has only one leader, so it drops messages that only a leader may send.
  leader: {
    ...COMMON_HANDLERS,
    append: drop,
    heartbeat: drop,
    announcement: drop,
    snapshot: drop,
    timeoutNow: drop,
    readIndex: onReadIndex,
    readIndexResponse: drop,
    voteResponse: drop,
    preVoteResponse: drop,
    appendResponse: onAppendResponse,
    heartbeatResponse: onHeartbeatResponse,
  },
};

/** Responses, and requests that are only valid between members. */
const FROM_MEMBERS_ONLY: ReadonlySet<MessageType> = new Set([
  'voteResponse',
  'preVoteResponse',
  'appendResponse',
  'heartbeatResponse',
  'readIndex',
]);

const LEADER_MESSAGES: ReadonlySet<MessageType> = new Set([
  'append',
  'heartbeat',
  'announcement',
  'snapshot',
]);

/** No real cluster reaches this term. A larger one could overflow the safe integer range. */
const TERM_MAX = 2 ** 52;

export function dispatch<B>(state: RaftState<B>, message: Message<B>): void {
  if (message.to !== state.id || message.from === state.id) return;
  if (!Number.isSafeInteger(message.term) || message.term < 0 || message.term > TERM_MAX) return;
  if (FROM_MEMBERS_ONLY.has(message.type) && !isMember(state, message.from)) return;
  if (state.quarantined && !LEADER_MESSAGES.has(message.type)) return;
  if (state.linksDown.size > 0) state.linksDown.delete(message.from);
  if (message.term > state.term) {
    if (!adoptTerm(state, message)) return;
  } else if (message.term < state.term && message.type !== 'preVote') {
    if (!state.quarantined) rejectStaleTerm(state, message);
    return;
  }
  if (state.quarantined) {
    onLeaderContact(state, message.from);
    return;
  }
  const campaigning = state.role === 'precandidate' || state.role === 'candidate';
  if (campaigning && LEADER_MESSAGES.has(message.type)) {
    becomeFollower(state, state.term, message.from);
  }
  const handler = HANDLERS[state.role][message.type] as (s: RaftState<B>, m: Message<B>) => void;
  handler(state, message);
}

/** Adopts the message's higher term, except for pre-votes. Returns false to drop the message. */
function adoptTerm<B>(state: RaftState<B>, message: Message<B>): boolean {
  if (message.type === 'preVote') return true;
  if (message.type === 'preVoteResponse' && message.granted) return true;
  // A follower that hears a leader supports no other candidate, except in a leadership transfer.
  if (message.type === 'vote' && !message.transfer && state.hasRecentLeader) return false;
  becomeFollower(state, message.term, LEADER_MESSAGES.has(message.type) ? message.from : '');
  return true;
}

/** Refuses a request with an old term, so that the sender learns the new one. */
function rejectStaleTerm<B>(state: RaftState<B>, message: Message<B>): void {
  if (message.type === 'vote') {
    respondVote(state, message, 'voteResponse', false, state.term);
  } else if (message.type === 'readIndex') {
    refuseReadIndex(state, message);
  } else if (LEADER_MESSAGES.has(message.type)) {
    const index = message.type === 'append' ? message.prevIndex : 0;
    respondAppend(state, message.from, false, index, 0, 0);
  }
}

function isMember<B>(state: RaftState<B>, id: string): boolean {
  if (state.role === 'leader') return state.progress.has(id);
  return allMembers(state.membership).includes(id);
}

function drop(): void {}
