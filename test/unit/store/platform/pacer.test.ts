// When a slice ends, and how long the pause after it is.

import { describe, expect, it } from 'vitest';
import type { Clock, Timer } from '../../../../src/platform/time/clock.js';
import { Pacer } from '../../../../src/store/platform/pacer.js';

/** A clock that tests advance; it records the requested pauses. */
class ManualClock implements Clock {
  time = 0;
  readonly asked: string[] = [];
  now = (): number => this.time;
  monotonic = (): number => this.time;
  after(ms: number, run: () => void): Timer {
    this.asked.push(`after ${ms}`);
    queueMicrotask(run);
    return { cancel: () => {} };
  }
  every(): Timer {
    throw new Error('not asked for');
  }
  endOfTurn(run: () => void): void {
    this.asked.push('endOfTurn');
    queueMicrotask(run);
  }
  soon(run: () => void): void {
    queueMicrotask(run);
  }
}

/** Number of steps of `ms` each until the slice is over. */
function stepsUntilDue(pacer: Pacer, clock: ManualClock, ms: number): number {
  let steps = 0;
  do {
    clock.time += ms;
    steps++;
  } while (!pacer.due);
  return steps;
}

describe('pacer', () => {
  it('ends a time slice of work at the first clock check after the deadline', () => {
    const clock = new ManualClock();
    const pacer = new Pacer(clock, 1);
    const steps = stepsUntilDue(pacer, clock, 0.05);
    expect(steps * 0.05).toBeGreaterThanOrEqual(1);
    expect(steps * 0.05).toBeLessThan(1.5);
  });

  it('resumes in the next event loop turn, or after the configured pause', async () => {
    const clock = new ManualClock();
    const pacer = new Pacer(clock, 1);
    await pacer.rest();
    pacer.restMs = 3;
    await pacer.rest();
    expect(clock.asked).toEqual(['endOfTurn', 'after 3']);
  });

  it('does not count the pause as work', async () => {
    const clock = new ManualClock();
    const pacer = new Pacer(clock, 1, 3);
    const first = stepsUntilDue(pacer, clock, 0.05);
    const rest = pacer.rest();
    clock.time += 100;
    await rest;
    expect(stepsUntilDue(pacer, clock, 0.05)).toBe(first);
  });
});
