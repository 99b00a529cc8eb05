// Measures write latency by stage on the leader. It samples one entry at a time.

import type { Clock } from '../../../platform/clock.js';
import { LatencyWindow } from '../../storage/latency-window.js';
import type { WriteStages } from '../group.js';

export class CommitTimer {
  readonly #clock: Clock;
  readonly #queue = new LatencyWindow();
  readonly #commit = new LatencyWindow();
  readonly #apply = new LatencyWindow();
  /** When the oldest waiting write arrived, in monotonic ms; 0 if there is none. */
  #queuedAt = 0;
  /** The entry being timed (0 for none), and monotonic ms of when its present stage began. */
  #index = 0;
  #at = 0;
  #isCommitted = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** A write waits for the next entry. */
  queued(): void {
    if (this.#queuedAt === 0) this.#queuedAt = this.#clock.monotonic();
  }

  /** All writes that waited are in this entry. */
  appended(index: number): void {
    if (this.#index === 0) {
      this.#index = index;
      this.#at = this.#clock.monotonic();
      this.#isCommitted = false;
      if (this.#queuedAt !== 0) this.#queue.record((this.#at - this.#queuedAt) * 1000);
    }
    this.#queuedAt = 0;
  }

  committed(index: number): void {
    if (this.#index === 0 || this.#isCommitted || index < this.#index) return;
    this.#isCommitted = true;
    this.#endStage(this.#commit);
  }

  applied(index: number): void {
    if (this.#index === 0 || index < this.#index) return;
    this.#endStage(this.#apply);
    this.#index = 0;
  }

  /** The role or the term has changed: the entry may never be applied. */
  forget(): void {
    this.#index = 0;
    this.#queuedAt = 0;
  }

  /** Microseconds. */
  summary(): WriteStages {
    return {
      queue: this.#queue.summary(),
      commit: this.#commit.summary(),
      apply: this.#apply.summary(),
    };
  }

  #endStage(window: LatencyWindow): void {
    const now = this.#clock.monotonic();
    window.record((now - this.#at) * 1000);
    this.#at = now;
  }
}
