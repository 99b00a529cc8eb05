// How the members' conditions are detected and shared, and when they move leadership.

import { describe, expect, it, vi } from 'vitest';
import {
  CONDITION,
  conditionNames,
  conditionSet,
  type MemberCondition,
} from '../../../../../src/base/protocol/conditions.js';
import { silentLogger } from '../../../../../src/observe/logger.js';
import type { HealthReport } from '../../../../../src/store/peer/health-codec.js';
import { membershipOf } from '../../../../../src/store/raft/membership.js';
import type { SupervisionContext } from '../../../../../src/store/supervision/context.js';
import { DiskMonitor } from '../../../../../src/store/supervision/health/disk-monitor.js';
import { FlushLatency } from '../../../../../src/store/supervision/health/flush-latency.js';
import { GroupHealth } from '../../../../../src/store/supervision/health/group-health.js';
import { Leadership } from '../../../../../src/store/supervision/health/leadership.js';
import type { MemberFacts } from '../../../../../src/store/supervision/membership/member-facts.js';

const TICK_MS = 10;
/** The election timeout. */
const TICKS = 50;

/** The leader `a`. Its followers have acknowledged its whole log. */
function setup(voters = ['a', 'b', 'c']) {
  const peers = voters.slice(1).map((id) => ({ id, alive: true, match: 9 }));
  const successors: string[] = [];
  const membership = membershipOf(voters, []);
  const core = {
    id: 'a',
    role: 'leader',
    leader: 'a',
    stalled: false,
    membership,
    membershipSettled: true,
    status: () => ({ peers, membership, leader: 'a', transferee: '' }),
    transferLeadership: (to: string) => successors.push(to) > 0,
    resign(to: string) {
      this.role = 'follower';
      return successors.push(to) > 0;
    },
  };
  const space = { full: false, blocked: false };
  const state = { now: 0, flush: null as number | null, down: new Set<string>() };
  const sent: string[] = [];
  const store = { flushes: 0, blockedMs: 0 };
  const context = {
    core,
    clock: { monotonic: () => state.now },
    logger: silentLogger,
    schedule: () => {},
    replica: {
      get flushProgress() {
        return state.flush;
      },
      proposeProbe: () => 10,
    },
    links: {
      isUp: (id: string) => !state.down.has(id),
      broadcastHealth: ({ conditions }: HealthReport) =>
        sent.push(conditionNames(conditions).join()),
    },
  } as unknown as SupervisionContext;
  const health: GroupHealth = new GroupHealth(context, () => disks.conditions);
  const disks = new DiskMonitor({
    ...context,
    health,
    space,
    stallTicks: TICKS,
    latency: new FlushLatency(store, TICK_MS),
  });
  const leadership = new Leadership({
    ...context,
    health,
    disks,
    facts: (id) =>
      ({
        fitness: health.fitnessOf(id),
        caughtUp: peers.some((peer) => peer.id === id && peer.match >= 9),
      }) as MemberFacts,
    electionMs: TICKS * TICK_MS,
  });
  const tick = (times: number): void => {
    for (let i = 0; i < times; i++) {
      state.now += TICK_MS;
      disks.tick(1);
      leadership.tick(TICK_MS);
      health.poll(state.now);
      leadership.poll(state.now);
    }
  };
  const report = (id: string, names: readonly MemberCondition[], flushMs = 0): void =>
    health.onReport(id, { conditions: conditionSet(names), flushMs });
  health.declare(CONDITION.loading, false);
  for (const { id } of peers) report(id, []);
  return {
    core,
    peers,
    successors,
    store,
    space,
    state,
    sent,
    health,
    disks,
    leadership,
    tick,
    report,
  };
}

describe('a flush', () => {
  it('that hangs for an election timeout is a stall, which the peers learn', () => {
    const { core, state, sent, disks, tick } = setup();
    state.flush = 7;
    tick(TICKS);
    expect(core.stalled).toBe(false);
    tick(1);
    expect([core.stalled, disks.status(0).stalls]).toEqual([true, 1]);
    state.flush = null;
    tick(1);
    expect([core.stalled, sent]).toEqual([false, ['', 'disk-stalled', '']]);
  });

  it('is timed from when it was first seen, even if ticks arrive in batches', () => {
    const { core, state, disks } = setup(['a']);
    state.flush = 7;
    disks.tick(TICKS);
    expect(core.stalled).toBe(false);
    disks.tick(TICKS);
    expect(core.stalled).toBe(true);
  });

  it('that finishes in time is not a stall, even in a continuous series', () => {
    const { state, disks, tick } = setup();
    for (let flush = 0; flush < 20; flush++) {
      state.flush = flush;
      tick(TICKS);
    }
    expect(disks.status(0).stalls).toBe(0);
  });
});

describe('a leader with a stalled disk', () => {
  it.each([
    ['soon if the others have synced a later entry', 10, 0, 'follower'],
    ['late if the others have synced nothing since', 9, 0, 'leader'],
    ['late if the others have just been as slow', 10, 1200, 'leader'],
  ])('resigns %s', (_name, match, flushMs, earlyRole) => {
    const { core, peers, state, tick, report } = setup();
    for (const peer of peers) {
      peer.match = match;
      report(peer.id, [], flushMs);
    }
    state.flush = 1;
    tick(2 * TICKS);
    expect(core.role).toBe(earlyRole);
    tick(3 * TICKS);
    expect(core.role).toBe('follower');
  });

  it.each(['disk-stalled', 'unreachable', 'fenced'] as const)(
    'stays while another voter is %s, and while they recover together',
    (other) => {
      const { core, state, tick, report } = setup();
      report('b', [other]);
      state.flush = 1;
      tick(10 * TICKS);
      report('b', []);
      tick(TICKS);
      expect([core.role, core.stalled]).toEqual(['leader', true]);
      tick(3 * TICKS);
      expect(core.role).toBe('follower');
    },
  );

  it('resigns at once if it waits for space, and again if it is re-elected', () => {
    const { core, space, successors, tick } = setup();
    space.blocked = true;
    tick(1);
    core.role = 'leader';
    tick(1);
    expect(successors).toEqual(['b', 'b']);
  });
});

it.each([
  [['disk-full'], [], false, false],
  [['disk-full'], ['disk-full'], true, true],
  [['disk-full'], ['disk-stalled'], true, true],
  [['disk-full'], ['unreachable'], true, true],
  [['disk-low'], ['unreachable'], false, true],
  [['unreachable'], ['unreachable'], false, false],
] as const)('with followers %j and %j, the shard is full: %s, and low: %s', (b, c, full, low) => {
  const { disks, health, tick, report } = setup();
  report('b', b);
  report('c', c);
  report('read-replica', ['disk-full']);
  tick(1);
  expect([disks.groupFull, disks.groupLow]).toEqual([full, low]);
  health.onLinkDown('b');
  tick(1);
  expect(disks.groupLow).toBe(false);
});

it('a node that does not know the voters yet does not refuse writes', () => {
  const { disks, tick } = setup([]);
  tick(1);
  expect(disks.groupFull).toBe(false);
});

it('a report is repeated for a new link, and at intervals', () => {
  const { space, sent, health, tick } = setup(['a']);
  space.full = true;
  tick(1);
  health.onLinkUp();
  tick(250);
  expect(sent).toEqual(['disk-full', 'disk-full', 'disk-full']);
});

it.each([
  ['if a quorum is much faster', [350, 350, 350], [0, 40], ['disk-slow']],
  ['not if the others are about as slow', [350, 350, 350], [200, 200], []],
  ['not if only one other disk is fast', [350, 350, 350], [0, 350], []],
  ['not after a short spike', [350, 350, 1], [0, 0], []],
  ['not by a few milliseconds', [25, 25, 25], [0, 0], []],
] as const)('a disk is slow %s', (_name, ownMs, [b, c], conditions) => {
  const { store, health, disks, tick, report } = setup();
  report('b', [], b);
  report('c', [], c);
  for (const ms of ownMs) {
    store.flushes++;
    store.blockedMs += ms;
    tick(100);
  }
  expect(conditionNames(health.own)).toEqual(conditions);
  expect(disks.status(0).slowFlushMs! > 0).toBe(conditions.length > 0);
});

it.each([
  [['disk-low'], ['disk-low'], ['disk-low'], true],
  [['disk-low'], ['disk-low'], [], true],
  [['disk-low'], [], [], false],
  [['disk-full'], ['disk-full'], ['disk-full'], false],
] as const)('a voter with %j beside %j and %j may lead by priority: %s', (own, b, c, mayLead) => {
  const { health, report } = setup();
  vi.spyOn(health, 'own', 'get').mockReturnValue(conditionSet(own));
  report('b', b);
  report('c', c);
  expect(health.mayTakeLeadership).toBe(mayLead);
});

it('a leader that is short of space hands over to a voter that has caught up, with a cool-down', () => {
  const { peers, space, successors, tick, report } = setup();
  peers[0]!.match = 3;
  space.full = true;
  tick(1000);
  expect(successors).toEqual(['c']);
  report('b', ['disk-full']);
  tick(6000);
  expect(successors).toEqual(['c']);
});

it('a requested transfer prefers an eligible voter, and refuses one that cannot lead', async () => {
  const { leadership, successors, report } = setup();
  report('b', ['disk-low']);
  await leadership.transfer(null);
  report('c', ['disk-stalled']);
  await leadership.transfer(null);
  expect(await leadership.transfer('c')).toBe('c cannot lead: disk-stalled');
  expect(successors).toEqual(['c', 'b']);
});

it('a member is not withdrawn for a hiccup, and not restored while it flaps', () => {
  const { health, tick, report } = setup();
  const withdrawn = [50, 50, 150, 100, 10, 150, 100].map((ticks, step) => {
    report('b', [0, 2, 4].includes(step) ? ['behind'] : []);
    tick(ticks);
    return health.isWithdrawn('b');
  });
  expect(withdrawn).toEqual([false, false, true, true, true, true, false]);
});

it('only recent reports of a quorum show that an election is under way', () => {
  const { health, tick, report } = setup();
  health.declare(CONDITION.electing, true);
  expect(health.isQuorumElecting).toBe(false);
  report('b', ['electing']);
  expect(health.isQuorumElecting).toBe(true);
  tick(60);
  expect(health.isQuorumElecting).toBe(false);
});
