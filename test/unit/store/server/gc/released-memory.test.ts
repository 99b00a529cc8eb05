// When garbage is collected because data was deleted.

import { expect, it } from 'vitest';
import { ReleasedMemory } from '../../../../../src/store/server/gc/released-memory.js';

const MB = 2 ** 20;

/**
 * Runs one check per dataset size (MB), and returns the checks that collected garbage. Deleted data
 * stays referenced until check `freeFrom`.
 */
function collections(sizes: readonly number[], freeFrom = 0, busyUntil = 0): number[] {
  const found: number[] = [];
  let check = 0;
  let used = 0;
  const released = new ReleasedMemory({
    cpu: () => ({ user: Math.min(check, busyUntil), system: 0 }),
    memory: () => ({ used, rss: used, heapUsed: used, heapTotal: used, external: 0 }),
    collectGarbage: () => {
      found.push(check);
      if (check >= freeFrom) used = sizes[check]! * MB;
      return true;
    },
  });
  for (; check < sizes.length; check++) {
    used += Math.max(0, sizes[check]! - (sizes[check - 1] ?? 0)) * MB;
    released.check(sizes[check]! * MB);
  }
  return found;
}

it('garbage is collected once when most of the data was deleted', () => {
  expect(collections([10, 500, 1, 1, 2, 1, 1])).toEqual([2]);
  expect(collections([500, 1, 1, 400, 0, 0])).toEqual([1, 4]);
});

it('collection is retried with exponential backoff while deleted data is still referenced', () => {
  const flushed = [500, ...new Array<number>(200).fill(0)];
  expect(collections(flushed, 10)).toEqual([1, 3, 7, 15]);
  expect(collections(flushed, 1000)).toEqual([1, 3, 7, 15, 31, 63]);
});

it('a busy node waits as long as it was busy, unless there is much garbage', () => {
  expect(collections([100, 1, 1, 1, 1, 1, 1], 0, 3)).toEqual([6]);
  expect(collections([500, 1, 1, 1, 1, 1], 0, 3)).toEqual([1]);
});

it('a deferred collection is skipped if the dataset has grown back', () => {
  expect(collections([200, 1, 30, 30, 30, 30, 30], 0, 3)).toEqual([6]);
  expect(collections([200, 1, 30, 120, 120, 120, 120], 0, 3)).toEqual([]);
});

it('collection is left to V8 when little was deleted or much data remains', () => {
  expect(collections([20, 1, 1])).toEqual([]);
  expect(collections([500, 300, 300])).toEqual([]);
  expect(collections([5000, 300, 300])).toEqual([]);
});

/** Runs 1,000 checks, busy where `isBusy` says so, and returns those that collected garbage. */
function idleCollections(
  isBusy: (check: number) => boolean,
  heapUsed = 30 * MB,
  requestsPerCheck = 0,
): number[] {
  const found: number[] = [];
  let check = 0;
  let user = 0;
  const released = new ReleasedMemory({
    cpu: () => ({ user, system: 0 }),
    memory: () => ({ used: heapUsed, rss: 0, heapUsed, heapTotal: 2 * heapUsed, external: 0 }),
    collectGarbage: () => {
      user += 0.2;
      return found.push(check) > 0;
    },
  });
  for (; check < 1000; check++) {
    user += isBusy(check) ? 0.5 : 0.02;
    released.check(0, check * requestsPerCheck);
  }
  return found;
}

it('garbage is collected twice when a small process is quiet after work', () => {
  const works = (check: number): boolean => check < 5 || check === 500;
  expect(idleCollections(works)).toEqual([10, 16, 506, 512]);
  expect(idleCollections(works, 500 * MB)).toEqual([]);
});

it('an idle collection is skipped unless the process has grown or data was deleted', () => {
  let collected = 0;
  let user = 0;
  let rss = 100 * MB;
  const released = new ReleasedMemory({
    cpu: () => ({ user, system: 0 }),
    memory: () => ({ used: 25 * MB, rss, heapUsed: 25 * MB, heapTotal: 27 * MB, external: 0 }),
    collectGarbage: () => ++collected > 0,
  });
  const collectionsAfterWork = (growth: number, data: number): number => {
    collected = 0;
    user += 1;
    rss += growth * MB;
    for (let check = 0; check < 400; check++) released.check(data * MB);
    return collected;
  };
  expect(collectionsAfterWork(30, 20)).toBe(1);
  expect(collectionsAfterWork(8, 20)).toBe(0);
  expect(collectionsAfterWork(8, 20)).toBe(1);
  expect(collectionsAfterWork(0, 1)).toBe(1);
});

it('a node with light traffic skips the idle collections', () => {
  const works = (check: number): boolean => check < 5;
  expect(idleCollections(works, 30 * MB, 1)).toEqual([10, 16]);
  expect(idleCollections(works, 30 * MB, 10)).toEqual([]);
});

it('an idle collection waits as long as the preceding work lasted, up to five minutes', () => {
  expect(idleCollections((check) => check < 40 || check === 60)).toEqual([101, 107]);
  expect(idleCollections((check) => check < 500)).toEqual([799, 805]);
});

it('bursty work triggers a collection after the last burst, not in every pause', () => {
  const works = (check: number): boolean => (check <= 200 && check % 20 === 0) || check === 900;
  expect(idleCollections(works)).toEqual([6, 12, 238, 244, 906, 912]);
});
