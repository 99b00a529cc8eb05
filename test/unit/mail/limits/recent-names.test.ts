// The names that helios-policy remembers.

import { expect, it } from 'vitest';
import { RecentNames } from '../../../../src/mail/limits/recent-names.js';

it('keeps recent names and evicts the oldest', () => {
  const names = new RecentNames(10);
  for (let at = 0; at < 35; at += 1) names.add(String(at));
  const known = Array.from({ length: 35 }, (_, at) => names.has(String(at)));
  expect(known.lastIndexOf(false)).toBe(19);
});
