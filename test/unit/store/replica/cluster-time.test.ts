// Cluster time (the timestamps in the log) when system clocks are wrong, step or drift.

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

function leader(): { clocks: TwoClocks; time: ClusterTime; advance: (ms: number) => number } {
  const clocks = new TwoClocks();
  const time = new ClusterTime(clocks);
  time.note(NOW - 10);
  time.lead(0);
  time.begin(0);
  const advance = (ms: number): number => {
    const before = time.forEntry();
    for (let i = 0; i < 100; i++) {
      clocks.wall += ms / 100;
      clocks.passed += ms / 100;
      time.forEntry();
    }
    return time.forEntry() - before;
  };
  return { clocks, time, advance };
}

it('a new log has no cluster time until a leader sets it', () => {
  const clocks = new TwoClocks();
  const time = new ClusterTime(clocks);
  clocks.passed += 700;
  time.note(time.forEntry());
  expect(time.hasBegun).toBe(false);
});

describe('cluster time on the leader', () => {
  it('follows a steady system clock to the millisecond', () => {
    const { clocks, time, advance } = leader();
    expect(time.forEntry()).toBe(NOW);
    for (const ms of [0.3, 1, 40, 7000]) {
      advance(ms);
      expect(time.forEntry()).toBe(clocks.now());
      expect(time.now()).toBe(clocks.now());
    }
    expect(time.clocksAhead).toBe(0);
  });

  it('slews at half speed after the clock steps back, until they agree', () => {
    const { clocks, time, advance } = leader();
    clocks.wall -= HOUR;
    expect(advance(1000)).toBe(500);
    expect(time.clocksAhead).toBe(500 - HOUR);
    advance(2 * HOUR - 1000);
    expect(time.forEntry()).toBe(clocks.now());
    expect(advance(1000)).toBe(1000);
  });

  it('slews at double speed after the clock steps forward, until they agree', () => {
    const { clocks, time, advance } = leader();
    clocks.wall += HOUR;
    expect(advance(1000)).toBe(2000);
    expect(time.clocksAhead).toBe(HOUR - 1000);
    advance(HOUR - 1000);
    expect(time.forEntry()).toBe(clocks.now());
  });

  it('may step forward at startup, but never back', () => {
    const { clocks, time } = leader();
    time.begin(HOUR);
    expect(time.forEntry()).toBe(clocks.now() + HOUR);
    time.begin(-HOUR);
    expect(time.forEntry()).toBe(clocks.now() + HOUR);
  });

  it("continues from the last entry by the monotonic clock until the voters' clocks are known", () => {
    const { clocks, time, advance } = leader();
    time.lead(null);
    clocks.wall += HOUR;
    expect(advance(1000)).toBe(1000);
    expect(time.goal).toBe(-1);
  });

  it('predicts the real delay until a given timestamp, even while slewing', () => {
    for (const step of [0, HOUR, -HOUR, 300, -300]) {
      const { clocks, time, advance } = leader();
      clocks.wall += step;
      const moment = time.forEntry() + 1000;
      advance(time.msUntil(moment));
      expect(Math.abs(time.forEntry() - moment)).toBeLessThan(20);
      expect(time.msUntil(moment - 30)).toBe(0);
    }
  });
});

describe('cluster time on a follower', () => {
  it('follows the leader regardless of the local clock', () => {
    const clocks = new TwoClocks();
    const time = new ClusterTime(clocks);
    expect(time.now()).toBe(NOW);
    time.syncWithLeader(NOW - HOUR, NOW - HOUR, 10);
    expect(time.now()).toBe(NOW - HOUR + 5);
    clocks.passed += 100;
    clocks.wall += 5 * HOUR;
    expect(time.now()).toBe(NOW - HOUR + 105);
    // A sample with a long round trip is less precise than the current estimate.
    time.syncWithLeader(NOW - HOUR, NOW - HOUR, 300);
    expect(time.now()).toBe(NOW - HOUR + 105);
  });

  it('does not jump to the local clock when the follower is elected', () => {
    const clocks = new TwoClocks();
    const time = new ClusterTime(clocks);
    time.note(NOW - HOUR);
    expect(time.now()).toBe(NOW);
    expect(time.forEntry()).toBe(NOW - HOUR);
  });

  it('is never earlier than the last entry', () => {
    const time = new ClusterTime(new TwoClocks());
    time.note(NOW);
    time.syncWithLeader(NOW - 20, NOW - 20, 1);
    expect(time.forEntry()).toBe(NOW);
  });
});
