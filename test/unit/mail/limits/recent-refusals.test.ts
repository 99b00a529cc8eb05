// The rejection counts that mail nodes share with each other and the dashboard.

import { expect, it } from 'vitest';
import { RecentRefusals } from '../../../../src/mail/limits/recent-refusals.js';
import { systemClock } from '../../../../src/platform/time/clock.js';

it('refusals are counted by limit for ten minutes', () => {
  let minutes = 1;
  const clock = { ...systemClock, monotonic: () => minutes * 60_000 };
  const refusals = new RecentRefusals(clock);
  for (const limit of ['ip', 'ip', 'user']) refusals.add(limit);
  minutes = 10;
  refusals.add('ip');
  expect(refusals.counts).toEqual({ ip: 3, user: 1 });
  minutes = 11;
  expect(refusals.counts).toEqual({ ip: 1 });
});
