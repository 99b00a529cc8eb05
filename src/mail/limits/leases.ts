// Renews the entries that open connections hold in concurrency limits, so that only a crashed
// node's entries expire. A renewal also adds entries that were taken during a store outage.

import { reasonOf } from '../../base/errors.js';
import type { Store } from '../../client/connection/store.js';
import type { Logger } from '../../observe/logger.js';
import type { Clock, Timer } from '../../platform/clock.js';
import { renewUnits } from './scripts.js';

export interface LimitUnit {
  readonly key: string;
  readonly member: string;
}

const BATCH_SIZE = 500;

export class Leases {
  readonly #store: Store;
  readonly #log: Logger;
  readonly #leaseMs: number;
  readonly #membersByKey = new Map<string, Set<string>>();
  readonly #timer: Timer;

  constructor(store: Store, clock: Clock, log: Logger, leaseMs: number) {
    this.#store = store;
    this.#log = log;
    this.#leaseMs = leaseMs;
    this.#timer = clock.every(leaseMs / 3, () => void this.#renew());
  }

  stop(): void {
    this.#timer.cancel();
  }

  /** The number of this node's open connections that are counted under `key`. */
  count(key: string): number {
    return this.#membersByKey.get(key)?.size ?? 0;
  }

  hold({ key, member }: LimitUnit): void {
    const members = this.#membersByKey.get(key) ?? new Set();
    this.#membersByKey.set(key, members.add(member));
  }

  release({ key, member }: LimitUnit): void {
    const members = this.#membersByKey.get(key);
    members?.delete(member);
    if (members?.size === 0) this.#membersByKey.delete(key);
  }

  /** Maps held units to new keys after the store has become sharded. */
  rename(nameOf: (key: string) => string): void {
    const held = [...this.#membersByKey];
    this.#membersByKey.clear();
    for (const [key, members] of held)
      for (const member of members) this.hold({ key: nameOf(key), member });
  }

  async #renew(): Promise<void> {
    const units = [...this.#membersByKey].flatMap(([key, members]) =>
      [...members].map((member) => ({ key, member })),
    );
    try {
      for (let from = 0; from < units.length && this.#store.up; from += BATCH_SIZE) {
        const batch = units.slice(from, from + BATCH_SIZE).filter((unit) => this.#isHeld(unit));
        const members = batch.map(({ member }) => member);
        const keys = batch.map(({ key }) => key);
        // A repeated renewal could bring back a unit that was released since.
        if (keys.length > 0)
          await this.#store.script(renewUnits, keys, [this.#leaseMs, ...members], 0);
      }
    } catch (error) {
      this.#log.debug('Failed to renew connection leases', { reason: reasonOf(error) });
    }
  }

  #isHeld({ key, member }: LimitUnit): boolean {
    return this.#membersByKey.get(key)?.has(member) === true;
  }
}
