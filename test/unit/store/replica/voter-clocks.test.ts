// Which voters' clocks cluster time follows, and which members are probed.

import { describe, expect, it } from 'vitest';
import { NO_CLOCK_LAG } from '../../../../src/store/base/clock-lag.js';
import {
  type ClockAnswer,
  decodeClockAnswer,
  decodeClockProbe,
} from '../../../../src/store/peer/clock-codec.js';
import { BODY_OFFSET, FrameKind } from '../../../../src/store/peer/frame.js';
import { membershipOf } from '../../../../src/store/raft/membership.js';
import { ClusterTime } from '../../../../src/store/replica/cluster-time.js';
import { SavedClockLag } from '../../../../src/store/replica/saved-clock-lag.js';
import { VoterClocks, type VoterClocksDeps } from '../../../../src/store/replica/voter-clocks.js';

const NOW = 1_800_000_000_000;
const HOUR = 3_600_000;

/** A leader with the id `a`. The test supplies the responses to its clock probes. */
class Leader {
  readonly clock = {
    wall: NOW,
    passed: 1,
    sleep: 0,
    now: () => this.clock.wall,
    monotonic: () => this.clock.passed,
    slept: () => this.clock.sleep,
  };
  readonly time: ClusterTime;
  readonly machine = { clocksAhead: 0 };
  readonly warnings: string[] = [];
  readonly questions: string[] = [];
  /** The cluster times that it has sent to followers. */
  readonly syncWithLeader: number[] = [];
  /** The size of its last clock reply to each member. */
  readonly replyBytes: Record<string, number> = {};
  readonly core = { id: 'a', role: 'leader' as 'leader' | 'follower', term: 1, leader: 'a' };
  readonly clocks: VoterClocks;
  readonly savedLags: number[] = [];

  constructor(
    otherVoters: string,
    learners: readonly string[] = [],
    logTime = NOW - HOUR,
    stored = NO_CLOCK_LAG,
  ) {
    const membership = membershipOf(['a', ...otherVoters], learners);
    const links = {
      isUp: () => true,
      sendFrame: (to: string, frame: Buffer) => {
        if (frame[BODY_OFFSET - 1] === FrameKind.clockAnswer) {
          this.replyBytes[to] = frame.length - BODY_OFFSET;
          this.syncWithLeader.push(
            (decodeClockAnswer(frame.subarray(BODY_OFFSET)) as ClockAnswer).time,
          );
          return;
        }
        const askedAt = decodeClockProbe(frame.subarray(BODY_OFFSET));
        expect(askedAt).toBe(this.clock.passed * 1000);
        this.questions.push(to);
      },
    } as unknown as VoterClocksDeps['links'];
    this.time = new ClusterTime(this.clock, stored);
    const { clock, time, machine } = this;
    const logger = { info() {}, warn: (text: string) => void this.warnings.push(text) };
    const core = Object.assign(this.core, { membership });
    const savedLag = new SavedClockLag({
      stored,
      clusterTime: () => time.forEntry(),
      save: async ({ ms }) => void this.savedLags.push(ms),
      fatal: () => expect.unreachable(),
    });
    this.clocks = new VoterClocks({ core, links, clock, time, savedLag, machine, logger });
    time.note(logTime);
    this.clocks.poll();
  }

  answer(from: string, aheadMs: number, lag = NO_CLOCK_LAG): void {
    const clock = NOW + aheadMs;
    this.clocks.onAnswer(from, { askedAt: 1000, clock, time: -1, goal: -1, lag });
  }

  /** Lets `ms` pass, and returns how far cluster time has advanced. */
  run(ms: number): number {
    const before = this.time.forEntry();
    for (let passed = 0; passed < ms; passed += 100) {
      this.clock.wall += 100;
      this.clock.passed += 100;
      this.clocks.poll();
    }
    return this.time.forEntry() - before;
  }

  /** How far the quorum's clock is ahead of the leader's, or null if unknown. */
  get followed(): number | null {
    return this.time.goal < 0 ? null : this.time.goal - NOW;
  }
}

it('a leader does not report cluster time before it has established it', () => {
  const leader = new Leader('bc');
  leader.clocks.onQuestion('b', 1000);
  leader.answer('b', 0);
  leader.answer('c', 0);
  leader.clocks.onQuestion('b', 1000);
  expect(leader.syncWithLeader).toEqual([-1, NOW]);
});

describe('the lag behind the clocks', () => {
  const measured = (ms: number, hoursAgo: number) => ({ ms, measuredAt: NOW - hoursAgo * HOUR });

  function established(storedMs = 0): Leader {
    const leader = new Leader('bc', [], NOW - HOUR, measured(storedMs, 1));
    leader.answer('b', 0);
    leader.answer('c', 0);
    return leader;
  }

  it('is excluded from the step at startup, and stays on disk meanwhile', () => {
    const leader = established(HOUR / 4);
    expect([leader.time.forEntry(), leader.savedLags]).toEqual([NOW - HOUR / 4, []]);
  });

  it.each([0, HOUR / 4])('is taken from the member with the newest measurement: %d ms', (ms) => {
    const lags = [measured(ms, 1), measured(HOUR / 2, 2), measured(0, 3)];
    for (const first of [0, 1, 2]) {
      const leader = new Leader('bc', [], NOW - HOUR, lags[first]);
      leader.answer('b', 0, lags[(first + 1) % 3]);
      leader.answer('c', 0, lags[(first + 2) % 3]);
      expect(leader.time.forEntry()).toBe(NOW - ms);
    }
  });

  it('is not saved by a member that has no leader', () => {
    const member = established(35_000);
    Object.assign(member.core, { role: 'follower', leader: '' });
    member.run(60_000);
    expect([member.machine.clocksAhead, member.savedLags]).toEqual([0, []]);
    member.core.leader = 'b';
    member.clocks.poll();
    expect(member.savedLags).toEqual([0]);
  });

  it('does not move cluster time back if the clocks were corrected during the downtime', () => {
    expect(established(2 * HOUR).time.forEntry()).toBe(NOW - HOUR);
  });

  it('is saved when it arises, every ten seconds while it shrinks, and when it ends', async () => {
    const leader = established();
    leader.answer('b', 35_500);
    leader.answer('c', 35_500);
    for (let second = 0; second < 60; second++) {
      await Promise.resolve();
      leader.run(1000);
    }
    expect(leader.savedLags).toEqual([35_000, 25_000, 15_000, 5000, 0]);
  });

  it.each([500, -HOUR, 25 * HOUR])('is not saved if it is %d ms', (ahead) => {
    const leader = established();
    leader.answer('b', ahead);
    leader.answer('c', ahead);
    expect([leader.machine.clocksAhead, leader.savedLags]).toEqual([ahead, []]);
  });
});

describe('cluster time', () => {
  it('follows the clocks of a quorum, and writes wait for them after startup', () => {
    const leader = new Leader('bc');
    expect([leader.followed, leader.clocks.awaited]).toEqual([null, true]);
    leader.answer('b', HOUR);
    // The clock that is ahead may be the wrong one.
    expect([leader.followed, leader.clocks.awaited]).toEqual([0, true]);
    expect([leader.time.forEntry(), leader.machine.clocksAhead]).toEqual([NOW - HOUR, 0]);
    leader.answer('c', HOUR + 10);
    expect([leader.followed, leader.clocks.awaited]).toEqual([HOUR, false]);
    expect(leader.time.forEntry()).toBe(NOW + HOUR);
    leader.answer('c', 3 * HOUR);
    leader.answer('b', 2 * HOUR);
    // Cluster time steps only at startup.
    expect([leader.followed, leader.machine.clocksAhead]).toEqual([2 * HOUR, HOUR]);
  });

  it('ignores a minority of clocks that respond first', () => {
    const leader = new Leader('bcde');
    leader.answer('b', HOUR);
    leader.answer('c', HOUR);
    expect(leader.followed).toBe(0);
    leader.answer('d', 20);
    leader.answer('e', 10);
    expect(leader.followed).toBe(20);
  });

  it('is established without an unresponsive member', () => {
    const leader = new Leader('bc');
    // This clock is behind the log, so it must be wrong and does not prevent the step.
    leader.answer('b', -3 * HOUR);
    expect(leader.clocks.awaited).toBe(true);
    leader.clock.passed += 600;
    leader.clocks.poll();
    expect([leader.clocks.awaited, leader.time.forEntry()]).toEqual([false, NOW]);
  });

  it.each<Record<string, number>>([
    { b: -3 * HOUR, c: HOUR },
    { b: -3 * HOUR, c: HOUR, d: HOUR, e: 0 },
    { b: -3 * HOUR, c: -3 * HOUR, d: HOUR, e: 0 },
  ])('does not step to a minority that is ahead while another clock is behind: %o', (clocks) => {
    const leader = new Leader(Object.keys(clocks).join(''));
    for (const [id, ahead] of Object.entries(clocks)) leader.answer(id, ahead);
    expect([leader.clocks.awaited, leader.time.forEntry()]).toEqual([false, NOW]);
  });

  it('still trusts a clock that is only slightly behind the log', () => {
    const leader = new Leader('bc');
    leader.time.note(NOW + 2);
    leader.answer('b', HOUR);
    leader.answer('c', 5);
    expect([leader.clocks.awaited, leader.time.forEntry()]).toEqual([false, NOW + 5]);
  });

  it('uses the lower median of an even number of voters, and ignores learners', () => {
    const leader = new Leader('bcd', ['l']);
    leader.answer('l', -HOUR);
    leader.answer('b', 100);
    leader.answer('c', 200);
    leader.answer('d', 300);
    expect(leader.followed).toBe(100);
  });

  it('uses the latest sample from each clock', () => {
    const leader = new Leader('bc');
    leader.answer('b', 500);
    leader.answer('c', 700);
    expect(leader.followed).toBe(500);
    leader.clocks.poll();
    expect(leader.followed).toBe(500);
    leader.answer('b', -HOUR);
    expect(leader.followed).toBe(0);
  });
});

describe('a new log', () => {
  it('waits for a late voter instead of starting from a slow clock', () => {
    const leader = new Leader('bc', [], 0);
    leader.answer('b', -HOUR);
    leader.run(900);
    expect([leader.clocks.awaited, leader.time.forEntry()]).toEqual([true, 0]);
    leader.answer('c', 450);
    expect([leader.clocks.awaited, leader.time.forEntry()]).toEqual([false, NOW + 900]);
  });

  it.each([-HOUR, HOUR])('outvotes a clock that is off by %i ms without the last voter', (ms) => {
    const leader = new Leader('bcd', [], 0);
    leader.answer('b', ms);
    leader.answer('c', 0);
    leader.run(4000);
    expect([leader.clocks.awaited, leader.time.forEntry()]).toEqual([false, NOW + 4000]);
  });

  it('does not wait longer for a missing voter if the known clocks agree', () => {
    const leader = new Leader('bc', [], 0);
    leader.answer('b', 0);
    leader.run(600);
    expect([leader.clocks.awaited, leader.time.forEntry()]).toEqual([false, NOW + 600]);
  });
});

describe('while a voter is missing', () => {
  /** A new leader that knows cluster time from its predecessor and never hears from `c`. */
  function leaderWith(ownAheadMs: number, otherAheadMs: number): Leader {
    const leader = new Leader('bc');
    leader.time.syncWithLeader(NOW, NOW, 0);
    leader.clock.wall += ownAheadMs;
    leader.answer('b', otherAheadMs);
    return leader;
  }

  it.each([
    [0, -HOUR],
    [-HOUR, 0],
    [0, HOUR],
    [HOUR, 0],
    [HOUR, -HOUR],
  ])('clocks that are off by %i and %i ms cause a warning and no slew', (own, other) => {
    const leader = leaderWith(own, other);
    expect(leader.run(3000)).toBe(3000);
    expect(leader.machine.clocksAhead).toBe(0);
    expect(leader.warnings).toEqual([expect.stringContaining('No quorum of clocks agrees')]);
  });

  it.each([1, -1])('time slews only as far as both clocks agree: direction %i', (sign) => {
    expect(leaderWith(sign * 2000, sign * HOUR).run(10_000)).toBe(10_000 + sign * 2000);
  });
});

it('counts a system suspend as elapsed time, but not a clock step', () => {
  const { clock, clocks, time, machine } = new Leader('');
  clock.wall += 8 * HOUR;
  clock.sleep += 8 * HOUR;
  clocks.poll();
  expect([time.forEntry(), machine.clocksAhead]).toEqual([NOW + 8 * HOUR, 0]);
  clock.wall += HOUR;
  clocks.poll();
  expect([time.forEntry(), machine.clocksAhead]).toEqual([NOW + 8 * HOUR, HOUR]);
});

it('a single node follows its own clock immediately', () => {
  const alone = new Leader('');
  expect([alone.clocks.awaited, alone.followed]).toEqual([false, 0]);
  expect(alone.time.forEntry()).toBe(NOW);
});
