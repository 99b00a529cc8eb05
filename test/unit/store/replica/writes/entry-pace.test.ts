// When the leader makes another entry although one is on its way.

import { expect, test } from 'vitest';
import { EntryPace } from '../../../../../src/store/replica/writes/entry-pace.js';

const MEGABYTE = 2 ** 20;

function paceAfter(writes: number): EntryPace {
  const pace = new EntryPace();
  for (let i = 0; i < 100; i++) pace.made(writes, 40 * writes);
  return pace;
}

test('few writes do not wait until the entry before theirs is committed', () => {
  const pace = paceAfter(1);
  expect([0, 1, 2].map((inFlight) => pace.allows(inFlight, 100))).toEqual([true, true, false]);
});

test('many writes share the next entry', () => {
  const pace = paceAfter(50);
  expect([0, 1].map((inFlight) => pace.allows(inFlight, 1000))).toEqual([true, false]);
});

test('an entry of many writes waits while each turn brings more', () => {
  const pace = paceAfter(50);
  expect([100, 200, 200].map((bytes) => pace.awaitsMore(bytes, 0))).toEqual([true, true, false]);
  pace.made(50, 200);
  expect(pace.awaitsMore(100, 10)).toBe(true);
});

test('but not for long, not when it is large, and not for few clients', () => {
  const pace = paceAfter(50);
  expect([0, 1, 2].map((ms) => pace.awaitsMore(100 + ms, ms))).toEqual([true, true, false]);
  expect(paceAfter(50).awaitsMore(MEGABYTE, 0)).toBe(false);
  expect(paceAfter(1).awaitsMore(100, 0)).toBe(false);
});

test('large writes fill up to four entries', () => {
  const pace = paceAfter(50);
  expect([1, 3, 4].map((inFlight) => pace.allows(inFlight, MEGABYTE))).toEqual([true, true, false]);
});

test('commits wait for the next entry only while many quick writes come', () => {
  expect([1, 50, 5000].map((writes) => paceAfter(writes).commitsMayWait)).toEqual([
    false,
    true,
    false,
  ]);
});

test('the commit of an urgent write is told at once, however many entries are under way', () => {
  const pace = paceAfter(50);
  pace.expediteCommits();
  const waits = Array.from({ length: 6 }, () => {
    pace.made(50, 2000);
    return pace.commitsMayWait;
  });
  expect(waits).toEqual([false, false, false, false, false, true]);
});
