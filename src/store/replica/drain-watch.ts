// Postpones reclaiming disk space while a backlog drains. A snapshot or a compaction would copy
// data that is about to be deleted, and slow down the clients that delete it.

import type { Clock } from '../../platform/time/clock.js';

/** The data is draining while it loses this share of its size within each interval. */
const DRAIN_SHARE = 1 / 128;
const INTERVAL_MS = 3000;

export class DrainWatch {
  readonly #clock: Pick<Clock, 'monotonic'>;
  /** Only a new minimum restarts the interval, so a fluctuating size cannot postpone the work. */
  #lowestBytes = Number.POSITIVE_INFINITY;
  #lowestAt = 0;

  constructor(clock: Pick<Clock, 'monotonic'>) {
    this.#clock = clock;
  }

  /** True if there is space to reclaim and the data has stopped shrinking. Call it regularly. */
  shouldReclaim(isReclaimable: boolean, dataBytes: number): boolean {
    if (!isReclaimable) {
      this.#lowestBytes = Number.POSITIVE_INFINITY;
      return false;
    }
    const now = this.#clock.monotonic();
    if (dataBytes < (1 - DRAIN_SHARE) * this.#lowestBytes) {
      this.#lowestBytes = dataBytes;
      this.#lowestAt = now;
    }
    return dataBytes === 0 || now - this.#lowestAt >= INTERVAL_MS;
  }
}
