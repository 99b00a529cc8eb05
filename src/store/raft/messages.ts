// The messages of the Raft protocol; peer/raft-codec.ts encodes them. Requests for votes and the
// messages of a leader are accepted from any node, since the sender may know a newer membership;
// all others only from members.

import type { Entry, SnapshotMeta } from './types.js';

interface Envelope {
  readonly from: string;
  readonly to: string;
  /**
   * The sender's term. In a preVote, and in a preVoteResponse that grants it, the term of the
   * planned campaign.
   */
  readonly term: number;
}

/**
 * Asks for a vote, or with preVote whether a vote would be granted. `transfer` is set when the
 * leader requested the campaign; receivers then ignore that they have a leader.
 */
export interface VoteRequest extends Envelope {
  readonly type: 'vote' | 'preVote';
  readonly lastIndex: number;
  readonly lastTerm: number;
  readonly transfer: boolean;
  /** UUID of the receiver in the sender's membership; empty if it was never seen. */
  readonly voterUuid: string;
}

export interface VoteResponse extends Envelope {
  readonly type: 'voteResponse' | 'preVoteResponse';
  readonly granted: boolean;
}

/** Entries after (prevIndex, prevTerm). Without entries it tests whether the logs match there. */
export interface Append<B> extends Envelope {
  readonly type: 'append';
  readonly prevIndex: number;
  readonly prevTerm: number;
  readonly commitIndex: number;
  readonly entries: readonly Entry<B>[];
}

/**
 * If accepted, `index` is the last entry known to match, otherwise the refused prevIndex. The hint
 * of a refusal is the follower's last entry at or before prevIndex with a term of at most prevTerm;
 * see replication.ts.
 */
export interface AppendResponse extends Envelope {
  readonly type: 'appendResponse';
  readonly accepted: boolean;
  readonly index: number;
  readonly hintIndex: number;
  readonly hintTerm: number;
}

/**
 * commitIndex is at most the receiver's match index. readRound is the round of read-index.ts; with
 * 0 the message only announces the commit index and is not answered.
 */
export interface Heartbeat extends Envelope {
  readonly type: 'heartbeat';
  readonly commitIndex: number;
  readonly readRound: number;
}

/** Answers the heartbeat with the same readRound. */
export interface HeartbeatResponse extends Envelope {
  readonly type: 'heartbeatResponse';
  readonly readRound: number;
  /** The sender will not support another candidate for a while; see read-lease.ts. */
  readonly promised: boolean;
  /** The sender may vote; see Admission. */
  readonly admitted: boolean;
}

/** The leader has synced its log up to `index`. This is not a commit index: see announcements.ts. */
export interface Announcement extends Envelope {
  readonly type: 'announcement';
  readonly index: number;
  /** UUID of the receiver in the leader's membership. */
  readonly voterUuid: string;
}

/** Asks the leader for a read index. `id` is chosen by the sender. */
export interface ReadIndexRequest extends Envelope {
  readonly type: 'readIndex';
  readonly id: number;
}

/** index -1: refused. */
export interface ReadIndexResponse extends Envelope {
  readonly type: 'readIndexResponse';
  readonly id: number;
  readonly index: number;
}

/**
 * A complete snapshot has arrived. Created by the receiver's own driver, in the name of the leader
 * that sent the snapshot; never sent between nodes.
 */
export interface SnapshotReceived extends Envelope {
  readonly type: 'snapshot';
  readonly meta: SnapshotMeta;
}

/** Asks the receiver to campaign at once, to take over leadership. */
export interface TimeoutNow extends Envelope {
  readonly type: 'timeoutNow';
  /** The receiver campaigns only if this entry is durable in its log. */
  readonly lastIndex: number;
  readonly lastTerm: number;
}

export type Message<B> =
  | VoteRequest
  | VoteResponse
  | Append<B>
  | AppendResponse
  | Heartbeat
  | HeartbeatResponse
  | Announcement
  | ReadIndexRequest
  | ReadIndexResponse
  | SnapshotReceived
  | TimeoutNow;

export type MessageType = Message<unknown>['type'];

export type MessageOf<B, T extends MessageType> = Message<B> & { readonly type: T };
