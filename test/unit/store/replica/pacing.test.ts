// When a batch waits for an earlier one. test/sim/write-latency.test.ts measures whole nodes.

import { beforeEach, describe, expect, it } from 'vitest';
import { Pacing } from '../../../../src/store/replica/pacing.js';

const MB = 2 ** 20;

function createLeader() {
  const node = { now: 1000, idleMs: 0, turns: 0, unappliedBytes: 0, timer: () => {} };
  const core = {
    role: 'leader',
    membership: { voters: ['a', 'b', 'c'] },
    lastIndex: 100,
    durableIndex: 100,
    commitIndex: 100,
    applicableIndex: 100,
    appliedIndex: 100,
    uncommittedBytes: 0,
    unappliedBytes: () => node.unappliedBytes,
  };
  const clock = {
    idle: () => node.idleMs,
    after: (_: number, run: () => void) => (node.timer = run),
  };
  const store = { syncMs: 0 };
  const pacing = new Pacing({ core, clock, store, schedule: () => node.turns++ } as never);
  return { node, core, store, pacing };
}

let { node, core, store, pacing } = createLeader();
beforeEach(() => {
  ({ node, core, store, pacing } = createLeader());
});

function sleep(ms: number): void {
  node.now += ms;
  node.idleMs += ms;
}

function workWithoutSleep(writesPerEntry = 1): void {
  for (let i = 0; i < 50; i++) pacing.noteEntry(writesPerEntry, node.now++);
}

function appendAndSync(): void {
  core.durableIndex = ++core.lastIndex;
  pacing.noteEntry(1, node.now);
}

it('counts entries that were appended together as one in flight', () => {
  appendAndSync();
  for (let i = 0; i < 100; i++) {
    core.durableIndex = ++core.lastIndex;
    pacing.noteContinuation();
  }
  sleep(10);
  expect(pacing.admitsEntry(1, node.now)).toBe(true);
  core.commitIndex = core.lastIndex - 1;
  core.durableIndex = core.commitIndex;
  expect(pacing.admitsEntry(1, node.now)).toBe(false);
});

describe('the CPU', () => {
  it('delays no read at a thousand per second', () => {
    for (let i = 0; i < 1000; i++) {
      sleep(0.7);
      expect(pacing.sendsReads(1, 3, node.now)).toBe(true);
    }
  });

  it('makes batches wait for earlier ones until the node has slept', () => {
    workWithoutSleep();
    expect([pacing.admitsEntry(1, node.now), pacing.sendsReads(1, 0, node.now)]).toEqual([
      true,
      true,
    ]);
    appendAndSync();
    const overlaps = () => [pacing.admitsEntry(1, node.now), pacing.sendsReads(1, 1, node.now)];
    expect(overlaps()).toEqual([false, false]);
    sleep(11);
    node.timer();
    expect(node.turns).toBe(1);
    expect(overlaps()).toEqual([true, true]);
  });

  it('keeps a batch open while it grows, but only after large ones', () => {
    expect(pacing.gathersWrites(100, node.now)).toBe(false);
    workWithoutSleep(50);
    const waits = [100, 200, 200].map((bytes) => pacing.gathersWrites(bytes, (node.now += 0.1)));
    expect(waits).toEqual([true, true, false]);
    expect(pacing.gathersWrites(300, node.now + 2)).toBe(false);
  });
});

describe('the disk', () => {
  it('makes an entry wait for the previous sync and a pause, unless it is full', () => {
    store.syncMs = 10;
    appendAndSync();
    expect(pacing.admitsEntry(MB, node.now)).toBe(true);
    expect([11, 13].map((ms) => pacing.admitsEntry(1, node.now + ms))).toEqual([false, true]);
    core.durableIndex--;
    expect(pacing.admitsEntry(1, node.now + 13)).toBe(false);
  });

  it('of a leader delays the other members only briefly, while memory lasts', () => {
    core.commitIndex = ++core.lastIndex;
    expect([0, 6].map((ms) => pacing.gathersWrites(1, node.now + ms))).toEqual([true, false]);
    node.unappliedBytes = 17 * MB;
    expect(pacing.gathersWrites(1, node.now + 7)).toBe(true);
  });
});

it('bounds what is in flight to a silent quorum', () => {
  while (pacing.admitsEntry(MB, node.now)) {
    appendAndSync();
    sleep(10);
  }
  expect(core.lastIndex - core.commitIndex).toBe(16);
  core.commitIndex += 8;
  core.uncommittedBytes = 16 * MB;
  expect(pacing.admitsEntry(MB, node.now)).toBe(false);
  expect(pacing.sendsReads(1, 64, node.now)).toBe(false);
});
