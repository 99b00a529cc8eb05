// What the leader knows about one member, for one term. Invariant: match < next.
//
// - probe: sends one append at a time until the logs are known to match.
// - replicate: sends entries ahead of acknowledgements, limited by the in-flight window.
// - snapshot: sends nothing until a snapshot has reached the member.

import { Inflights } from './inflights.js';

export type ProgressState = 'probe' | 'replicate' | 'snapshot';

export class Progress {
  readonly id: string;
  /** UUID of the member's data directory; empty if it was never seen. */
  readonly uuid: string;
  readonly inflights: Inflights;
  state: ProgressState = 'probe';
  /** Last entry known to be durable on the member and equal to the leader's. */
  match = 0;
  /** Next entry to send. */
  next: number;
  /** A message arrived since the last quorum check. */
  recentlyActive = false;
  /** A message arrived in the previous quorum-check interval. */
  wasActive = false;
  /** In probe: an append was sent. The next response to it or to a heartbeat allows another. */
  paused = false;
  /** Set with each heartbeat; its response triggers one check for lost appends. */
  lossCheckDue = false;
  /** Highest commit index sent to the member. */
  sentCommit = 0;
  /** Last entry that a client of the member waits for (announcements.ts). */
  awaitedIndex = 0;
  /** Highest index announced to the member in the current state. */
  announcedIndex = 0;
  /** Last read round that the member has answered. */
  confirmedRound = 0;
  /** Last round in which the member promised to support no other candidate (read-lease.ts). */
  promisedRound = 0;
  /** The member has reported that it may vote. */
  admitted = false;
  /** In snapshot: the index of the snapshot being sent. */
  snapshotIndex = 0;
  /** Last entry of the member's log that may match, from its last refusal; 0 for none. */
  hint = 0;
  /** Appends refused so far. */
  refusals = 0;

  constructor(id: string, uuid: string, next: number, messagesMax: number, bytesMax: number) {
    this.id = id;
    this.uuid = uuid;
    this.next = next;
    this.inflights = new Inflights(messagesMax, bytesMax);
  }

  /** Heard from within the last two quorum checks. */
  get alive(): boolean {
    return this.recentlyActive || this.wasActive;
  }

  /** Starts the next interval of the quorum check. */
  restartActivity(): void {
    this.wasActive = this.recentlyActive;
    this.recentlyActive = false;
  }

  /** An append with entries up to `lastIndex` was sent. */
  sent(lastIndex: number, bytes: number): void {
    if (this.state === 'replicate') {
      this.next = lastIndex + 1;
      this.inflights.add(lastIndex, bytes);
    } else {
      this.paused = true;
    }
  }

  /** Records that `index` is durable on the member. Returns true if `match` advanced. */
  acknowledge(index: number): boolean {
    if (index <= this.match) return false;
    this.match = index;
    if (this.next <= index) this.next = index + 1;
    return true;
  }

  /**
   * The member refused an append after `rejected`; the logs may match up to `hint`. False if the
   * response is outdated.
   */
  reject(rejected: number, hint: number): boolean {
    if (this.state === 'snapshot' || rejected <= this.match) return false;
    if (this.state === 'replicate') {
      if (rejected >= this.next) return false;
      this.probe();
      this.next = Math.max(this.match + 1, Math.min(rejected, hint + 1));
      return true;
    }
    if (rejected !== this.next - 1) return false;
    this.next = Math.max(this.match + 1, Math.min(rejected, hint + 1));
    this.paused = false;
    return true;
  }

  probe(): void {
    const afterSnapshot = this.state === 'snapshot' ? this.snapshotIndex : 0;
    this.#enterState('probe');
    this.next = Math.max(this.match, afterSnapshot) + 1;
  }

  replicate(): void {
    this.#enterState('replicate');
    this.next = this.match + 1;
  }

  awaitSnapshot(index: number): void {
    this.#enterState('snapshot');
    this.snapshotIndex = index;
  }

  #enterState(state: ProgressState): void {
    this.state = state;
    this.paused = false;
    this.snapshotIndex = 0;
    this.announcedIndex = 0;
    this.inflights.clear();
  }
}
