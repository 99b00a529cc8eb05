// Retry delays and the maximum age.

import { describe, expect, it } from 'vitest';
import { planRetry, prospectOf } from '../../../../src/mail/deliver/decision.js';
import type { MessageFacts } from '../../../../src/mail/queue/queue.js';
import { retryDelayMs } from '../../../../src/mail/queue/retry.js';

describe('retryDelayMs', () => {
  it('follows the schedule with 10% jitter, and returns null when it is exhausted', () => {
    const schedule = [60_000, 300_000];
    expect(retryDelayMs(schedule, 1, () => 0.5)).toBe(60_000);
    expect(retryDelayMs(schedule, 1, () => 0)).toBe(54_000);
    expect(retryDelayMs(schedule, 2, () => 1)).toBe(330_000);
    expect(retryDelayMs(schedule, 3, () => 0.5)).toBeNull();
  });

  it('ends at the maximum age, with one attempt at that time', () => {
    const settings = { retryScheduleMs: [60_000, 300_000], maxAgeMs: 100_000, delayWarningMs: 0 };
    const next = (attempt: number, ageMs: number): number | string =>
      planRetry(
        prospectOf(settings, { facts: {} as MessageFacts, attempt }, { ageMs, isLoginHeld: false }),
        retryDelayMs(settings.retryScheduleMs, attempt, () => 0.5),
      );
    expect(next(1, 1_000)).toBe(60_000);
    expect(next(2, 61_000)).toBe(39_000);
    expect(next(2, 100_000)).toBe('too old for another attempt');
    expect(next(3, 1_000)).toBe('no attempts left');
  });
});
