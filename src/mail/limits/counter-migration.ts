// When a store becomes sharded, limit counters need a common hash tag. Each counter and lockout is
// copied to its new key on first use.

import { reasonOf } from '../../base/errors.js';
import type { CallPolicy } from '../../client/connection/call-policy.js';
import type { Logger } from '../../observe/logger.js';
import type { Clock } from '../../platform/time/clock.js';

export interface CounterRename {
  readonly before: string;
  readonly key: string;
  /** How long the old counter stays relevant. */
  readonly ms: number;
}

/** Forgetting a migration costs only another look at the old key. */
const REMEMBERED_MAX = 100_000;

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
    if (recent.length === 0 || this.#migrations.size > REMEMBERED_MAX) this.#migrations.clear();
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

  /**
   * Safe to race: a slower node finds that the new key exists or that the old key is gone. It does
   * not use RESTORE, which is in `@dangerous` and so denied to the usual mail user.
   */
  async #moveCounter({ before, key, ms }: CounterRename): Promise<void> {
    const store = this.#calls.waiting;
    const [type, left] = await Promise.all([
      store.run('type', (client) => client.type(before)),
      store.run('pttl', (client) => client.pttl(before)),
    ]);
    if (type === 'string') {
      const value = await store.run('get', (client) => client.get(before));
      if (value === null || left <= 0) return;
      await store.run('set', (client) => client.set(key, value, 'PX', left, 'NX'));
    } else if (type === 'zset') {
      const entries = await store.run('zrange', (client) =>
        client.zrange(before, 0, '-1', 'WITHSCORES'),
      );
      if (entries.length === 0) return;
      // Reversing turns the pairs of member and score into ZADD's order.
      await store.run('zadd', (client) => client.call('zadd', [key, ...entries.toReversed()]));
      await store.run('pexpire', (client) => client.pexpire(key, Math.ceil(ms)));
    } else return;
    await store.run('unlink', (client) => client.unlink(before));
  }
}
