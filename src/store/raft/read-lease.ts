// Leases: linearizable reads on the leader without a round of heartbeats (Raft thesis 6.4.1).
// Optional.
//
// A member that hears its leader promises not to support another candidate for `promiseMs` of its
// monotonic clock. After a restart it assumes that it had just made such a promise. When a quorum
// has answered a round, the leader holds a lease for `durationMs`, counted from before the round's
// first heartbeat was sent. durationMs is shorter than promiseMs, to allow for clock drift.
//
// The driver sets the time with advance(). A time that is too old shortens a promise and extends a
// lease. So the driver reads the clock after messages have arrived, and after the reads it answers
// were requested.

import { RingBuffer } from '../../base/collections/ring-buffer.js';

export interface LeaseConfig {
  /** Duration of a lease, from the start of its round; shorter than promiseMs. */
  readonly durationMs: number;
  /** How long a member that heard its leader supports no other candidate. */
  readonly promiseMs: number;
  /** Monotonic time at which this node started, in ms. */
  readonly startedAt: number;
}

/** The clock of one member may run this much faster than that of another. */
const CLOCK_DRIFT_MAX = 0.1;
/**
 * No lease relies on a longer promise, and no member makes a shorter one, so members may have any
 * election timeouts and change them at a restart. All versions must use the same value.
 */
const COMMON_PROMISE_MS = 500;

/** A short election timeout also shortens the lease, and a long one extends the promise. */
export function leaseConfigOf(electionMs: number, startedAt: number): LeaseConfig {
  return {
    durationMs: Math.min(electionMs, COMMON_PROMISE_MS) / (1 + CLOCK_DRIFT_MAX),
    promiseMs: Math.max(electionMs, COMMON_PROMISE_MS),
    startedAt,
  };
}

export class ReadLease {
  readonly #config: LeaseConfig | null;
  /** Monotonic time in ms, as set by advance(). */
  #clock: number;
  #promisedUntil: number;
  /** Start times of consecutive rounds, beginning with #firstRound. */
  readonly #roundStartTimes = new RingBuffer<number>();
  #firstRound = 0;
  #revoked = false;

  constructor(config: LeaseConfig | null) {
    this.#config = config;
    this.#clock = config?.startedAt ?? 0;
    this.#promisedUntil = config === null ? 0 : config.startedAt + config.promiseMs;
  }

  get enabled(): boolean {
    return this.#config !== null;
  }

  /** Sets the monotonic time in ms; it never goes back. */
  advance(now: number): void {
    if (now > this.#clock) this.#clock = now;
  }

  /** Follower: true while the promise forbids voting and campaigning. */
  get promised(): boolean {
    return this.#clock < this.#promisedUntil;
  }

  /** Follower: renews the promise. */
  promise(): void {
    if (this.#config !== null) this.#promisedUntil = this.#clock + this.#config.promiseMs;
  }

  /** Leader: starts a term, whose first round will be `round`. */
  begin(round: number): void {
    this.#roundStartTimes.clear();
    this.#firstRound = round;
    this.#revoked = false;
  }

  /** Leader: the next round starts; none of its heartbeats has been sent. */
  roundOpened(): void {
    if (this.#config === null) return;
    const expired = this.#clock - this.#config.durationMs;
    while ((this.#roundStartTimes.peek() ?? this.#clock) < expired) {
      this.#roundStartTimes.shift();
      this.#firstRound++;
    }
    this.#roundStartTimes.push(this.#clock);
  }

  /**
   * Leader: another node was told to campaign despite the promises. That message may arrive late,
   * so there is no lease until the next term.
   */
  revoke(): void {
    this.#revoked = true;
  }

  get revoked(): boolean {
    return this.#revoked;
  }

  /** Leader: remaining time of the lease if a quorum has promised in `round`; 0 for none. */
  msLeft(round: number): number {
    if (this.#config === null || this.#revoked) return 0;
    const openedAt = this.#roundStartTimes.at(round - this.#firstRound);
    if (openedAt === undefined) return 0;
    return Math.max(0, openedAt + this.#config.durationMs - this.#clock);
  }
}
