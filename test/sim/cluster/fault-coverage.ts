// What the runs of one profile have exercised. A run without faults, or without writes among its
// faults, passes whatever the code does.

import type { Outcome } from './outcome.js';
import type { ProfileName } from './profiles.js';

/** The count of writes that were sent and acknowledged between the first fault and the healing. */
export const WRITES_AMID_FAULTS = 'writes amid faults';
const FAULT = 'fault ';

export class FaultCoverage {
  readonly #profile: ProfileName;
  readonly #planned = new Set<string>();
  readonly #injected = new Set<string>();
  #writes = 0;

  constructor(profile: ProfileName) {
    this.#profile = profile;
  }

  /** `planned` is empty for runs that script their own faults. */
  add(planned: readonly string[], { counts }: Pick<Outcome, 'counts'>): void {
    // Each seed of `swarm` draws other faults, and more than one run can inject.
    if (this.#profile !== 'swarm') for (const fault of planned) this.#planned.add(fault);
    // Healing ends a fault, and most partitions end by themselves.
    this.#planned.delete('heal');
    for (const name of counts.keys()) {
      if (name.startsWith(FAULT)) this.#injected.add(name.slice(FAULT.length));
    }
    this.#writes += counts.get(WRITES_AMID_FAULTS) ?? counts.get('acknowledged') ?? 0;
  }

  /** What has not happened yet. */
  get gaps(): readonly string[] {
    const gaps = [...this.#planned].filter((fault) => !this.#injected.has(fault));
    if (this.#injected.size === 0 && this.#profile !== 'calm') gaps.push('any fault');
    if (this.#writes === 0) gaps.push(WRITES_AMID_FAULTS);
    return gaps;
  }
}
