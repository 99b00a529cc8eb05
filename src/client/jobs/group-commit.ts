// Group commit for a job queue. While a script call is in flight, further enqueues, acks and leases
// are collected into batches. Each call has a fixed cost on every store node, so larger batches
// save CPU time. With no call in flight, a batch is sent at the end of the event loop turn.

import type { Clock, Timer } from '../../platform/time/clock.js';

/** The longest time that a batch waits for the reply to an earlier batch. */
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

/** Batches only the calls made in one event loop turn, which gives the lowest latency. */
export function perTurnTiming(clock: Clock): QueueTiming {
  const timing: BatchTiming = { schedule: (send) => clock.endOfTurn(send), track() {} };
  return { writes: timing, leases: timing, blockDelayMs: 0 };
}

export class GroupCommit implements QueueTiming {
  readonly #clock: Clock;
  readonly #waitingWrites: (() => void)[] = [];
  readonly #waitingLeases: (() => void)[] = [];
  #batchesInFlight = 0;
  #flushTimer: Timer | null = null;
  readonly writes = this.#createTiming(this.#waitingWrites);
  readonly leases = this.#createTiming(this.#waitingLeases);
  readonly blockDelayMs = GROUP_WAIT_MS;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  #createTiming(waiting: (() => void)[]): BatchTiming {
    const settle = (): void => {
      this.#batchesInFlight -= 1;
      this.#scheduleFlush();
    };
    return {
      schedule: (send) => {
        waiting.push(send);
        this.#scheduleFlush();
      },
      track: (reply) => {
        this.#batchesInFlight += 1;
        reply.then(settle, settle);
      },
    };
  }

  #scheduleFlush(): void {
    if (this.#waitingWrites.length + this.#waitingLeases.length === 0) return;
    if (this.#batchesInFlight === 0) this.#clock.endOfTurn(() => this.#flush());
    else this.#flushTimer ??= this.#clock.after(GROUP_WAIT_MS, () => this.#flush());
  }

  /** Sends leases last, so that they see the new jobs and the concurrency that acks have freed. */
  #flush(): void {
    this.#flushTimer?.cancel();
    this.#flushTimer = null;
    for (const send of this.#waitingWrites.splice(0)) this.#clock.endOfTurn(send);
    for (const send of this.#waitingLeases.splice(0)) this.#clock.endOfTurn(send);
  }
}
