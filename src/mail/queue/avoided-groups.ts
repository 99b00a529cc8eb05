// The destinations whose mail this node leaves to other nodes, because it cannot deliver there.
// Avoidance is brief and backs off exponentially: the fault may affect only part of the group, and
// the other nodes may fail at any time.

import type { LanePolicy } from '../../client/jobs/lanes.js';
import type { Clock } from '../../platform/time/clock.js';
import { pause } from '../../platform/time/deadline.js';

const MIN_BACKOFF_MS = 100;
const MAX_BACKOFF_MS = 3_000;
const BACKOFF_RESET_MS = 10_000;

export class AvoidedGroups implements LanePolicy {
  readonly #clock: Clock;
  readonly #groups = new Map<string, { readonly until: number; readonly ms: number }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  add(group: string, ms: number): void {
    this.#groups.set(group, { until: this.#clock.monotonic() + ms, ms });
  }

  /** Avoids the group for twice as long as last time, but at most for `maxMs`. */
  extend(group: string, maxMs: number): void {
    const now = this.#clock.monotonic();
    const last = this.#groups.get(group);
    if (last !== undefined && now < last.until) return;
    this.add(group, Math.min(Math.max(2 * (last?.ms ?? 0), MIN_BACKOFF_MS), MAX_BACKOFF_MS, maxMs));
  }

  delete(group: string): void {
    this.#groups.delete(group);
  }

  avoidedGroups(): string[] {
    const now = this.#clock.monotonic();
    const avoided: string[] = [];
    for (const [group, { until }] of this.#groups) {
      if (now < until) avoided.push(group);
      else if (now > until + BACKOFF_RESET_MS) this.#groups.delete(group);
    }
    return avoided;
  }

  backOff(): Promise<void> {
    return pause(this.#clock, MIN_BACKOFF_MS);
  }
}
