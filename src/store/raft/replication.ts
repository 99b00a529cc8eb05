// How a leader sends its log to the other members and tracks how much they have (Raft paper 5.3).
// Entries are sent once per turn, in replicate(). Handlers send messages only to recover from
// losses.
//
// Finding the last matching entry takes one round trip per differing term, not per entry. A
// follower that refuses (prevIndex, prevTerm) returns its last entry at or before prevIndex with a
// term of at most prevTerm: no later entry can match. The leader then skips its own entries with a
// higher term than that entry: they cannot match either.

import type { Append, AppendResponse } from './messages.js';
import type { Progress } from './progress.js';
import { jointIndex, majority } from './quorum.js';
import type { RaftState } from './state.js';
import type { Entry, HeldMessages } from './types.js';

const NO_ENTRIES: readonly never[] = [];
/** A batch of this size gains nothing by waiting. */
const HELD_BYTES_MAX = 64 * 1024;

/**
 * Sends each peer as many entries as its window allows. A peer that gets none is told the new
 * commit index, unless an announcement has let it commit that far.
 */
export function replicate<B>(state: RaftState<B>, held: HeldMessages = state.held): void {
  const { peers, log } = state;
  const mayHold = held !== 'nothing' && state.membershipSettled && state.transferee === '';
  for (let i = 0; i < peers.length; i++) {
    const peer = peers[i]!;
    if (mayHold && isBeyondQuorum(state, peer)) continue;
    if (peer.state === 'probe' && !peer.paused) sendAppend(state, peer);
    while (peer.state === 'replicate' && peer.next <= log.lastIndex && !peer.inflights.full) {
      sendAppend(state, peer);
    }
    if (mayHold && held === 'entries and notices') continue;
    const known = Math.max(peer.sentCommit, peer.announcedIndex);
    const news = known < Math.min(state.commitIndex, peer.match);
    if (peer.state === 'replicate' && news) {
      sendHeartbeat(state, peer, 0);
    }
  }
}

/** True if the peer keeps up, and the voters that are ahead of it form a quorum with the leader. */
function isBeyondQuorum<B>(state: RaftState<B>, peer: Progress): boolean {
  const { voters, log } = state;
  if (peer.state !== 'replicate' || peer.next <= log.baseIndex) return false;
  if (log.bytesBetween(peer.next - 1, log.lastIndex) > HELD_BYTES_MAX) return false;
  let ahead = 0;
  for (let i = 0; i < voters.length; i++) {
    const voter = voters[i]!;
    if (voter.id === state.id || (voter.state === 'replicate' && isAhead(voter, peer))) ahead++;
  }
  return ahead >= majority(voters.length);
}

function isAhead(one: Progress, other: Progress): boolean {
  return one.match > other.match || (one.match === other.match && one.id < other.id);
}

/** With `readRound` 0 the heartbeat only announces the commit index and is not answered. */
export function sendHeartbeat<B>(state: RaftState<B>, peer: Progress, readRound: number): void {
  const commitIndex = Math.min(state.commitIndex, peer.match);
  if (commitIndex > peer.sentCommit) peer.sentCommit = commitIndex;
  state.send({
    type: 'heartbeat',
    from: state.id,
    to: peer.id,
    term: state.term,
    commitIndex,
    readRound,
  });
}

/** The peer answered a heartbeat, so it is reachable: entries it lacks may have been lost. */
export function checkForLoss<B>(state: RaftState<B>, peer: Progress): void {
  if (!peer.lossCheckDue) return;
  peer.lossCheckDue = false;
  if (peer.state === 'probe') {
    peer.paused = false;
    return;
  }
  const behind = peer.state === 'replicate' && peer.match < state.log.lastIndex;
  // No append would be sent otherwise. An empty one makes the peer refuse if it lacks entries.
  if (behind && (peer.inflights.full || peer.next > state.log.lastIndex)) sendEmpty(state, peer);
}

export function handleAppendResponse<B>(
  state: RaftState<B>,
  peer: Progress,
  message: AppendResponse,
): void {
  peer.recentlyActive = true;
  if (!message.accepted) {
    peer.hint = message.hintIndex;
    peer.refusals++;
    const from = Math.min(message.hintIndex, state.log.lastIndex);
    peer.reject(message.index, state.log.findAtMost(from, message.hintTerm));
    return;
  }
  if (message.index > state.log.lastIndex) return;
  const news = peer.acknowledge(message.index);
  peer.inflights.freeTo(message.index);
  if (peer.state === 'probe') {
    if (news || message.index === peer.match) peer.replicate();
  } else if (peer.state === 'snapshot' && peer.match >= state.log.baseIndex) {
    peer.replicate();
  }
}

/**
 * Commits what a quorum has durably, if its last entry is of this term (Raft paper 5.4.2). True if
 * the commit index advanced.
 */
export function advanceCommit<B>(state: RaftState<B>): boolean {
  const index = jointIndex(matchIndexes(state.voters), matchIndexes(state.outgoing));
  if (index <= state.commitIndex || state.log.termAt(index) !== state.term) return false;
  state.commitIndex = index;
  return true;
}

function matchIndexes(members: readonly Progress[]): number[] {
  const values: number[] = [];
  for (let i = 0; i < members.length; i++) values.push(members[i]!.match);
  return values;
}

function sendAppend<B>(state: RaftState<B>, peer: Progress): void {
  const { log } = state;
  const prevTerm = log.termAt(peer.next - 1);
  if (prevTerm < 0) {
    requestSnapshot(state, peer);
    return;
  }
  if (peer.next > log.lastIndex) {
    sendEmpty(state, peer);
    peer.paused = true;
    return;
  }
  state.send(takeAppend(state, peer, prevTerm));
}

/** Builds an append of the peer's next entries, and records that they are sent. */
function takeAppend<B>(state: RaftState<B>, peer: Progress, prevTerm: number): Append<B> {
  const { log, config } = state;
  const prevIndex = peer.next - 1;
  const last = log.lastWithin(peer.next, log.lastIndex, config.appendBytesMax);
  const append = buildAppend(state, peer, prevIndex, prevTerm, log.slice(peer.next, last));
  peer.sentCommit = Math.max(peer.sentCommit, Math.min(state.commitIndex, last));
  peer.sent(last, log.bytesBetween(prevIndex, last));
  return append;
}

function sendEmpty<B>(state: RaftState<B>, peer: Progress): void {
  const prevIndex = peer.next - 1;
  const prevTerm = state.log.termAt(prevIndex);
  if (prevTerm < 0) requestSnapshot(state, peer);
  else state.send(buildAppend(state, peer, prevIndex, prevTerm, NO_ENTRIES));
}

/**
 * Builds commit notifications for peers whose acknowledgements are still in flight, with any held
 * entries. The leader sends them before a long command, so that followers apply the command in
 * parallel with it.
 */
export function commitNotices<B>(state: RaftState<B>): readonly Append<B>[] {
  const { commitIndex, log } = state;
  const notices: Append<B>[] = [];
  for (const peer of state.peers) {
    const prevIndex = peer.next - 1;
    const prevTerm = log.termAt(prevIndex);
    // Skip peers that already know the commit index or are still catching up.
    if (peer.state !== 'replicate' || peer.sentCommit >= commitIndex || prevTerm < 0) continue;
    if (peer.next <= commitIndex && !peer.inflights.full) {
      notices.push(takeAppend(state, peer, prevTerm));
      continue;
    }
    peer.sentCommit = Math.min(commitIndex, prevIndex);
    notices.push(buildAppend(state, peer, prevIndex, prevTerm, NO_ENTRIES));
  }
  return notices;
}

function buildAppend<B>(
  state: RaftState<B>,
  peer: Progress,
  prevIndex: number,
  prevTerm: number,
  entries: readonly Entry<B>[],
): Append<B> {
  return {
    type: 'append',
    from: state.id,
    to: peer.id,
    term: state.term,
    prevIndex,
    prevTerm,
    commitIndex: state.commitIndex,
    entries,
  };
}

/** Requests a snapshot for a peer whose next entry has been compacted, if the peer is alive. */
function requestSnapshot<B>(state: RaftState<B>, peer: Progress): void {
  if (!peer.alive) {
    if (peer.state !== 'probe') peer.probe();
    return;
  }
  peer.awaitSnapshot(state.snapshotIndex);
  state.outbox.sendSnapshotTo.push(peer.id);
}
