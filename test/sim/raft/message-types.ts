// The types of all Raft messages.

import type { MessageType } from '../../../src/store/raft/messages.js';

export const MESSAGE_TYPES: readonly MessageType[] = [
  'vote',
  'preVote',
  'voteResponse',
  'preVoteResponse',
  'append',
  'appendResponse',
  'heartbeat',
  'heartbeatResponse',
  'announcement',
  'readIndex',
  'readIndexResponse',
  'snapshot',
  'timeoutNow',
];
