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

/** Turns follow each other every 10 ms. */
function pass(ms: number): void {
  for (const end = now + ms; now < end; ) {
    now += 10;
    lag.turn(now);
  }
}

/** The leader answers the last question. */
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
  it('is unsure at its start until it has what the leader had committed', () => {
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

  it('that was paused for a moment goes on when it has asked the leader', () => {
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

  it('takes no answer to a question from before the pause', () => {
    core.lastIndex++;
    pass(500);
    const old = core.asked.at(-1)!;
    now += 30_000;
    lag.turn(now);
    lag.answered(old, 100);
    expect(state()).toBe('unsure');
  });

  it('that cannot reach the leader soon is behind until it can', () => {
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

  it('that executes long commands, as the others do, refuses nobody', () => {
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

  it('asks again when the question or its answer was lost', () => {
    now += 30_000;
    lag.turn(now);
    const asked = core.asked.length;
    pass(2100);
    expect(core.asked.length).toBe(asked + 1);
    answer(100);
    expect(state()).toBe('level');
  });

  it('that had no leader for long is unsure when it has one again', () => {
    core.leader = '';
    pass(5000);
    expect(state()).toBe('level');
    core.leader = 'b';
    pass(10);
    expect(state()).toBe('unsure');
  });

  it('asks again when the question was refused', () => {
    now += 30_000;
    lag.turn(now);
    const asked = core.asked.length;
    answer(-1);
    pass(100);
    expect(core.asked.length).toBe(asked + 1);
    expect(state()).toBe('unsure');
  });

  it('under load is level while it is less than a second late', () => {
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

  it('that leads is never behind', () => {
    core.role = 'leader';
    now += 30_000;
    lag.turn(now);
    expect(state()).toBe('unsure');
    answer(5000);
    expect(state()).toBe('level');
  });

  it('does not ask while nothing is written', () => {
    const asked = core.asked.length;
    pass(10_000);
    expect(core.asked.length).toBe(asked);
  });
});
