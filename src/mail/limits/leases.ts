// Renews the entries that open connections hold in concurrency limits, so that only a crashed
// node's entries expire. A renewal also restores entries that expired during a store outage.

import { singleFlight } from '../../base/async/single-flight.js';
import { reasonOf } from '../../base/errors.js';
import { script } from '../../client/jobs/lua.js';
import type { LimitSteps } from '../../client/limits/limit-steps.js';
import type { LimitUnit } from '../../client/limits/rule.js';
import type { Logger } from '../../observe/logger.js';
import type { Clock, Timer } from '../../platform/time/clock.js';
import * as lua from '../lua/texts.js';
import { LEASE_MS } from './limit.js';

const BATCH_SIZE = 500;

const renewUnits = script('limits_renew', lua.renewUnits);

export class Leases {
  readonly #steps: LimitSteps;
  readonly #remove: (unit: LimitUnit) => void;
  readonly #log: Logger;
  readonly #membersByKey = new Map<string, Set<string>>();
  readonly #clock: Clock;
  #timer: Timer | null = null;

  /** `remove` deletes an entry from the store. */
  constructor(steps: LimitSteps, remove: (unit: LimitUnit) => void, clock: Clock, log: Logger) {
    this.#steps = steps;
    this.#remove = remove;
    this.#log = log;
    this.#clock = clock;
    this.start();
  }

  start(): void {
    this.#timer ??= this.#clock.every(LEASE_MS / 3, () => void this.#renewAll());
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = null;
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

  readonly #renewAll = singleFlight(() => {
    const units = [...this.#membersByKey].flatMap(([key, members]) =>
      [...members].map((member) => ({ key, member })),
    );
    return this.renew(units);
  });

  /** Writes the entries of those units that are held. Never rejects. */
  async renew(units: readonly LimitUnit[]): Promise<void> {
    try {
      for (let from = 0; from < units.length; from += BATCH_SIZE) {
        const batch = units.slice(from, from + BATCH_SIZE).filter((unit) => this.#isHeld(unit));
        const members = batch.map(({ member }) => member);
        const keys = batch.map(({ key }) => key);
        if (keys.length > 0) await this.#steps.run(renewUnits, keys, [LEASE_MS, ...members]);
        // The renewal may have run after the release of a unit.
        for (const unit of batch) if (!this.#isHeld(unit)) this.#remove(unit);
      }
    } catch (error) {
      this.#log.debug('Failed to renew connection leases', { reason: reasonOf(error) });
    }
  }

  #isHeld({ key, member }: LimitUnit): boolean {
    return this.#membersByKey.get(key)?.has(member) === true;
  }
}
