// When a quorum last confirmed this node's leadership by answering a heartbeat. A sleeping leader
// uses this instead of periodic reads to prove that it is still the primary.

import type { RaftCore } from '../raft/core.js';

type Core = Pick<RaftCore<unknown>, 'openRound' | 'confirmedRound'>;

/** Liveness messages can keep a leader in office while its heartbeats go unanswered. */
const OPEN_ROUNDS_MAX = 64;

export class QuorumContact {
  readonly #core: Core;
  /** Unconfirmed rounds, oldest first. */
  #rounds: { readonly round: number; readonly openedAt: number }[] = [];
  #confirmedAt = Number.NEGATIVE_INFINITY;

  constructor(core: Core) {
    this.#core = core;
  }

  /** When the last confirmed round was opened, in monotonic ms. Its answers may have been slow. */
  get confirmedAt(): number {
    this.#settle();
    return this.#confirmedAt;
  }

  beforeHeartbeat(now: number): void {
    this.#settle();
    this.#rounds.push({ round: this.#core.openRound(), openedAt: now });
    if (this.#rounds.length > OPEN_ROUNDS_MAX) this.#rounds.shift();
  }

  /** Call when the role changes, because each term numbers its rounds from 1. */
  reset(): void {
    this.#rounds = [];
    this.#confirmedAt = Number.NEGATIVE_INFINITY;
  }

  #settle(): void {
    if (this.#rounds.length === 0) return;
    const { confirmedRound } = this.#core;
    while (this.#rounds.length > 0 && this.#rounds[0]!.round <= confirmedRound) {
      this.#confirmedAt = this.#rounds.shift()!.openedAt;
    }
  }
}
