// When a store gets its second group of nodes, the counters of limits need other names, with which
// all of them are in one slot. Each counter goes on under its new name when it is first used.

import { reasonOf } from '../../base/errors.js';
import type { Store } from '../../client/connection/store.js';
import type { Logger } from '../../observe/logger.js';
import type { Clock } from '../../platform/clock.js';

export interface Renamed {
  readonly before: string;
  readonly key: string;
  /** After which the old counter says nothing any more. */
  readonly ms: number;
}

export class CarriedCounters {
  readonly #store: Store;
  readonly #clock: Clock;
  readonly #log: Logger;
  /** By new name, for as long as there may be an old one. */
  readonly #carried = new Map<string, Promise<void>>();

  constructor(store: Store, clock: Clock, log: Logger) {
    this.#store = store;
    this.#clock = clock;
    this.#log = log;
  }

  /** Resolves when these counters have what was counted before. Never rejects. */
  async carry(counters: readonly Renamed[]): Promise<void> {
    const { spreadAt } = this.#store;
    if (spreadAt === null) return;
    const now = this.#clock.monotonic();
    const recent = counters.filter(({ ms }) => now < spreadAt + ms);
    if (recent.length === 0) this.#carried.clear();
    await Promise.all(recent.map((counter) => this.#once(counter)));
  }

  #once(counter: Renamed): Promise<void> {
    const known = this.#carried.get(counter.key);
    if (known !== undefined) return known;
    const carried = this.#carry(counter).catch((error: unknown) => {
      this.#carried.delete(counter.key);
      this.#log.debug('Counter not carried over', { key: counter.key, reason: reasonOf(error) });
    });
    this.#carried.set(counter.key, carried);
    return carried;
  }

  /** The first node that does it decides: the others find the new counter, or no old one. */
  async #carry({ before, key }: Renamed): Promise<void> {
    const store = this.#store;
    const [value, ms] = await Promise.all([
      store.run('dump', (client) => client.dumpBuffer(before)),
      store.run('pttl', (client) => client.pttl(before)),
    ]);
    if (value === null) return;
    await store
      .run('restore', (client) => client.restore(key, Math.max(ms, 0), value))
      .catch((error: unknown) => {
        if (!reasonOf(error).startsWith('BUSYKEY')) throw error;
      });
    await store.run('unlink', (client) => client.unlink(before));
  }
}
