// The ages of log entries, from which a leader derives lag in seconds.

import { expect, it } from 'vitest';
import { LogAges } from '../../../../../src/store/supervision/membership/log-ages.js';

it('replication lag is the age of the first missing entry, so an idle period before it does not count', () => {
  const ages = new LogAges();
  ages.record(5, 0);
  expect(ages.ageAfter(5, 60_000)).toBe(0);
  ages.record(8, 60_000);
  expect(ages.ageAfter(5, 60_100)).toBe(100);
  expect(ages.ageAfter(4, 60_100)).toBe(60_100);
});

it('forgets truncated entries', () => {
  const ages = new LogAges();
  ages.record(9, 0);
  ages.record(6, 100);
  expect(ages.ageAfter(6, 200)).toBe(0);
});

it('overestimates by at most 5% after hours of writes', () => {
  const ages = new LogAges();
  const last = 200_000;
  for (let index = 1; index <= last; index++) ages.record(index, 50 * index);
  for (let missing = 1; missing < last; missing *= 2) {
    const ratio = ages.ageAfter(last - missing - 1, 50 * last) / (50 * missing);
    expect(ratio).toBeGreaterThanOrEqual(1);
    expect(ratio).toBeLessThan(1.05);
  }
});
