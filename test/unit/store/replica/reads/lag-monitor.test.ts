// When a member counts as behind. The leader's answers, the machine and the clock are set by hand.

import { beforeEach, describe, expect, it } from 'vitest';
import { LagMonitor } from '../../../../../src/store/replica/reads/lag-monitor.js';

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
function advance(ms: number): void {
  for (const end = now + ms; now < end;) {
    now += 10;
    lag.turn(now);
  }
}

/** The leader answers the latest read index request. */
function answerProbe(index: number): void {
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
  advance(10);
  answerProbe(100);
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

  it('probes rarely under light load, and at once when the load rises', () => {
    core.lastIndex++;
    for (; now < 1500; now += 100) lag.turn(now, true);
    expect(core.asked).toHaveLength(1);
    advance(10);
    expect(core.asked).toHaveLength(2);
    answerProbe(100);
    core.lastIndex++;
    for (; now < 4000; now += 100) lag.turn(now, true);
    expect(core.asked).toHaveLength(3);
  });

  it("resumes after a pause once it has applied the leader's commit index", () => {
    now += 30_000;
    lag.turn(now);
    expect(state()).toBe('unsure');
    answerProbe(103);
    expect(state()).toBe('unsure');
    machine.appliedIndex = 103;
    advance(10);
    expect(state()).toBe('level');
    expect(refusals).toBe(0);
  });

  it('ignores the response to a probe sent before a pause', () => {
    core.lastIndex++;
    advance(500);
    const old = core.asked.at(-1)!;
    now += 30_000;
    lag.turn(now);
    lag.answered(old, 100);
    expect(state()).toBe('unsure');
  });

  it('that cannot catch up quickly counts as behind until it does', () => {
    now += 30_000;
    lag.turn(now);
    answerProbe(5000);
    advance(600);
    expect(state()).toBe('behind');
    expect(refusals).toBe(1);
    answerProbe(6000);
    machine.appliedIndex = 5500;
    advance(400);
    expect(state()).toBe('behind');
    answerProbe(6500);
    machine.appliedIndex = 6500;
    advance(10);
    expect(state()).toBe('level');
    expect(refusals).toBe(1);
  });

  it('rejects no clients while all members are running slow commands', () => {
    for (let i = 0; i < 10; i++) {
      core.lastIndex++;
      advance(260);
      answerProbe(core.lastIndex);
      now += 5000;
      lag.turn(now);
      // The leader is busy too, and answers late.
      advance(3000);
      answerProbe(core.lastIndex);
      machine.appliedIndex = core.lastIndex;
      advance(10);
      expect(state()).toBe('level');
    }
    expect(refusals).toBe(0);
  });

  it('probes again if the request or its response was lost', () => {
    now += 30_000;
    lag.turn(now);
    const probesBefore = core.asked.length;
    advance(2100);
    expect(core.asked.length).toBe(probesBefore + 1);
    answerProbe(100);
    expect(state()).toBe('level');
  });

  it('is unsure of its lag when a leader returns after a long absence', () => {
    core.leader = '';
    advance(5000);
    expect(state()).toBe('level');
    core.leader = 'b';
    advance(10);
    expect(state()).toBe('unsure');
  });

  it('probes again if the request was refused', () => {
    now += 30_000;
    lag.turn(now);
    const probesBefore = core.asked.length;
    answerProbe(-1);
    advance(100);
    expect(core.asked.length).toBe(probesBefore + 1);
    expect(state()).toBe('unsure');
  });

  it('counts as caught up under load while it lags by less than a second', () => {
    for (let i = 0; i < 50; i++) {
      core.lastIndex += 100;
      advance(260);
      answerProbe(core.lastIndex);
      advance(900);
      expect(state()).toBe('level');
      machine.appliedIndex = core.lastIndex;
    }
    core.lastIndex += 100;
    advance(260);
    answerProbe(core.lastIndex);
    advance(1100);
    expect(state()).toBe('behind');
  });

  it('is never behind while it is the leader', () => {
    core.role = 'leader';
    now += 30_000;
    lag.turn(now);
    expect(state()).toBe('unsure');
    answerProbe(5000);
    expect(state()).toBe('level');
  });

  it('sends no probes while there are no writes', () => {
    const probesBefore = core.asked.length;
    advance(10_000);
    expect(core.asked.length).toBe(probesBefore);
  });
});
