// Lets the leader append a tick entry when the next key expires: keys expire by the time in the
// log, which would stand still without writes.

import type { Clock, Timer } from '../../../platform/time/clock.js';
import type { ClusterTime } from '../cluster-time.js';

/** Minimum interval between ticks, so that keys with close deadlines share a tick. */
const TICK_MS_MIN = 5;
/** Maximum timer duration, because cluster time may slew meanwhile. */
const WAIT_MS_MAX = 1000;

export class ExpiryTicker {
  readonly #clock: Pick<Clock, 'monotonic' | 'after'>;
  readonly #time: Pick<ClusterTime, 'msUntil'>;
  readonly #proposeTick: () => void;
  #timer: Timer | null = null;
  #armedDeadline = Number.POSITIVE_INFINITY;
  #lastTickAt = Number.NEGATIVE_INFINITY;

  constructor(
    clock: Pick<Clock, 'monotonic' | 'after'>,
    time: Pick<ClusterTime, 'msUntil'>,
    proposeTick: () => void,
  ) {
    this.#clock = clock;
    this.#time = time;
    this.#proposeTick = proposeTick;
  }

  /** A key expires at `deadline`, by the time of the log; Infinity for never. */
  expect(deadline: number): void {
    if (deadline >= this.#armedDeadline) return;
    this.stop();
    if (deadline < Number.POSITIVE_INFINITY) this.#armTimer(deadline);
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = null;
    this.#armedDeadline = Number.POSITIVE_INFINITY;
  }

  #armTimer(deadline: number): void {
    const sinceTick = this.#clock.monotonic() - this.#lastTickAt;
    const ms = Math.max(this.#time.msUntil(deadline), TICK_MS_MIN - sinceTick);
    this.#armedDeadline = deadline;
    this.#timer = this.#clock.after(Math.ceil(Math.min(ms, WAIT_MS_MAX)), () => {
      this.#onTimer(deadline);
    });
  }

  #onTimer(deadline: number): void {
    this.stop();
    if (this.#time.msUntil(deadline) > 0) {
      this.#armTimer(deadline);
      return;
    }
    this.#lastTickAt = this.#clock.monotonic();
    this.#proposeTick();
  }
}
