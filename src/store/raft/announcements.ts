// Lets a follower commit an entry without waiting for the leader's commit index. An entry of the
// current term is committed once a quorum has synced it, whoever notices. Where the leader and one
// follower are a quorum, the leader announces how far its own log is synced, and the follower adds
// its own log. A request at that follower then takes one round trip instead of two.
//
// The follower may reply to a client before the leader knows of the commit, so every read index
// covers every announced index (RaftState.readIndex). An announced index may also never commit. It
// is therefore never sent or logged as a commit index.

import { assert } from '../../base/assert.js';
import { isVoter } from './membership.js';
import type { Announcement } from './messages.js';
import type { Progress } from './progress.js';
import { onLeaderContact } from './roles.js';
import type { RaftState } from './state.js';

/** Leader: a client of `member` waits for the entry at `index`. */
export function noteAwaited<B>(state: RaftState<B>, member: string, index: number): void {
  const peer = state.progress.get(member);
  if (peer !== undefined && index > peer.awaitedIndex) peer.awaitedIndex = index;
}

/** Leader: announces the synced entries that followers wait for. Call it after replicate(). */
export function announce<B>(state: RaftState<B>): void {
  const { peers } = state;
  for (let i = 0; i < peers.length; i++) {
    const peer = peers[i]!;
    const index = Math.min(peer.awaitedIndex, state.durability.index);
    if (index <= peer.announcedIndex || index <= peer.sentCommit) continue;
    if (!mayAnnounce(state) || !formsQuorum(state, peer) || !keepsUp(state, peer, index)) continue;
    assert(index <= state.log.lastIndex, `announcement of ${index} beyond the log`);
    peer.announcedIndex = index;
    state.highestAnnounced = Math.max(state.highestAnnounced, index);
    const { id: from, term } = state;
    state.send({ type: 'announcement', from, to: peer.id, term, index, voterUuid: peer.uuid });
  }
}

/**
 * Lease reads would have to wait for announced entries too. While followers write, the leader would
 * then lose up to two thirds of its read throughput, which the lease exists to raise.
 */
function mayAnnounce<B>(state: RaftState<B>): boolean {
  if (state.lease.enabled) return false;
  return state.membershipSettled;
}

/** True if the leader and this peer are a quorum, and the peer's acknowledgements count. */
function formsQuorum<B>(state: RaftState<B>, peer: Progress): boolean {
  return peer.admitted && state.voters.includes(peer) && state.isQuorumWith(peer.id);
}

/** All reads wait for an announced entry, so the peer must be about to acknowledge it. */
function keepsUp<B>(state: RaftState<B>, peer: Progress, index: number): boolean {
  const hasBeenSent = peer.state === 'replicate' && peer.next > index;
  return hasBeenSent && peer.alive && !state.degradedPeers.has(peer.id);
}

export function onAnnouncement<B>(state: RaftState<B>, message: Announcement): void {
  onLeaderContact(state, message.from);
  // A new data directory has forgotten the votes of the old one, so it cannot stand in for it.
  if (message.voterUuid !== state.config.uuid) return;
  state.leaderSyncedIndex = Math.max(state.leaderSyncedIndex, message.index);
  commitAnnounced(state);
}

/** Follower: commits the entries that both the leader and this node have synced. */
export function commitAnnounced<B>(state: RaftState<B>): void {
  const index = Math.min(state.leaderSyncedIndex, state.durability.index);
  if (index <= state.commitIndex) return;
  assert(state.role !== 'leader', 'a leader has no announcement in its own term');
  // Only the leader creates entries of this term, so this also proves that the logs match.
  if (state.log.termAt(index) !== state.term) return;
  const counts = state.admission === 'admitted' && isVoter(state.memberships.at(index), state.id);
  if (counts) state.commitTo(index);
}
