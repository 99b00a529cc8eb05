// Limits how often a member reloads its data after a full or failing disk made it drop mail bodies.
// A reload reads the whole queue, and may drop bodies again. This state outlives each reload.
//
// A member reloads when an entry reads a dropped value. While values are still missing, it stops
// before that entry, and waits in quarantine for the leader's snapshot.

import { nextBackoffMs } from '../../base/async/backoff.js';
import type { Clock } from '../../platform/time/clock.js';
import { pause } from '../../platform/time/deadline.js';

const DELAY_MS_MIN = 2000;
const DELAY_MS_MAX = 300_000;
const INCIDENT_GAP_MS = 3_600_000;
const POLL_MS = 200;

export class ReloadBackoff {
  /** The last entry that needed a dropped body; 0 for none. */
  failedIndex = 0;
  readonly #clock: Clock;
  #delayMs = 0;
  /** Monotonic ms. */
  #allowedAt = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get isWaiting(): boolean {
    return this.#clock.monotonic() < this.#allowedAt;
  }

  /** Call when bodies turn out to be missing. Each call doubles the delay. */
  noteFailure(): void {
    // A failure long after the last one is a new incident.
    if (this.#clock.monotonic() > this.#allowedAt + INCIDENT_GAP_MS) this.#delayMs = 0;
    this.#delayMs = nextBackoffMs(this.#delayMs, DELAY_MS_MIN, DELAY_MS_MAX);
    this.#allowedAt = this.#clock.monotonic() + this.#delayMs;
  }

  async wait(isCancelled: () => boolean): Promise<void> {
    while (this.isWaiting && !isCancelled()) await pause(this.#clock, POLL_MS);
  }
}
