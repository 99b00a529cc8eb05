// When a leader holds messages back, and when it sends them.

import { beforeEach, expect, it } from 'vitest';
import { Thrift } from '../../../../../src/store/replica/writes/thrift.js';

function createLeader() {
  const node = { now: 0, idleMs: 0, turns: 0, batches: 0, hasListeners: false, timer: () => {} };
  const core = { lastIndex: 0, commitIndex: 0, held: 'nothing', sendHeld: () => node.batches++ };
  const clock = {
    monotonic: () => node.now,
    idle: () => node.idleMs,
    after(_: number, run: () => void) {
      node.timer = run;
      return { cancel: () => (node.timer = () => {}) };
    },
  };
  const thrift = new Thrift({
    core,
    clock,
    store: { syncMs: 0.5 },
    schedule: () => node.turns++,
    hasRemoteListeners: () => node.hasListeners,
  } as never);
  return { node, core, thrift };
}

let { node, core, thrift } = createLeader();
beforeEach(() => {
  ({ node, core, thrift } = createLeader());
});

/** Commits entries that each take a millisecond of work. */
function commit(entries: number, idleMs = 0, bytes = 100): void {
  for (let i = 0; i < entries; i++) {
    node.now += 1 + idleMs;
    node.idleMs += idleMs;
    core.lastIndex++;
    thrift.noteEntries(bytes, node.now);
    core.commitIndex++;
  }
}

it('holds nothing while the network or the disk is the limit', () => {
  commit(50, 4);
  expect(core.held).toBe('nothing');
  commit(50, 1);
  expect(core.held).toBe('entries and notices');
  commit(10, 4);
  expect(core.held).toBe('nothing');
});

it('sends a batch with every eighth millisecond, and the last one by a timer', () => {
  commit(20);
  node.batches = 0;
  commit(80);
  expect(node.batches).toBe(10);
  node.timer();
  expect([core.held, node.turns]).toEqual(['nothing', 1]);
});

it('holds nothing for a moment after a client has waited for a follower', () => {
  commit(20);
  thrift.noteFollowerUse();
  expect(core.held).toBe('nothing');
  commit(9);
  expect(core.held).toBe('nothing');
  commit(1);
  expect(core.held).toBe('entries and notices');
});

it('holds nothing while a follower has a subscriber or a blocked client', () => {
  commit(20);
  node.hasListeners = true;
  commit(1);
  expect(core.held).toBe('nothing');
});

it.each([
  ['a slow command', () => thrift.expediteNotices()],
  ['an apply that took longer than a sync', () => thrift.noteApplyTime(0.6)],
  ['a large entry', () => commit(1, 0, 20_000)],
])('lets the quorum apply in parallel after %s', (_, cause) => {
  commit(20);
  thrift.noteApplyTime(0.4);
  commit(1);
  expect(core.held).toBe('entries and notices');
  cause();
  commit(1);
  expect(core.held).toBe('entries');
  commit(5);
  expect(core.held).toBe('entries and notices');
});
