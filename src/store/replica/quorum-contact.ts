// When a quorum last confirmed this node's leadership by answering a heartbeat. A sleeping leader
// uses this instead of periodic reads to prove that it is still the primary.

import type { RaftCore } from '../raft/core.js';

type HeartbeatRounds = Pick<RaftCore<unknown>, 'openRound' | 'confirmedRound'>;

/** Bounds the unconfirmed rounds, which pile up while followers send only liveness messages. */
const OPEN_ROUNDS_MAX = 64;

export class QuorumContact {
  readonly #core: HeartbeatRounds;
  /** Unconfirmed rounds, oldest first. */
  #openRounds: { readonly round: number; readonly openedAt: number }[] = [];
  #confirmedAt = Number.NEGATIVE_INFINITY;

  constructor(core: HeartbeatRounds) {
    this.#core = core;
  }

  /** When the last confirmed round was opened, in monotonic ms. Its answers may have been slow. */
  get confirmedAt(): number {
    this.#collectConfirmedRounds();
    return this.#confirmedAt;
  }

  beforeHeartbeat(now: number): void {
    this.#collectConfirmedRounds();
    this.#openRounds.push({ round: this.#core.openRound(), openedAt: now });
    if (this.#openRounds.length > OPEN_ROUNDS_MAX) this.#openRounds.shift();
  }

  /** Call when the role changes, because each term numbers its rounds from 1. */
  reset(): void {
    this.#openRounds = [];
    this.#confirmedAt = Number.NEGATIVE_INFINITY;
  }

  #collectConfirmedRounds(): void {
    if (this.#openRounds.length === 0) return;
    const { confirmedRound } = this.#core;
    while (this.#openRounds.length > 0 && this.#openRounds[0]!.round <= confirmedRound) {
      this.#confirmedAt = this.#openRounds.shift()!.openedAt;
    }
  }
}
