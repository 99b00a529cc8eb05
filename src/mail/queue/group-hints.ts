// The job group in which the scheduler recently placed a domain's mail: that of its provider. New
// mail starts in that group, which saves moving each job after its MX lookup. A stale hint is
// harmless, because the scheduler checks the group before every delivery.

import type { Clock } from '../../platform/time/clock.js';

const HINT_TTL_MS = 60_000;
const HINTS_MAX = 10_000;

export class GroupHints {
  readonly #clock: Clock;
  readonly #hints = new Map<string, { readonly group: string; readonly until: number }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  note(initialGroup: string, group: string): void {
    if (initialGroup === group) return;
    if (this.#hints.size >= HINTS_MAX) this.#hints.clear();
    this.#hints.set(initialGroup, { group, until: this.#clock.monotonic() + HINT_TTL_MS });
  }

  groupFor(initialGroup: string): string {
    const hint = this.#hints.get(initialGroup);
    return hint !== undefined && this.#clock.monotonic() < hint.until ? hint.group : initialGroup;
  }
}
