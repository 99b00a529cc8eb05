// The sliding window that throttles log lines.

import { describe, expect, it } from 'vitest';
import { LogLimiter } from '../../../../src/mail/telemetry/log-limiter.js';

describe('LogLimiter', () => {
  const second = { max: 2, windowMs: 1_000 };

  it('frees capacity exactly one window after it was used', () => {
    const limiter = new LogLimiter();
    expect(limiter.take('a', second, 0)).toBe(0);
    expect(limiter.take('a', second, 400)).toBe(0);
    expect(limiter.take('a', second, 999)).toBe(1);
    expect(limiter.take('b', second, 999)).toBe(0);
    expect(limiter.take('a', second, 1_000)).toBe(0);
    expect(limiter.take('a', second, 1_001)).toBe(399);
  });

  it('never allows more than max in any window, and does not count refusals', () => {
    const limiter = new LogLimiter();
    const taken: number[] = [];
    for (let now = 0; now < 1_000; now += 7) {
      if (limiter.take('a', { max: 5, windowMs: 100 }, now) === 0) taken.push(now);
    }
    for (const from of taken) {
      expect(taken.filter((t) => t >= from && t < from + 100).length).toBeLessThanOrEqual(5);
    }
    // At 5 units per 100 ms for 1 s; counting refusals would block the client.
    expect(taken.length).toBeGreaterThanOrEqual(45);
  });

  it('evicts the least recently used key when full', () => {
    const limiter = new LogLimiter(2);
    const one = { max: 1, windowMs: 1_000 };
    limiter.take('a', one, 0);
    limiter.take('b', one, 0);
    limiter.take('a', one, 1);
    limiter.take('c', one, 2);
    expect(limiter.take('a', one, 3)).toBeGreaterThan(0);
    expect(limiter.take('b', one, 3)).toBe(0);
  });
});
