// The estimate of the memory that cannot be evicted, in a store that is too large for one tick.

import { expect, onTestFinished, test } from 'vitest';
import { Rng } from '../../../../../src/store/base/rng.js';
import { KeptMemoryEstimator } from '../../../../../src/store/server/eviction/kept-memory.js';
import { setConfig } from '../../../../harness/settings.js';
import { startServer } from '../test-server.js';

const TICKS_PER_PASS_MAX = 35;

test('the estimate follows a store that grows during a pass, and rests with the store', async () => {
  const node = await startServer();
  onTestFinished(() => node.close());
  setConfig(node.settings, ['maxmemory', '1gb', 'maxmemory-policy', 'volatile-lru']);
  const { machine } = node.group;
  const database = machine.keyspace.database(0);
  // Every second key has a TTL, and all keys have one size.
  const write = (from: number, to: number): void => {
    for (let n = from; n < to; n++) database.set(`key:${1e6 + n}`, 'v', 'set', (n % 2) * 2 ** 50);
    machine.appliedIndex++;
  };
  const estimator = new KeptMemoryEstimator(node.server, new Rng(1));
  const keptShareAfterTwoPasses = (): number => {
    for (let n = 0; n < 2 * TICKS_PER_PASS_MAX; n++) estimator.tick();
    return node.server.instruments.keptBytesMax / machine.keyspace.bytes;
  };
  write(0, 10_000);
  estimator.tick();
  write(10_000, 400_000);
  const share = keptShareAfterTwoPasses();
  expect(share).toBeCloseTo(0.5, 1);
  expect(keptShareAfterTwoPasses()).toBe(share);
});
