// When the leader holds back a commit notification for the next entry.

import { expect, it } from 'vitest';
import { NoticePace } from '../../../../../src/store/replica/writes/notice-pace.js';

class Leader {
  now = 0;
  turns = 0;
  readonly timers: (() => void)[] = [];
  readonly pace = new NoticePace(
    {
      after: (_ms, run) => {
        this.timers.push(run);
        return { cancel() {} };
      },
    },
    () => this.turns++,
  );

  /** Commits 1,000 entries, and returns how many notifications were held. */
  write(gapMs: (isHeld: boolean) => number): number {
    let held = 0;
    for (let entry = 0; entry < 1000; entry++) {
      const isHeld = this.pace.holds(this.now);
      held += Number(isHeld);
      this.now += gapMs(isHeld);
      this.pace.made(this.now);
    }
    return held;
  }
}

it('holds notifications only while writes follow each other closely', () => {
  const leader = new Leader();
  expect(leader.write(() => 5)).toBe(0);
  expect(leader.write(() => 0.1)).toBeGreaterThan(950);
  expect(leader.write(() => 5)).toBeLessThan(6);
});

it('rarely delays a client that waits to see each write on a follower', () => {
  expect(new Leader().write((isHeld) => (isHeld ? 2 : 0.1))).toBeLessThan(10);
});

it('tolerates occasional late writes', () => {
  let writes = 0;
  expect(new Leader().write(() => (++writes % 8 === 0 ? 5 : 0.1))).toBeGreaterThan(900);
});

it('schedules the turn that sends the last notification of a burst', () => {
  const leader = new Leader();
  leader.write(() => 0.1);
  expect(leader.pace.holds(leader.now)).toBe(true);
  leader.timers.pop()!();
  expect(leader.pace.holds(leader.now + 0.5)).toBe(true);
  leader.timers.pop()!();
  expect(leader.pace.holds(leader.now + 1.5)).toBe(false);
  expect([leader.turns, leader.timers.length]).toEqual([2, 0]);
});

it('does not hold a notification that a read waits for', () => {
  const leader = new Leader();
  leader.write(() => 0.1);
  leader.pace.expedite();
  expect(leader.pace.holds(leader.now)).toBe(false);
});
