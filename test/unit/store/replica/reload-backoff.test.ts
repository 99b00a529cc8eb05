// How often a member with a failing disk reloads its data.

import { expect, it } from 'vitest';
import { systemClock } from '../../../../src/platform/time/clock.js';
import { ReloadBackoff } from '../../../../src/store/replica/reload-backoff.js';

it('reloads back off to five minutes, and start over after a quiet hour', () => {
  let seconds = 0;
  const backoff = new ReloadBackoff({ ...systemClock, monotonic: () => seconds * 1000 });
  const waitAfterFailure = (): number => {
    const failedAt = seconds;
    backoff.noteFailure();
    while (backoff.isWaiting) seconds++;
    return seconds - failedAt;
  };
  expect(Array.from({ length: 9 }, waitAfterFailure)).toEqual([2, 4, 8, 16, 32, 64, 128, 256, 300]);
  seconds += 3500;
  expect(waitAfterFailure()).toBe(300);
  seconds += 3700;
  expect(waitAfterFailure()).toBe(2);
});
