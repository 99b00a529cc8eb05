// When a member counts as behind. The leader's answers, the machine and the clock are set by hand.

import { beforeEach, describe, expect, it } from 'vitest';
import { LagMonitor } from '../../../../src/store/replica/lag-monitor.js';

const core = {
  leader: 'a',
  role: 'follower' as 'follower' | 'leader',
  lastIndex: 100,
  asked: [] as number[],
  readIndex: (id: number) => void core.asked.push(id),
};
const machine = { appliedIndex: 100 };
let now = 0;
let refusals = 0;
let lag: LagMonitor;

/** Advances time, with one turn every 10 ms. */
function pass(ms: number): void {
  for (const end = now + ms; now < end; ) {
    now += 10;
    lag.turn(now);
  }
}

/** The leader answers the latest read index request. */
function answer(index: number): void {
  lag.answered(core.asked.at(-1)!, index);
}

function state(): string {
  return lag.behind ? 'behind' : lag.unsure ? 'unsure' : 'level';
}

beforeEach(() => {
  Object.assign(core, { leader: 'a', role: 'follower', lastIndex: 100, asked: [] });
  machine.appliedIndex = 100;
  now = 0;
  refusals = 0;
  lag = new LagMonitor({
    core,
    machine,
    clock: { monotonic: () => now },
    logger: { info: () => {}, warn: () => {} },
    onBehind: () => refusals++,
    schedule: () => {},
  });
  pass(10);
  answer(100);
});

describe('a member', () => {
  it('starts unsure whether it is caught up', () => {
    expect(state()).toBe('level');
    const started = new LagMonitor({
      core,
      machine,
      clock: { monotonic: () => now },
      logger: { info: () => {}, warn: () => {} },
      onBehind: () => {},
      schedule: () => {},
    });
    expect(started.unsure).toBe(true);
  });

  it("resumes after a pause once it has applied the leader's commit index", () => {
    now += 30_000;
    lag.turn(now);
    expect(state()).toBe('unsure');
    answer(103);
    expect(state()).toBe('unsure');
    machine.appliedIndex = 103;
    pass(10);
    expect(state()).toBe('level');
    expect(refusals).toBe(0);
  });

  it('ignores the response to a probe sent before a pause', () => {
    core.lastIndex++;
    pass(500);
    const old = core.asked.at(-1)!;
    now += 30_000;
    lag.turn(now);
    lag.answered(old, 100);
    expect(state()).toBe('unsure');
  });

  it('that cannot catch up quickly counts as behind until it does', () => {
    now += 30_000;
    lag.turn(now);
    answer(5000);
    pass(600);
    expect(state()).toBe('behind');
    expect(refusals).toBe(1);
    answer(6000);
    machine.appliedIndex = 5500;
    pass(400);
    expect(state()).toBe('behind');
    answer(6500);
    machine.appliedIndex = 6500;
    pass(10);
    expect(state()).toBe('level');
    expect(refusals).toBe(1);
  });

  it('rejects no clients while all members are running slow commands', () => {
    for (let i = 0; i < 10; i++) {
      core.lastIndex++;
      pass(260);
      answer(core.lastIndex);
      now += 5000;
      lag.turn(now);
      // The leader is busy too, and answers late.
      pass(3000);
      answer(core.lastIndex);
      machine.appliedIndex = core.lastIndex;
      pass(10);
      expect(state()).toBe('level');
    }
    expect(refusals).toBe(0);
  });

  it('probes again if the request or its response was lost', () => {
    now += 30_000;
    lag.turn(now);
    const asked = core.asked.length;
    pass(2100);
    expect(core.asked.length).toBe(asked + 1);
    answer(100);
    expect(state()).toBe('level');
  });

  it('is unsure of its lag when a leader returns after a long absence', () => {
    core.leader = '';
    pass(5000);
    expect(state()).toBe('level');
    core.leader = 'b';
    pass(10);
    expect(state()).toBe('unsure');
  });

  it('probes again if the request was refused', () => {
    now += 30_000;
    lag.turn(now);
    const asked = core.asked.length;
    answer(-1);
    pass(100);
    expect(core.asked.length).toBe(asked + 1);
    expect(state()).toBe('unsure');
  });

  it('counts as caught up under load while it lags by less than a second', () => {
    for (let i = 0; i < 50; i++) {
      core.lastIndex += 100;
      pass(260);
      answer(core.lastIndex);
      pass(900);
      expect(state()).toBe('level');
      machine.appliedIndex = core.lastIndex;
    }
    core.lastIndex += 100;
    pass(260);
    answer(core.lastIndex);
    pass(1100);
    expect(state()).toBe('behind');
  });

  it('is never behind while it is the leader', () => {
    core.role = 'leader';
    now += 30_000;
    lag.turn(now);
    expect(state()).toBe('unsure');
    answer(5000);
    expect(state()).toBe('level');
  });

  it('sends no probes while there are no writes', () => {
    const asked = core.asked.length;
    pass(10_000);
    expect(core.asked.length).toBe(asked);
  });
});
