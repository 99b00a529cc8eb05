// When a disk counts as stalled, when a leader resigns, and when all nodes refuse writes.

import { describe, expect, it } from 'vitest';
import type { LoggedRecord } from '../../../../src/base/log-entry.js';
import { silentLogger } from '../../../../src/observe/logger.js';
import type { DiskState } from '../../../../src/store/peer/disk-codec.js';
import type { RaftCore } from '../../../../src/store/raft/core.js';
import { DiskHandover } from '../../../../src/store/replica/disk-handover.js';
import { DiskMonitor } from '../../../../src/store/replica/disk-monitor.js';
import { FlushLatency } from '../../../../src/store/replica/flush-latency.js';

const TICKS = 5;
const HEALTHY: DiskState = { full: false, stalled: false, low: false, flushMs: 0 };
const FULL: DiskState = { ...HEALTHY, full: true };
const STALLED: DiskState = { ...HEALTHY, stalled: true };

function setup(voters = ['a', 'b', 'c']) {
  const core = {
    id: 'a',
    role: 'leader',
    leader: 'a',
    stalled: false,
    resigned: 0,
    membership: { voters, outgoing: [], learners: [] },
    resign() {
      this.resigned++;
      this.role = 'follower';
      this.leader = '';
      return true;
    },
  };
  const space = { full: false, blocked: false };
  const state = { flush: null as number | null, down: new Set<string>() };
  const notified: [string, DiskState][] = [];
  const store = { flushes: 0, blockedMs: 0 };
  const monitor = new DiskMonitor({
    core: core as unknown as RaftCore<LoggedRecord>,
    space,
    flush: () => state.flush,
    stallTicks: TICKS,
    latency: new FlushLatency(store, 10),
    isDeleted: () => false,
    isFenced: () => false,
    isUp: (id) => !state.down.has(id),
    tellPeer: (to, own) => notified.push([to, own]),
    logger: silentLogger,
  });
  const tick = (times: number): void => {
    for (let i = 0; i < times; i++) monitor.tick(1);
  };
  return { core, store, space, state, notified, monitor, tick };
}

describe('a flush', () => {
  it('that hangs makes the leader resign and notify its peers', () => {
    const { core, state, notified, monitor, tick } = setup();
    state.flush = 7;
    tick(TICKS);
    expect([core.resigned, core.stalled]).toEqual([0, false]);
    tick(1);
    expect([core.resigned, core.stalled, monitor.stalls]).toEqual([1, true, 1]);
    expect(notified).toEqual([
      ['b', STALLED],
      ['c', STALLED],
    ]);
    state.flush = null;
    tick(1);
    expect([core.stalled, monitor.own]).toEqual([false, HEALTHY]);
    expect(notified.length).toBe(4);
  });

  it('is timed from when it was first seen, even if ticks arrive in batches', () => {
    const { core, state, monitor } = setup(['a']);
    state.flush = 7;
    monitor.tick(TICKS);
    expect(core.stalled).toBe(false);
    monitor.tick(TICKS);
    expect(core.stalled).toBe(true);
  });

  it('that finishes in time is not a stall, even in a continuous series', () => {
    const { core, state, tick } = setup();
    for (let flush = 0; flush < 20; flush++) {
      state.flush = flush;
      tick(TICKS);
    }
    expect([core.resigned, core.stalled]).toEqual([0, false]);
  });

  it.each([
    ['another disk is stalled too', STALLED, []],
    ['another member is down', HEALTHY, ['b']],
  ] as const)('that hangs does not make a leader resign if %s', (_, other, down) => {
    const { core, state, monitor, tick } = setup();
    for (const id of down) state.down.add(id);
    monitor.onPeer('b', other);
    state.flush = 1;
    tick(TICKS * 3);
    expect([core.resigned, core.stalled]).toEqual([0, true]);
    monitor.onPeer('b', HEALTHY);
    state.down.clear();
    tick(1);
    expect(core.resigned).toBe(1);
  });

  it('that waits for disk space is a stall immediately', () => {
    const { core, space, tick } = setup();
    space.blocked = true;
    space.full = true;
    tick(1);
    expect(core.resigned).toBe(1);
  });

  it('that still hangs makes a new leader resign', () => {
    const { core, state, tick } = setup();
    state.flush = 1;
    tick(TICKS + 1);
    core.role = 'leader';
    tick(1);
    expect(core.resigned).toBe(2);
  });
});

describe('writes that need disk space are refused', () => {
  it.each(['a', 'b'])('not while only the disk of %s is full', (id) => {
    const { space, monitor, tick } = setup();
    if (id === 'a') space.full = true;
    else monitor.onPeer(id, FULL);
    tick(1);
    expect([monitor.groupFull, monitor.groupLow]).toEqual([false, false]);
  });

  it.each(['full', 'stalled', 'down'])('if one voter is full and another is %s', (other) => {
    const { state, monitor, tick } = setup();
    monitor.onPeer('b', FULL);
    if (other === 'down') state.down.add('c');
    else monitor.onPeer('c', other === 'full' ? FULL : STALLED);
    tick(1);
    expect([monitor.groupFull, monitor.groupLow]).toEqual([true, true]);
  });

  it('on members that connect after the disk filled up', () => {
    const { space, notified, monitor, tick } = setup();
    space.full = true;
    tick(1);
    notified.length = 0;
    monitor.onLinkUp('c');
    expect(notified).toEqual([['c', FULL]]);
  });
});

it('a node that does not know the voters yet does not refuse writes', () => {
  const { monitor } = setup([]);
  monitor.onPeer('b', HEALTHY);
  expect(monitor.groupFull).toBe(false);
});

it.each([
  ['a voter with low space', 'b', { ...HEALTHY, low: true }, true],
  ['a full voter', 'b', FULL, true],
  ['a full read replica', 'd', FULL, false],
])('decides whether %s limits the mail backlog while a voter is down', (_name, id, disk, isLow) => {
  const { state, monitor, tick } = setup();
  state.down.add('c');
  monitor.onPeer(id, disk);
  tick(1);
  expect(monitor.groupLow).toBe(isLow);
  monitor.onLinkDown(id);
  tick(1);
  expect(monitor.groupLow).toBe(false);
});

describe('a disk is slow', () => {
  it.each([
    ['if a quorum is much faster', [350, 350, 350], [0, 40], 'slow'],
    ['not if the others are about as slow', [350, 350, 350], [200, 200], null],
    ['not if only one other disk is fast', [350, 350, 350], [0, 350], null],
    ['not after a short spike', [350, 350, 1], [0, 0], null],
    ['not by a few milliseconds', [25, 25, 25], [0, 0], null],
  ] as const)('%s', (_name, ownMs, [b, c], handicap) => {
    const { store, monitor, tick } = setup();
    monitor.onPeer('b', { ...HEALTHY, flushMs: b });
    monitor.onPeer('c', { ...HEALTHY, flushMs: c });
    for (const ms of ownMs) {
      store.flushes++;
      store.blockedMs += ms;
      tick(100);
    }
    expect(monitor.handicap).toBe(handicap);
  });
});

it('a leader that is short of space hands over to a voter that has caught up, with a cool-down', () => {
  const { core, space, monitor, tick } = setup();
  const targets: string[] = [];
  const peers = [
    { id: 'b', alive: true, state: 'replicate', match: 3 },
    { id: 'c', alive: true, state: 'replicate', match: 9 },
  ];
  const leader = {
    commitIndex: 9,
    membershipSettled: true,
    status: () => ({ peers, transferee: '', membership: core.membership }),
    transferLeadership: (to: string) => targets.push(to) > 0,
  } as unknown as RaftCore<LoggedRecord>;
  const handover = new DiskHandover({ core: leader, logger: silentLogger }, monitor);
  space.full = true;
  tick(1);
  for (let now = 0; now < 10_000; now += 500) handover.poll(now);
  expect(targets).toEqual(['c']);
  monitor.onPeer('b', FULL);
  handover.poll(60_000);
  expect(targets).toEqual(['c']);
});
