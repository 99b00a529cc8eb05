// Chooses how much of a snapshot is written between two syncs. A commit waits behind such a sync on
// the device, so it should be short. But each sync also has a fixed cost, which slows the snapshot.

export const INTERVAL_BYTES_MAX = 4 * 2 ** 20;
const INTERVAL_BYTES_MIN = 128 * 1024;
/** A sync may take this long, or this many times as long as the shortest one. */
const TARGET_MS_MIN = 20;
const FIXED_COST_FACTOR = 2;
const GROWTH_FACTOR = 1.1;

export class SyncInterval {
  /** The first sync is small, so that it shows the fixed cost. */
  bytes = INTERVAL_BYTES_MIN;
  #shortestMs = Number.POSITIVE_INFINITY;

  noteSync(ms: number): void {
    this.#shortestMs = Math.min(this.#shortestMs, ms);
    const targetMs = Math.max(TARGET_MS_MIN, FIXED_COST_FACTOR * this.#shortestMs);
    const bytes = Math.round(this.bytes * Math.min(GROWTH_FACTOR, targetMs / ms));
    this.bytes = Math.min(Math.max(bytes, INTERVAL_BYTES_MIN), INTERVAL_BYTES_MAX);
  }
}
