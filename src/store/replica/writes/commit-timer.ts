// Measures write latency by stage on the leader. It samples one entry at a time.

import type { Clock } from '../../../platform/time/clock.js';
import { LatencyWindow } from '../../storage/latency-window.js';
import type { WriteStages } from '../group.js';

export class CommitTimer {
  readonly #clock: Clock;
  readonly #queueLatency = new LatencyWindow();
  readonly #commitLatency = new LatencyWindow();
  readonly #applyLatency = new LatencyWindow();
  /** When the oldest waiting write arrived, in monotonic ms; 0 if there is none. */
  #queuedAt = 0;
  /** The entry being timed (0 for none), and monotonic ms of when its present stage began. */
  #sampledIndex = 0;
  #stageStart = 0;
  #isCommitted = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Call when a write starts waiting for the next entry. */
  queued(): void {
    if (this.#queuedAt === 0) this.#queuedAt = this.#clock.monotonic();
  }

  /** Call when the waiting writes have been appended as entry `index`. */
  appended(index: number): void {
    if (this.#sampledIndex === 0) {
      this.#sampledIndex = index;
      this.#stageStart = this.#clock.monotonic();
      this.#isCommitted = false;
      if (this.#queuedAt !== 0)
        this.#queueLatency.record((this.#stageStart - this.#queuedAt) * 1000);
    }
    this.#queuedAt = 0;
  }

  committed(index: number): void {
    if (this.#sampledIndex === 0 || this.#isCommitted || index < this.#sampledIndex) return;
    this.#isCommitted = true;
    this.#endStage(this.#commitLatency);
  }

  applied(index: number): void {
    if (this.#sampledIndex === 0 || index < this.#sampledIndex) return;
    this.#endStage(this.#applyLatency);
    this.#sampledIndex = 0;
  }

  /** The role or the term has changed: the entry may never be applied. */
  forget(): void {
    this.#sampledIndex = 0;
    this.#queuedAt = 0;
  }

  /** The latency of each stage, in microseconds. */
  summary(): WriteStages {
    return {
      queue: this.#queueLatency.summary(),
      commit: this.#commitLatency.summary(),
      apply: this.#applyLatency.summary(),
    };
  }

  #endStage(window: LatencyWindow): void {
    const now = this.#clock.monotonic();
    window.record((now - this.#stageStart) * 1000);
    this.#stageStart = now;
  }
}
