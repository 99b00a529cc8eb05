// Releases parked mail. A message that meets a pause is parked: it becomes an ordinary delayed job,
// due at its delay warning or last attempt, and is listed under that pause. lua/unpark.lua releases
// it earlier. The timer runs only while this node knows of parked mail.

import type { Clock, Timer } from '../../../platform/time/clock.js';
import type { SlotStore } from './slot-store.js';

const RETRY_MS = 1_000;

export class Unparker {
  readonly #store: SlotStore;
  readonly #clock: Clock;
  readonly #onError: (error: unknown) => void;
  #nextRun: { readonly timer: Timer; readonly at: number } | null = null;
  #isClosed = false;

  constructor(store: SlotStore, clock: Clock, onError: (error: unknown) => void) {
    this.#store = store;
    this.#clock = clock;
    this.#onError = onError;
  }

  runWithin(ms: number): void {
    const at = this.#clock.monotonic() + ms;
    if (this.#isClosed || (this.#nextRun !== null && this.#nextRun.at <= at)) return;
    this.#nextRun?.timer.cancel();
    this.#nextRun = { at, timer: this.#clock.after(ms, () => void this.#releaseDueMail()) };
  }

  close(): void {
    this.#isClosed = true;
    this.#nextRun?.timer.cancel();
  }

  async #releaseDueMail(): Promise<void> {
    this.#nextRun = null;
    try {
      const ms = await this.#store.unpark();
      if (ms >= 0) this.runWithin(ms);
    } catch (error) {
      this.#onError(error);
      this.runWithin(RETRY_MS);
    }
  }
}
