// Caching of the cluster overview.

import { expect, it } from 'vitest';
import { CachedValue } from '../../../src/gateway/cached-value.js';
import { clusterOverview } from '../../../src/gateway/overview.js';
import { systemClock } from '../../../src/platform/time/clock.js';
import { makeServer } from '../store/server/test-server.js';

it('queries the members once for concurrent requests', async () => {
  const { group, server } = makeServer();
  let queries = 0;
  const { ask } = group.reports;
  group.reports.ask = () => {
    queries++;
    return ask();
  };
  const overview = new CachedValue(server.clock, () => clusterOverview(server));
  const answers = await Promise.all(Array.from({ length: 100 }, () => overview.get()));
  server.close();
  expect(queries).toBe(1);
  expect(new Set(answers).size).toBe(1);
  const [first, second] = answers[0]!.members;
  expect(first).toMatchObject({ id: 'node-1', lag: 0, report: { state: 'Leader' } });
  expect(second).toMatchObject({ id: 'node-2', lag: 0, report: null });
});

it('discards the cached value when the leader changes', async () => {
  let leader = 'node-1';
  const cached = new CachedValue(systemClock, async () => leader, { version: () => leader });
  expect(await cached.get()).toBe('node-1');
  leader = 'node-2';
  expect(await cached.get()).toBe('node-2');
});

it('CachedValue keeps a value longer if it was slow to compute', async () => {
  let now = 0;
  let computations = 0;
  const clock = { ...systemClock, monotonic: () => now };
  const make = async (): Promise<number> => {
    now += 200;
    return ++computations;
  };
  const cached = new CachedValue(clock, make, { dutyCycle: 0.1 });
  expect(await cached.get()).toBe(1);
  now = 1900;
  expect(await cached.get()).toBe(1);
  now = 2000;
  expect(await cached.get()).toBe(2);
});
