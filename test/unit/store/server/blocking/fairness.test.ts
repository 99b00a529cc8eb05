// A node briefly delays blocking pops when other nodes compete for the same elements.

import { expect, test } from 'vitest';
import { Rng } from '../../../../../src/store/base/rng.js';
import { FairnessDelay } from '../../../../../src/store/server/blocking/fairness.js';

/** How many of a thousand attempts are delayed. */
function countDelayed(fairness: FairnessDelay, before: () => void = () => {}): number {
  let count = 0;
  for (let i = 0; i < 1000; i++) {
    before();
    if (fairness.delay() > 0) count++;
  }
  return count;
}

test('delays blocking pops after contention with other nodes, and rarely otherwise', () => {
  const turns = new FairnessDelay(new Rng(1));
  expect(countDelayed(turns)).toBe(0);
  expect(countDelayed(turns, () => turns.noteContention())).toBeGreaterThan(600);
  const uncontended = countDelayed(turns, () => turns.delay());
  expect(uncontended).toBeLessThan(50);
});
