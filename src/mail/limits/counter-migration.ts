// When a store becomes sharded, limit counters need a common hash tag. Each counter is copied to
// its new key on first use.

import { hasErrorCode } from '../../base/error-replies.js';
import { reasonOf } from '../../base/errors.js';
import type { CallPolicy } from '../../client/connection/call-policy.js';
import type { Logger } from '../../observe/logger.js';
import type { Clock } from '../../platform/clock.js';

export interface CounterRename {
  readonly before: string;
  readonly key: string;
  /** How long the old counter stays relevant. */
  readonly ms: number;
}

export class CounterMigration {
  readonly #calls: CallPolicy;
  readonly #clock: Clock;
  readonly #log: Logger;
  /** Migrations by new key, kept while old counters may still exist. */
  readonly #migrations = new Map<string, Promise<void>>();

  constructor(calls: CallPolicy, clock: Clock, log: Logger) {
    this.#calls = calls;
    this.#clock = clock;
    this.#log = log;
  }

  /** Migrates these counters if necessary. Never rejects. */
  async carry(counters: readonly CounterRename[]): Promise<void> {
    const { spreadAt } = this.#calls.store;
    if (spreadAt === null) return;
    const now = this.#clock.monotonic();
    const recent = counters.filter(({ ms }) => now < spreadAt + ms);
    if (recent.length === 0) this.#migrations.clear();
    await Promise.all(recent.map((counter) => this.#migrateOnce(counter)));
  }

  #migrateOnce(counter: CounterRename): Promise<void> {
    const known = this.#migrations.get(counter.key);
    if (known !== undefined) return known;
    const carried = this.#moveCounter(counter).catch((error: unknown) => {
      this.#migrations.delete(counter.key);
      this.#log.debug('Counter not carried over', { key: counter.key, reason: reasonOf(error) });
    });
    this.#migrations.set(counter.key, carried);
    return carried;
  }

  /** Safe to race: a slower node finds that the new key exists or that the old key is gone. */
  async #moveCounter({ before, key }: CounterRename): Promise<void> {
    const store = this.#calls.waiting;
    const [value, ms] = await Promise.all([
      store.run('dump', (client) => client.dumpBuffer(before)),
      store.run('pttl', (client) => client.pttl(before)),
    ]);
    if (value === null) return;
    await store
      .run('restore', (client) => client.restore(key, Math.max(ms, 0), value))
      .catch((error: unknown) => {
        if (!hasErrorCode(error, 'BUSYKEY')) throw error;
      });
    await store.run('unlink', (client) => client.unlink(before));
  }
}
