// Splits long tasks into time slices to bound event loop latency. Background tasks can also sleep
// between slices to leave CPU time to other processes. A task checks `due` after each step, and
// awaits rest() if it is true.

import type { Clock } from './clock.js';

/** The clock is read once in this many steps. A step takes a few microseconds. */
const STEPS_PER_CLOCK_READ = 8;

export class Pacer {
  readonly #clock: Clock;
  sliceMs: number;
  /** Pause after each slice in ms; 0: only until the event loop has run once. */
  restMs: number;
  #until: number;
  #steps = 0;
  #cancelled = false;

  /** `sliceMs`: length of a slice in ms. The first one starts now. */
  constructor(clock: Clock, sliceMs: number, restMs = 0) {
    this.#clock = clock;
    this.sliceMs = sliceMs;
    this.restMs = restMs;
    this.#until = clock.monotonic() + sliceMs;
  }

  /** Counts a step. True if the slice is over. */
  get due(): boolean {
    if (++this.#steps < STEPS_PER_CLOCK_READ) return false;
    this.#steps = 0;
    return this.#clock.monotonic() >= this.#until;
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

  /** Starts a slice, after the work waited for something else. */
  begin(): void {
    this.#until = this.#clock.monotonic() + this.sliceMs;
  }
}
