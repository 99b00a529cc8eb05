// Which rounds are written twice: occasional large ones are, and a stream of them is not.

import { expect, it } from 'vitest';
import { FrameBudget } from '../../../../../src/store/storage/ring/frame-budget.js';

const MB = 2 ** 20;

/** Commits rounds of these sizes, each after a pause. Returns the sizes of the framed ones. */
function commit(budget: FrameBudget, sizes: number[], { syncMs = 5, pauseMs = 0, now = 0 }) {
  return sizes.filter((bytes) => {
    now += pauseMs;
    const isFramed = budget.admits(bytes, true, now);
    now += syncMs;
    budget.noteDurable(bytes, now);
    return isFramed;
  });
}

const repeat = (count: number, ...sizes: number[]): number[] => Array(count).fill(sizes).flat();

it('frames ten rounds of 1 MB per second, even if small rounds keep the disk busy', () => {
  const sizes = repeat(100, MB, ...repeat(19, 1000));
  expect(commit(new FrameBudget(), sizes, {})).toEqual(sizes);
});

it.each([
  ['a fast disk', { syncMs: 1, pauseMs: 10 }],
  ['a saturated slow disk', { syncMs: 500, pauseMs: 1 }],
])('frames only the start of a stream on %s', (_, timing) => {
  const framed = commit(new FrameBudget(), repeat(100, MB, MB / 8), timing);
  expect(framed.length).toBeGreaterThan(0);
  expect(framed.reduce((sum, bytes) => sum + bytes)).toBeLessThan(3 * MB);
});

it('frames small rounds during a stream, and large ones soon after it', () => {
  const budget = new FrameBudget();
  commit(budget, repeat(100, MB), {});
  expect(commit(budget, [64 * 1024, MB], { now: 500 })).toEqual([64 * 1024]);
  expect(commit(budget, [MB], { now: 900 })).toEqual([MB]);
});

it('frames no large round of small values, and keeps the budget for a large value', () => {
  const budget = new FrameBudget();
  for (let round = 0; round < 100; round++) expect(budget.admits(300_000, false, 0)).toBe(false);
  expect(budget.admits(64 * 1024, false, 0)).toBe(true);
  expect(budget.admits(MB, true, 0)).toBe(true);
});
