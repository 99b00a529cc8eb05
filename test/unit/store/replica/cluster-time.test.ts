// The time of the log while clocks are wrong, step or drift.

import { describe, expect, it } from 'vitest';
import { ClusterTime } from '../../../../src/store/replica/cluster-time.js';

const NOW = 1_800_000_000_000;
const HOUR = 3_600_000;

/** `wall` steps when a test changes it; both clocks advance together. */
class TwoClocks {
  wall = NOW;
  passed = 500;

  now(): number {
    return Math.floor(this.wall);
  }

  monotonic(): number {
    return this.passed;
  }
}

function leader(): { clocks: TwoClocks; time: ClusterTime; pass: (ms: number) => number } {
  const clocks = new TwoClocks();
  const time = new ClusterTime(clocks);
  time.note(NOW - 10);
  time.lead(0);
  time.begin(0);
  const pass = (ms: number): number => {
    const before = time.forEntry();
    for (let i = 0; i < 100; i++) {
      clocks.wall += ms / 100;
      clocks.passed += ms / 100;
      time.forEntry();
    }
    return time.forEntry() - before;
  };
  return { clocks, time, pass };
}

it('a new log has no time until a leader knows one', () => {
  const clocks = new TwoClocks();
  const time = new ClusterTime(clocks);
  clocks.passed += 700;
  time.note(time.forEntry());
  expect(time.hasBegun).toBe(false);
});

describe('the leader', () => {
  it('follows its clock to the millisecond while it runs evenly', () => {
    const { clocks, time, pass } = leader();
    expect(time.forEntry()).toBe(NOW);
    for (const ms of [0.3, 1, 40, 7000]) {
      pass(ms);
      expect(time.forEntry()).toBe(clocks.now());
      expect(time.now()).toBe(clocks.now());
    }
    expect(time.clocksAhead).toBe(0);
  });

  it('goes on at half speed after the clock was set back, until it is right', () => {
    const { clocks, time, pass } = leader();
    clocks.wall -= HOUR;
    expect(pass(1000)).toBe(500);
    expect(time.clocksAhead).toBe(500 - HOUR);
    pass(2 * HOUR - 1000);
    expect(time.forEntry()).toBe(clocks.now());
    expect(pass(1000)).toBe(1000);
  });

  it('goes on at double speed after the clock was set forward, until it is right', () => {
    const { clocks, time, pass } = leader();
    clocks.wall += HOUR;
    expect(pass(1000)).toBe(2000);
    expect(time.clocksAhead).toBe(HOUR - 1000);
    pass(HOUR - 1000);
    expect(time.forEntry()).toBe(clocks.now());
  });

  it('steps forward when it begins, and never back', () => {
    const { clocks, time } = leader();
    time.begin(HOUR);
    expect(time.forEntry()).toBe(clocks.now() + HOUR);
    time.begin(-HOUR);
    expect(time.forEntry()).toBe(clocks.now() + HOUR);
  });

  it('carries on the last entry by the monotonic clock until it knows the clocks', () => {
    const { clocks, time, pass } = leader();
    time.lead(null);
    clocks.wall += HOUR;
    expect(pass(1000)).toBe(1000);
    expect(time.goal).toBe(-1);
  });

  it('knows how long it takes until a moment', () => {
    for (const step of [0, HOUR, -HOUR, 300, -300]) {
      const { clocks, time, pass } = leader();
      clocks.wall += step;
      const moment = time.forEntry() + 1000;
      pass(time.msUntil(moment));
      expect(Math.abs(time.forEntry() - moment)).toBeLessThan(20);
      expect(time.msUntil(moment - 30)).toBe(0);
    }
  });
});

describe('another member', () => {
  it('carries on what the leader tells, whatever its own clock shows', () => {
    const clocks = new TwoClocks();
    const time = new ClusterTime(clocks);
    expect(time.now()).toBe(NOW);
    time.syncWithLeader(NOW - HOUR, NOW - HOUR, 10);
    expect(time.now()).toBe(NOW - HOUR + 5);
    clocks.passed += 100;
    clocks.wall += 5 * HOUR;
    expect(time.now()).toBe(NOW - HOUR + 105);
    // An answer that took long is less precise than what is known.
    time.syncWithLeader(NOW - HOUR, NOW - HOUR, 300);
    expect(time.now()).toBe(NOW - HOUR + 105);
  });

  it('does not pass its own clock on when it is elected', () => {
    const clocks = new TwoClocks();
    const time = new ClusterTime(clocks);
    time.note(NOW - HOUR);
    expect(time.now()).toBe(NOW);
    expect(time.forEntry()).toBe(NOW - HOUR);
  });

  it('never has an earlier time than an entry', () => {
    const time = new ClusterTime(new TwoClocks());
    time.note(NOW);
    time.syncWithLeader(NOW - 20, NOW - 20, 1);
    expect(time.forEntry()).toBe(NOW);
  });
});
