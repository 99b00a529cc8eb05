// When the leader proposes another entry while one is still in flight.

import { expect, test } from 'vitest';
import { EntryPace } from '../../../../../src/store/replica/writes/entry-pace.js';

const MEGABYTE = 2 ** 20;

function paceAfter(writes: number): EntryPace {
  const pace = new EntryPace();
  for (let i = 0; i < 100; i++) pace.made(writes, 40 * writes);
  return pace;
}

test('pipelines up to two entries under light load', () => {
  const pace = paceAfter(1);
  expect([0, 1, 2].map((inFlight) => pace.allows(inFlight, 100))).toEqual([true, true, false]);
});

test('batches writes into the next entry under heavy load', () => {
  const pace = paceAfter(50);
  expect([0, 1].map((inFlight) => pace.allows(inFlight, 1000))).toEqual([true, false]);
});

test('keeps a batch open while each turn adds more writes', () => {
  const pace = paceAfter(50);
  expect([100, 200, 200].map((bytes) => pace.awaitsMore(bytes, 0))).toEqual([true, true, false]);
  pace.made(50, 200);
  expect(pace.awaitsMore(100, 10)).toBe(true);
});

test('flushes a batch after 2 ms, at 1 MB, or under light load', () => {
  const pace = paceAfter(50);
  expect([0, 1, 2].map((ms) => pace.awaitsMore(100 + ms, ms))).toEqual([true, true, false]);
  expect(paceAfter(50).awaitsMore(MEGABYTE, 0)).toBe(false);
  expect(paceAfter(1).awaitsMore(100, 0)).toBe(false);
});

test('pipelines up to four entries for large writes', () => {
  const pace = paceAfter(50);
  expect([1, 3, 4].map((inFlight) => pace.allows(inFlight, MEGABYTE))).toEqual([true, true, false]);
});

test('piggybacks commit notices on the next entry only during many fast writes', () => {
  expect([1, 50, 5000].map((writes) => paceAfter(writes).commitsMayWait)).toEqual([
    false,
    true,
    false,
  ]);
});

test('announces the commit of an urgent write immediately, however many entries are in flight', () => {
  const pace = paceAfter(50);
  pace.expediteCommits();
  const waits = Array.from({ length: 6 }, () => {
    pace.made(50, 2000);
    return pace.commitsMayWait;
  });
  expect(waits).toEqual([false, false, false, false, false, true]);
});
