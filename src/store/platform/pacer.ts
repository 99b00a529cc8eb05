// Splits long tasks into time slices to bound event loop latency. Background tasks can also sleep
// between slices to leave CPU time to other processes. A task checks `due` after each step, and
// awaits rest() if it is true.

import type { Clock } from '../../platform/time/clock.js';

/** Tasks check `due` every few microseconds, too often to read the clock each time. */
const CHECKS_PER_CLOCK_READ = 8;

export class Pacer {
  readonly #clock: Clock;
  sliceMs: number;
  /** Pause after each slice in ms. With 0, the task only yields to the event loop. */
  restMs: number;
  #sliceEndsAt: number;
  #checksSinceClockRead = 0;
  #cancelled = false;

  /** `sliceMs`: length of a slice in ms. The first one starts now. */
  constructor(clock: Clock, sliceMs: number, restMs = 0) {
    this.#clock = clock;
    this.sliceMs = sliceMs;
    this.restMs = restMs;
    this.#sliceEndsAt = clock.monotonic() + sliceMs;
  }

  /** True if the current time slice has run out, so the task should await rest(). */
  get due(): boolean {
    if (++this.#checksSinceClockRead < CHECKS_PER_CLOCK_READ) return false;
    this.#checksSinceClockRead = 0;
    return this.#clock.monotonic() >= this.#sliceEndsAt;
  }

  /** Cancels the task by making rest() reject. */
  cancel(): void {
    this.#cancelled = true;
    this.restMs = 0;
  }

  /** Pauses, then starts the next slice. */
  async rest(): Promise<void> {
    await new Promise<void>((resolve) => {
      if (this.restMs > 0) this.#clock.after(this.restMs, resolve);
      else this.#clock.endOfTurn(resolve);
    });
    if (this.#cancelled) throw new Error('cancelled');
    this.begin();
  }

  /** Starts a new time slice. Call it after the task has waited for something else, such as I/O. */
  begin(): void {
    this.#sliceEndsAt = this.#clock.monotonic() + this.sliceMs;
  }
}
