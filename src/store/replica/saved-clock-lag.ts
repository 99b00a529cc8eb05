// Keeps on disk how far cluster time is behind the voters' clocks while it slews. A full restart
// steps cluster time forward by the downtime. Without this value, the step would include the lag,
// and keys would expire early by that much. Members tell each other their values, because the new
// leader may have been down when the lag arose.

export interface SavedClockLagParts {
  /** The value that the last run saved. */
  readonly storedMs: number;
  /** Resolves when the value is durable. */
  readonly save: (ms: number) => Promise<void>;
  readonly fatal: (error: unknown) => void;
}

/** A longer lag would halve all TTLs for too long, so a full restart ends it. */
const LAG_MS_MAX = 86_400_000;
/** Rounding down avoids saves for clock jitter. It bounds how early a key can expire. */
const RESOLUTION_MS = 1000;
/** A value that is too high only delays expiry, so a shrinking lag is saved less often. */
const DECREASE_MS_MIN = 10_000;

export class SavedClockLag {
  readonly #parts: SavedClockLagParts;
  #ms: number;
  #isSaving = false;

  constructor(parts: SavedClockLagParts) {
    this.#parts = parts;
    this.#ms = parts.storedMs;
  }

  /** The value that is on disk or is being saved. */
  get ms(): number {
    return this.#ms;
  }

  /** To be called often, with the current lag. It is negative if cluster time is ahead. */
  update(lagMs: number): void {
    const ms = lagMs < 0 || lagMs > LAG_MS_MAX ? 0 : lagMs - (lagMs % RESOLUTION_MS);
    const isSmallDecrease = ms > 0 && ms < this.#ms && this.#ms - ms < DECREASE_MS_MIN;
    if (ms === this.#ms || isSmallDecrease || this.#isSaving) return;
    this.#ms = ms;
    this.#isSaving = true;
    this.#parts.save(ms).then(() => {
      this.#isSaving = false;
    }, this.#parts.fatal);
  }
}
