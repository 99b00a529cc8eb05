// Counts this node's recent rejections per limit, for its heartbeat and the dashboard.

import { RECENT_MINUTES } from '../../client/jobs/lua.js';
import type { Clock } from '../../platform/time/clock.js';

export class RecentRefusals {
  readonly #clock: Clock;
  readonly #countsByMinute = new Map<number, Map<string, number>>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  add(limit: string): void {
    const now = this.#currentMinute();
    const counts = this.#countsByMinute.get(now) ?? new Map<string, number>();
    counts.set(limit, (counts.get(limit) ?? 0) + 1);
    this.#countsByMinute.set(now, counts);
  }

  /** Limits that have refused nothing are left out. */
  get counts(): Readonly<Record<string, number>> {
    const oldest = this.#currentMinute() - RECENT_MINUTES + 1;
    const sums = new Map<string, number>();
    for (const [minute, counts] of this.#countsByMinute) {
      if (minute < oldest) this.#countsByMinute.delete(minute);
      else for (const [limit, count] of counts) sums.set(limit, (sums.get(limit) ?? 0) + count);
    }
    return Object.fromEntries(sums);
  }

  #currentMinute(): number {
    return Math.floor(this.#clock.monotonic() / 60_000);
  }
}
