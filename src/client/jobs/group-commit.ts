// Group commit for the steps of a queue. While a step is in flight, further enqueues, acks and
// leases wait and then leave together. Each step has a fixed cost on every server of the store, so
// larger batches save CPU time. A queue with nothing in flight sends at the end of the turn.

import type { Clock, Timer } from '../../platform/clock.js';

/** A slow or unreachable store holds later steps back for at most this long. */
export const GROUP_WAIT_MS = 20;

/** Decides when a batch is sent. */
export interface BatchTiming {
  schedule(send: () => void): void;
  /** Called for each batch that is sent. */
  track(reply: Promise<unknown>): void;
}

export interface QueueTiming {
  readonly writes: BatchTiming;
  readonly leases: BatchTiming;
  /** How long a worker waits for a local wake-up before it blocks in the store. */
  readonly blockDelayMs: number;
}

/** The lowest latency: only the calls of one turn share a step. */
export function eachTurn(clock: Clock): QueueTiming {
  const timing: BatchTiming = { schedule: (send) => clock.endOfTurn(send), track() {} };
  return { writes: timing, leases: timing, blockDelayMs: 0 };
}

export class GroupCommit implements QueueTiming {
  readonly #clock: Clock;
  readonly #waitingWrites: (() => void)[] = [];
  readonly #waitingLeases: (() => void)[] = [];
  #inFlight = 0;
  #deadline: Timer | null = null;
  readonly writes = this.#timingOf(this.#waitingWrites);
  readonly leases = this.#timingOf(this.#waitingLeases);
  readonly blockDelayMs = GROUP_WAIT_MS;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  #timingOf(waiting: (() => void)[]): BatchTiming {
    const settle = (): void => {
      this.#inFlight -= 1;
      this.#plan();
    };
    return {
      schedule: (send) => {
        waiting.push(send);
        this.#plan();
      },
      track: (reply) => {
        this.#inFlight += 1;
        reply.then(settle, settle);
      },
    };
  }

  #plan(): void {
    if (this.#waitingWrites.length + this.#waitingLeases.length === 0) return;
    if (this.#inFlight === 0) this.#clock.endOfTurn(() => this.#send());
    else this.#deadline ??= this.#clock.after(GROUP_WAIT_MS, () => this.#send());
  }

  /** Leases go last, so that they find the new jobs and the room that acks have made. */
  #send(): void {
    this.#deadline?.cancel();
    this.#deadline = null;
    for (const send of this.#waitingWrites.splice(0)) this.#clock.endOfTurn(send);
    for (const send of this.#waitingLeases.splice(0)) this.#clock.endOfTurn(send);
  }
}
