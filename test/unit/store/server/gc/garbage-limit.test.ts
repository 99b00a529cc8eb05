// When a node forces a garbage collection.

import { expect, test } from 'vitest';
import { GarbageLimit } from '../../../../../src/store/server/gc/garbage-limit.js';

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

test('garbage collection is forced only once when memory use stays near twice the limit', () => {
  expect(collections(256, 300, 60)).toBe(1);
});

test('garbage collection is not forced when memory is plentiful or the pause would be long', () => {
  expect(collections(2048, 300, 60)).toBe(0);
  expect(collections(2048, 2048, 2048)).toBe(0);
});

test.each([
  [100, 5],
  [2400, 100],
  [3000, 1000],
])('a process that uses %i MB of 8 GB reads its memory use %i times in 10 s', (mb, expected) => {
  let reads = 0;
  let now = 0;
  const memory = () => {
    reads++;
    return { rss: mb * MB, used: 0, heapUsed: 0, heapTotal: 0, external: 0 };
  };
  const garbageLimit = new GarbageLimit({ memory }, { monotonic: () => now }, 8192 * MB);
  for (; now < 10_000; now += 10) garbageLimit.check(0, 4096 * MB);
  expect(reads).toBe(expected);
});
