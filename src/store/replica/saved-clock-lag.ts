// Keeps on disk how far cluster time is behind the voters' clocks while it slews. A full restart
// steps cluster time forward by the downtime. Without this value, the step would include the lag,
// and keys would expire early by that much. Members tell each other their values, because the new
// leader may have been down when the lag arose or ended.

import type { ClockLag } from '../base/clock-lag.js';

export interface SavedClockLagDeps {
  /** The value that the last run saved. */
  readonly stored: ClockLag;
  readonly clusterTime: () => number;
  /** Resolves when the value is durable. */
  readonly save: (lag: ClockLag) => Promise<void>;
  readonly fatal: (error: unknown) => void;
}

/** A longer lag would halve all TTLs for too long, so a full restart ends it. */
const LAG_MS_MAX = 86_400_000;
/** Rounding down avoids saves for clock jitter. It bounds how early a key can expire. */
const RESOLUTION_MS = 1000;
/** A value that is too high only delays expiry, so a shrinking lag is saved less often. */
const DECREASE_MS_MIN = 10_000;

export class SavedClockLag {
  readonly #deps: SavedClockLagDeps;
  #lag: ClockLag;
  #isSaving = false;

  constructor(deps: SavedClockLagDeps) {
    this.#deps = deps;
    this.#lag = deps.stored;
  }

  /** The value that is on disk or is being saved. */
  get lag(): ClockLag {
    return this.#lag;
  }

  /** To be called often, with the current lag. It is negative if cluster time is ahead. */
  update(lagMs: number): void {
    const ms = lagMs < 0 || lagMs > LAG_MS_MAX ? 0 : lagMs - (lagMs % RESOLUTION_MS);
    const savedMs = this.#lag.ms;
    const isSmallDecrease = ms > 0 && ms < savedMs && savedMs - ms < DECREASE_MS_MIN;
    if (ms === savedMs || isSmallDecrease || this.#isSaving) return;
    this.#lag = { ms, measuredAt: this.#deps.clusterTime() };
    this.#isSaving = true;
    this.#deps.save(this.#lag).then(() => {
      this.#isSaving = false;
    }, this.#deps.fatal);
  }
}
