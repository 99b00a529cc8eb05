// Write latency and batching of three whole nodes under a steady load, in virtual time.

import { expect, test } from 'vitest';
import { measureWrites } from './cluster/steady-writes.js';

const LOAD = { roundTripMs: 60, syncMs: 1, writesPerSecond: 1000, burst: 1 };

test.each([20, 60, 150])('a write takes one round trip of %i ms', async (roundTripMs) => {
  const { medianMs, writesPerEntry } = await measureWrites({ ...LOAD, roundTripMs });
  expect(medianMs / roundTripMs).toBeGreaterThan(1);
  expect(medianMs / roundTripMs).toBeLessThanOrEqual(1.15);
  expect(writesPerEntry).toBeGreaterThan(roundTripMs / 15);
});

test('the last write of a burst does not wait for a tick or a commit', async () => {
  const { slowestMs } = await measureWrites({ ...LOAD, writesPerSecond: 100, burst: 10 });
  expect(slowestMs / LOAD.roundTripMs).toBeLessThanOrEqual(1.15);
});

test('on a slow disk all writes that arrive during a sync share one entry', async () => {
  const { writesPerEntry } = await measureWrites({ ...LOAD, roundTripMs: 0.2, syncMs: 30 });
  expect(writesPerEntry).toBeGreaterThan(25);
});

test("between zones a write does not wait for the previous entry's round trip", async () => {
  const load = { ...LOAD, roundTripMs: 4, writesPerSecond: 5000 };
  const { slowestMs, writesPerEntry } = await measureWrites(load);
  expect(slowestMs).toBeLessThan(1.5 * (load.roundTripMs + load.syncMs));
  // The writes that arrive during a sync still share an entry.
  expect(writesPerEntry).toBeGreaterThan(5);
});
