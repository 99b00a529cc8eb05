// Estimates how long this member's disk takes for a flush. Timing each flush would blame the disk
// for long commands, which delay the completion callback. So the estimate counts the ticks during
// which a flush is pending: ticks do not pile up while the event loop is busy.

import type { LogStore } from '../../storage/log-store.js';

const WINDOW_MS = 1000;
/** A latency is sustained if this many consecutive windows have it. */
const SUSTAINED_WINDOWS = 3;
/** The estimate expires after this long without a flush. */
const IDLE_MS_MAX = 30_000;
/** Shorter flushes count as 0, so that a healthy member has no changes to report. */
const NEGLIGIBLE_MS = 10;

type FlushCounters = Pick<LogStore, 'flushes' | 'blockedMs'>;

export class FlushLatency {
  /** The highest and the lowest mean of the latest windows. */
  recentMs = 0;
  sustainedMs = 0;
  readonly #store: FlushCounters;
  readonly #tickMs: number;
  readonly #means = new Array<number>(SUSTAINED_WINDOWS).fill(0);
  #atWindowStart: FlushCounters = { flushes: 0, blockedMs: 0 };
  #windowMs = 0;
  #pendingMs = 0;

  constructor(store: FlushCounters, tickMs: number) {
    this.#store = store;
    this.#tickMs = tickMs;
  }

  tick(ticks: number, isFlushing: boolean): void {
    this.#windowMs += ticks * this.#tickMs;
    if (isFlushing) this.#pendingMs += ticks * this.#tickMs;
    const blockedMs = this.#store.blockedMs - this.#atWindowStart.blockedMs;
    if (this.#windowMs + blockedMs < WINDOW_MS) return;
    const flushes = this.#store.flushes - this.#atWindowStart.flushes;
    if (flushes > 0) {
      const meanMs = Math.round((this.#pendingMs + blockedMs) / flushes);
      this.#means.shift();
      this.#means.push(meanMs > NEGLIGIBLE_MS ? meanMs : 0);
      this.#startWindow();
    } else if (!isFlushing && this.#windowMs >= IDLE_MS_MAX) {
      this.#means.fill(0);
      this.#startWindow();
    }
  }

  #startWindow(): void {
    const { flushes, blockedMs } = this.#store;
    this.#atWindowStart = { flushes, blockedMs };
    this.#windowMs = 0;
    this.#pendingMs = 0;
    this.recentMs = Math.max(...this.#means);
    // A busy event loop can add a tick or two to each flush of a fast disk.
    this.sustainedMs = Math.max(0, Math.min(...this.#means) - 2 * this.#tickMs);
  }
}
