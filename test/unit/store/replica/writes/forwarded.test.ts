// Counts of forwarded writes across leader changes.

import { expect, it } from 'vitest';
import { ForwardedWrites } from '../../../../../src/store/replica/writes/forwarded.js';

it('counts forwarded writes per leader, excluding writes made while this node led', () => {
  const forwarded = new ForwardedWrites('a');
  const steps = [
    ['b', 0],
    ['', 5],
    ['b', 5],
    ['a', 7],
    ['c', 100],
    ['c', 101],
  ] as const;
  for (const [leader, numbered] of steps) forwarded.follow(leader, numbered);
  expect(Object.fromEntries(forwarded.counts)).toEqual({ b: 7, c: 1 });
});
