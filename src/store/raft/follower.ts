// A follower's handlers for messages of the leader. An append is acknowledged only when its entries
// are durable.

import { contradictsCommitted, findDivergence, stopDiverged } from './divergence.js';
import { startElection } from './election.js';
import type {
  Append,
  Heartbeat,
  MessageOf,
  ReadIndexRequest,
  ReadIndexResponse,
  TimeoutNow,
} from './messages.js';
import { onLeaderContact } from './roles.js';
import type { RaftState } from './state.js';
import type { Entry } from './types.js';

export function onAppend<B>(state: RaftState<B>, message: Append<B>): void {
  onLeaderContact(state, message.from);
  if (state.pendingSnapshot !== null || !wellFormed(message)) return;
  const divergedAt = findDivergence(state, message);
  if (divergedAt !== null) {
    stopDiverged(state, message.from, divergedAt);
    return;
  }
  if (message.prevIndex < state.commitIndex) {
    // An old or repeated append.
    accept(state, state.commitIndex);
    return;
  }
  if (state.log.termAt(message.prevIndex) !== message.prevTerm) {
    rejectAppend(state, message);
    return;
  }
  const at = firstNewPosition(state, message.entries);
  state.appendFrom(message, at);
  const last = message.prevIndex + message.entries.length;
  state.commitTo(Math.min(message.commitIndex, last));
  accept(state, last);
}

export function onHeartbeat<B>(state: RaftState<B>, message: Heartbeat): void {
  onLeaderContact(state, message.from);
  if (message.commitIndex > state.log.lastIndex) {
    state.fail(`entries up to ${message.commitIndex} were acknowledged but are missing`);
    return;
  }
  state.commitTo(message.commitIndex);
  if (message.readRound === 0) return;
  state.reply(
    {
      type: 'heartbeatResponse',
      from: state.id,
      to: message.from,
      term: state.term,
      readRound: message.readRound,
      promised: state.lease.enabled,
      admitted: state.admission === 'admitted',
    },
    0,
  );
}

export function onSnapshot<B>(state: RaftState<B>, message: MessageOf<B, 'snapshot'>): void {
  onLeaderContact(state, message.from);
  const { meta } = message;
  // While a snapshot is being installed, nothing can be acknowledged.
  if (state.pendingSnapshot !== null || meta.index <= 0 || meta.term > message.term) return;
  const known = state.log.termAt(meta.index);
  if (contradictsCommitted(state, meta.index, meta.term)) {
    stopDiverged(state, message.from, meta.index);
  } else if (meta.index <= state.commitIndex) {
    accept(state, state.commitIndex);
  } else if (known === meta.term) {
    // The log contains the snapshot, whose entries are committed.
    state.commitTo(meta.index);
    accept(state, meta.index);
  } else {
    state.beginSnapshot(meta);
  }
}

export function onTimeoutNow<B>(state: RaftState<B>, message: TimeoutNow): void {
  const { log, durability } = state;
  const complete =
    durability.index >= message.lastIndex && log.termAt(message.lastIndex) === message.lastTerm;
  if (complete && state.promotable) startElection(state, true);
}

export function onReadIndexResponse<B>(state: RaftState<B>, message: ReadIndexResponse): void {
  const { id, index } = message;
  const reads = state.forwardedReads.take(id);
  // A read index covers everything that was committed before the request.
  const isStale = reads.length > 0 && index >= 0 && index < state.storedCommitIndex;
  for (const read of reads) state.answerRead(state.id, read, isStale ? -1 : index);
  if (isStale) stopDiverged(state, message.from, state.storedCommitIndex);
}

export function refuseReadIndex<B>(state: RaftState<B>, message: ReadIndexRequest): void {
  state.answerRead(message.from, message.id, -1);
}

/** Acknowledges that the log matches the leader's up to `index`. */
export function accept<B>(state: RaftState<B>, index: number): void {
  respond(state, state.leader, true, index, 0, 0);
}

function rejectAppend<B>(state: RaftState<B>, message: Append<B>): void {
  const { log } = state;
  const hint = log.findAtMost(Math.min(message.prevIndex, log.lastIndex), message.prevTerm);
  respond(state, state.leader, false, message.prevIndex, hint, Math.max(0, log.termAt(hint)));
}

/** An accepting response is sent when the log is durable up to `index`. */
export function respond<B>(
  state: RaftState<B>,
  to: string,
  accepted: boolean,
  index: number,
  hintIndex: number,
  hintTerm: number,
): void {
  const { id: from, term } = state;
  state.reply(
    { type: 'appendResponse', from, to, term, accepted, index, hintIndex, hintTerm },
    accepted ? index : 0,
  );
}

/** Position of the first entry that is not in the log; the number of entries if there is none. */
function firstNewPosition<B>(state: RaftState<B>, entries: readonly Entry<B>[]): number {
  let at = 0;
  while (at < entries.length && state.log.termAt(entries[at]!.index) === entries[at]!.term) at++;
  return at;
}

/** Whether the entries have no gaps and terms never decrease. */
function wellFormed<B>(message: Append<B>): boolean {
  const { entries } = message;
  let term = message.prevTerm;
  for (let i = 0; i < entries.length; i++) {
    const entry = entries[i]!;
    if (entry.index !== message.prevIndex + 1 + i) return false;
    if (entry.term < term || entry.term > message.term) return false;
    term = entry.term;
  }
  return true;
}
