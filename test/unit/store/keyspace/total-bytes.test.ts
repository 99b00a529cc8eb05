// Keyspace.bytes is a running total. It decides which writes are refused, so it must never drift.

import { expect, it } from 'vitest';
import { Rng } from '../../../../src/store/base/rng.js';
import { Keyspace } from '../../../../src/store/keyspace/keyspace.js';

it('Keyspace.bytes equals the sum of the database sizes after writes, flushes, swaps and snapshot loads', () => {
  const rng = new Rng(1);
  const keyspaces = [new Keyspace(), new Keyspace()] as const;
  for (let round = 0; round < 1000; round++) {
    const keyspace = keyspaces[rng.below(2)]!;
    const database = () => keyspace.database(rng.below(3));
    const key = `key${rng.below(5)}`;
    database().set(key, 'x'.repeat(rng.below(20_000)));
    const changes = [
      () => database().delete(key),
      () => keyspace.flush([database()]),
      () => keyspace.swap(database(), database()),
      () => keyspaces[0].adopt(keyspaces[1]),
    ];
    changes[rng.below(8)]?.();
    for (const { bytes, databases } of keyspaces) {
      expect(bytes).toBe(databases.reduce((sum, each) => sum + each.bytes, 0));
    }
  }
});
