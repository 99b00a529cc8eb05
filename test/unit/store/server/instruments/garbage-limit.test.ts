// When a node forces a garbage collection.

import { expect, test } from 'vitest';
import { GarbageLimit } from '../../../../../src/store/server/instruments/garbage-limit.js';

const MB = 2 ** 20;

/** Counts the collections in five checks of a process whose `live` MB survive a collection. */
function collections(limit: number, live: number, garbage: number): number {
  let used = (live + garbage) * MB;
  let count = 0;
  let now = 0;
  const runtime = {
    memory: () => ({ rss: used + 100 * MB, used, heapUsed: used, heapTotal: used, external: 0 }),
    collectOnce() {
      count++;
      used = live * MB;
    },
  };
  const garbageLimit = new GarbageLimit(runtime, { monotonic: () => now }, 8192 * MB);
  for (; now < 5000; now += 1000) garbageLimit.check((live - 50) * MB, limit * MB);
  return count;
}

test('forces one collection near twice the memory limit, and none for live data', () => {
  expect(collections(256, 300, 60)).toBe(1);
});

test('nothing is forced with memory to spare, or if the pause would be long', () => {
  expect(collections(2048, 300, 60)).toBe(0);
  expect(collections(2048, 2048, 2048)).toBe(0);
});
