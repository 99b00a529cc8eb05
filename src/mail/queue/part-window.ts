// How many body parts may be in flight in one direction, across all messages. Each message may
// always have one. Each further window of a message costs a round trip, so the window is large. It
// shrinks on a slow link, where heartbeats and other clients' calls would wait behind the parts.

import type { Clock } from '../../platform/time/clock.js';

const PARTS_MAX = 32;
const PARTS_MIN = 4;
/** A call is slow after this long, and after this multiple of the latency without a backlog. */
const SLOW_CALL_MS = 1_000;
const SLOW_CALL_FACTOR = 3;

export class PartWindow {
  readonly #clock: Pick<Clock, 'monotonic'>;
  #size = PARTS_MAX;
  #inFlight = 0;
  /** The duration of the last call that had no other ahead of it. A slow disk raises it. */
  #latencyMs = 0;

  constructor(clock: Pick<Clock, 'monotonic'>) {
    this.#clock = clock;
  }

  get size(): number {
    return this.#size;
  }

  get isFull(): boolean {
    return this.#inFlight >= this.#size;
  }

  /** Awaits a call that has just been sent, and adapts the size to its duration. */
  async measure<T>(call: Promise<T>): Promise<T> {
    const sentAt = this.#clock.monotonic();
    const isAlone = this.#inFlight === 0;
    this.#inFlight += 1;
    try {
      return await call;
    } finally {
      this.#inFlight -= 1;
      const ms = this.#clock.monotonic() - sentAt;
      if (isAlone) this.#latencyMs = ms;
      const isSlow = ms > Math.max(SLOW_CALL_MS, SLOW_CALL_FACTOR * this.#latencyMs);
      this.#size = Math.min(PARTS_MAX, Math.max(PARTS_MIN, this.#size + (isSlow ? -1 : 1)));
    }
  }
}
