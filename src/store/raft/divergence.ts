// Detects a leader that lacks committed entries. Raft rules this out as long as disks keep what
// they have synced. A voter whose disk was rolled back cannot notice that, and may elect a stale
// leader. The follower that notices may have the only copy of those entries, so it must not follow.

import { type TermHistory, termStartAt } from '../base/term-history.js';
import type { Append } from './messages.js';
import { forgetLeader } from './roles.js';
import type { RaftState } from './state.js';

/** The first index at which an append contradicts this log's history; null if there is none. */
export function findDivergence<B>(state: RaftState<B>, message: Append<B>): number | null {
  const { log } = state;
  if (contradictsCommitted(state, message.prevIndex, message.prevTerm)) return message.prevIndex;
  for (const { index, term, body } of message.entries) {
    if (index > log.lastIndex) break;
    if (contradictsCommitted(state, index, term)) return index;
    // A rolled-back voter forgets its vote too, so one term can have had two leaders.
    const isKnown = index > log.baseIndex && log.termAt(index) === term;
    if (isKnown && !state.isSameBody(log.entryAt(index).body, body)) return index;
  }
  return null;
}

/** True if the entry at `index` is committed, and cannot have this term. */
export function contradictsCommitted<B>(state: RaftState<B>, index: number, term: number): boolean {
  const { log } = state;
  if (index > Math.max(state.commitIndex, state.storedCommitIndex)) return false;
  // Terms never decrease, so the base bounds the terms of compacted entries.
  return index < log.baseIndex ? term > log.termAt(log.baseIndex) : term !== log.termAt(index);
}

/** Stops this node if its last committed entry is not part of the leader's history. */
export function compareHistory<B>(
  state: RaftState<B>,
  leader: string,
  leaderHistory: TermHistory,
  ownHistory: TermHistory,
): void {
  // A deposed leader may lack entries that were committed in later terms.
  if ((leaderHistory.at(-1)?.term ?? 0) < state.term) return;
  if (state.role === 'leader' || state.pendingSnapshot !== null) return;
  const index = Math.min(Math.max(state.commitIndex, state.storedCommitIndex), state.log.lastIndex);
  const theirs = termStartAt(leaderHistory, index);
  if (theirs === undefined) return;
  const own = termStartAt(ownHistory, index);
  const hadOtherLeader = own !== undefined && own.seed !== theirs.seed;
  if (theirs.term !== state.log.termAt(index) || hadOtherLeader) stopDiverged(state, leader, index);
}

/** Stops this node with its log unchanged. */
export function stopDiverged<B>(state: RaftState<B>, leader: string, index: number): void {
  state.hasDiverged = true;
  state.fail(`the leader ${leader} lacks committed entry ${index}`);
  forgetLeader(state);
}
