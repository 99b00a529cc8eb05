// Controls the liveness thread (store/platform/members/liveness.ts), which sends liveness messages
// while the main thread is busy. The leader sends them to all members, and a follower to the
// leader. The thread starts once the node has a peer.

import type { LivenessThread } from '../platform/members/liveness.js';
import type { Dialer, PeerAddress } from './dialer.js';
import { encodeDiskWait, encodeLiveness } from './liveness-codec.js';
import type { PeerNet } from './peer-net.js';

/**
 * A send backlog above this size may delay heartbeats. The backlog in kernel buffers is unknown, so
 * it is estimated from the ticks that sent more than this, with exponential decay.
 */
const BACKLOG_BYTES = 256 * 1024;
const BACKLOG_DECAY = 0.99;
/** After a liveness message from the leader, a follower sends its own for this many ticks. */
const TICKS_TO_ANSWER = 20;
/** Fallback if the thread fails to start. */
const NO_THREAD: LivenessThread = {
  tick() {},
  sleepUntil() {},
  enterScript() {},
  order() {},
  async stop() {},
};

export interface LivenessSenderParts {
  readonly nodeId: string;
  readonly net: PeerNet;
  readonly tickMs: number;
  readonly events: { onNotice(text: string): void };
}

export class LivenessSender {
  readonly #parts: LivenessSenderParts;
  #thread: LivenessThread | null = null;
  /** The term and recipients last passed to the thread. */
  #term = 0;
  #recipients: readonly PeerAddress[] = [];
  /** Estimated bytes still in transit. */
  #backlogBytes = 0;
  #sentBytes = 0;
  #isLeader = false;
  #wasDelayed = false;
  #ticksToAnswer = 0;

  constructor(parts: LivenessSenderParts) {
    this.#parts = parts;
  }

  /** `links`: the connections to the other members, by their ids. */
  tick(term: number, leader: string, links: ReadonlyMap<string, Dialer>): void {
    if (links.size === 0) {
      this.#wasDelayed = false;
      this.#ticksToAnswer = 0;
      return;
    }
    this.#thread ??= this.#startThread();
    const dialers = [...links.values()];
    this.#isLeader = leader === this.#parts.nodeId;
    this.#wasDelayed = this.#hasBacklog(dialers) || this.#ticksToAnswer > 0;
    this.#thread.tick(this.#wasDelayed);
    if (this.#ticksToAnswer > 0) this.#ticksToAnswer--;
    const to = dialers
      .filter(({ target }) => this.#isLeader || target.nodeId === leader)
      .map(({ endpoint }) => endpoint);
    const isSame =
      to.length === this.#recipients.length && to.every((each, i) => each === this.#recipients[i]);
    if (term === this.#term && isSame) return;
    this.#term = term;
    this.#recipients = to;
    this.#thread.order({
      frame: encodeLiveness(term),
      scriptFrame: encodeLiveness(term, true),
      diskFrame: encodeDiskWait(term),
      to,
    });
  }

  /** True while liveness messages stand in for delayed messages, which needs regular ticks. */
  get isDelayed(): boolean {
    return this.#wasDelayed || this.#ticksToAnswer > 0;
  }

  /** No tick is due until this Unix time, which the thread must not take for a stall. */
  sleepUntil(time: number): void {
    this.#thread?.sleepUntil(time);
  }

  /** Call before running a script, so that peers do not consider this node down meanwhile. */
  enterScript(): void {
    this.#thread?.enterScript();
  }

  /** Handles a liveness message. Only the leader gets an answer, for its quorum check. */
  received(): void {
    if (!this.#isLeader) this.#ticksToAnswer = TICKS_TO_ANSWER;
  }

  #hasBacklog(dialers: readonly Dialer[]): boolean {
    let sent = 0;
    let pending = 0;
    for (const { sentBytes, pendingBytes } of dialers) {
      sent += sentBytes;
      pending += pendingBytes;
    }
    const added = sent - this.#sentBytes;
    this.#sentBytes = sent;
    this.#backlogBytes = this.#backlogBytes * BACKLOG_DECAY + (added > BACKLOG_BYTES ? added : 0);
    return Math.max(this.#backlogBytes, pending) > BACKLOG_BYTES;
  }

  async stop(): Promise<void> {
    await this.#thread?.stop();
  }

  #startThread(): LivenessThread {
    const { net, tickMs, events } = this.#parts;
    const failed = (error: Error): void => {
      const effect = 'other members may consider this node down while it executes a long command';
      events.onNotice(`the liveness thread is not running, so ${effect}: ${error.message}`);
    };
    try {
      return net.startLiveness(tickMs, failed);
    } catch (error) {
      failed(error as Error);
      return NO_THREAD;
    }
  }
}
