// A node leaves elements to other nodes for a moment if these want them too.

import { expect, test } from 'vitest';
import { Rng } from '../../../../../src/base/rng.js';
import { FairnessDelay } from '../../../../../src/store/server/blocking/fairness.js';

/** How many of a thousand attempts are delayed. */
function delayed(turns: FairnessDelay, before: () => void = () => {}): number {
  let count = 0;
  for (let i = 0; i < 1000; i++) {
    before();
    if (turns.delay() > 0) count++;
  }
  return count;
}

test('attempts are delayed after those of other nodes, and very seldom otherwise', () => {
  const turns = new FairnessDelay(new Rng(1));
  expect(delayed(turns)).toBe(0);
  expect(delayed(turns, () => turns.noteContention())).toBeGreaterThan(600);
  const seldom = delayed(turns, () => turns.delay());
  expect(seldom).toBeLessThan(50);
});
