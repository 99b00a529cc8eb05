// Tracks the age of a shard's scheduled backups. Members learn it from each other, so they also
// notice a backup that hangs without an error.

import type { LatestBackup } from '../server.js';

/** Allows for the duration of a full backup. */
const GRACE_MS = 3_600_000;
export const CLOCK_SKEW_MS_MAX = 60_000;

export class BackupAge {
  readonly #now: () => number;
  readonly #intervalMs: number;
  readonly #graceMs: number;
  readonly #startedAt: number;
  #madeAt = 0;
  #loggedAt = 0;

  constructor(now: () => number, intervalMs: number, logIntervalMs: number) {
    this.#now = now;
    this.#intervalMs = intervalMs;
    // One interval passes until the next round, and another until the other members hear of it.
    this.#graceMs = GRACE_MS + 2 * logIntervalMs;
    this.#startedAt = now();
  }

  /** Ignores times in the future, with which a wrong clock would hide missing backups. */
  learn(madeAt: number, loggedAt: number): void {
    const limit = this.#now() + CLOCK_SKEW_MS_MAX;
    const newest = (...times: number[]): number =>
      Math.max(0, ...times.filter((at) => at <= limit));
    this.#madeAt = newest(this.#madeAt, madeAt);
    this.#loggedAt = newest(this.#loggedAt, loggedAt, madeAt);
  }

  get latest(): LatestBackup {
    const dueAt =
      this.#madeAt === 0
        ? this.#startedAt
        : Math.min(this.#madeAt + this.#intervalMs, this.#loggedAt);
    const overdue = this.#now() > dueAt + this.#graceMs;
    return { made_at: this.#madeAt, logged_at: this.#loggedAt, overdue };
  }
}
