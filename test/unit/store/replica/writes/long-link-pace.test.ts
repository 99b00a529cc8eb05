// The bounds on uncommitted entries when a distant quorum stops answering.

import { expect, test } from 'vitest';
import { systemClock } from '../../../../../src/platform/clock.js';
import { LongLinkPace } from '../../../../../src/store/replica/writes/long-link-pace.js';

test.each([
  [16, 100],
  [4, 4 * 2 ** 20],
  [1, 100 * 2 ** 20],
])('at most %i entries of %i bytes are in flight', (expected, bytes) => {
  let now = 10;
  const pace = new LongLinkPace({ ...systemClock, monotonic: () => now }, () => {});
  pace.roundTripMs = 60;
  let inFlight = 0;
  for (; now < 1000 && pace.admits(inFlight); now += 10) {
    pace.made(bytes, now);
    inFlight++;
  }
  expect(inFlight).toBe(expected);
  expect(pace.admits(inFlight - 1)).toBe(true);
});
