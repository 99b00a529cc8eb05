// When a replica sleeps, and which ticks and polls it gets meanwhile.

import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { systemClock } from '../../../../src/platform/time/clock.js';
import { ReplicaTimers } from '../../../../src/store/replica/replica-timers.js';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** A replica that has just fallen asleep, with a deadline every ten ticks of 10 ms. */
function sleepingReplica() {
  const core = { idleTicks: 10 };
  const world = { isQuiet: true, stallMs: 0, stepMs: 0 };
  const batches: number[] = [];
  const polls: number[] = [];
  const monotonic = (): number => Date.now() + world.stallMs;
  const timers: ReplicaTimers = new ReplicaTimers({
    clock: { ...systemClock, monotonic, now: () => monotonic() + world.stepMs },
    tickMs: 10,
    core,
    announceSleep: () => {},
    isQuiet: () => world.isQuiet,
    tick: (ticks) => batches.push(ticks),
    flush: () => timers.endTurn(),
    poll: (elapsedMs) => polls.push(elapsedMs),
  });
  timers.start();
  vi.advanceTimersByTime(1000);
  timers.endTurn();
  batches.length = 0;
  polls.length = 0;
  return { timers, core, world, batches, polls };
}

it('a quiet replica wakes only at deadlines, and loses no tick', () => {
  const { batches, polls } = sleepingReplica();
  vi.advanceTimersByTime(1000);
  expect(batches).toEqual(Array(10).fill(10));
  expect(polls).toHaveLength(2);
});

it('a sleeping replica receives the elapsed ticks on input, and can then schedule an earlier wake-up', () => {
  const { timers, core, batches } = sleepingReplica();
  vi.advanceTimersByTime(35);
  timers.catchUp();
  core.idleTicks = 1;
  timers.endTurn();
  vi.advanceTimersByTime(5);
  expect(batches).toEqual([3, 1]);
});

it('after a process stall, a sleeping replica wakes and receives only the ticks it had scheduled', () => {
  const { world, batches, polls } = sleepingReplica();
  world.stallMs = 60_000;
  vi.advanceTimersByTime(120);
  expect(batches).toEqual([10, 1, 1]);
  expect(polls).toEqual([50]);
});

it('a replica stays awake until it is quiet again', () => {
  const { timers, world, batches } = sleepingReplica();
  world.isQuiet = false;
  timers.endTurn();
  vi.advanceTimersByTime(500);
  expect(batches).toEqual(Array(50).fill(1));
  world.isQuiet = true;
  vi.advanceTimersByTime(50);
  expect(timers.asleep).toBe(true);
});

it('a step of the wall clock causes a poll before the next input', () => {
  const { timers, world, polls } = sleepingReplica();
  world.stepMs = 3_600_000;
  vi.advanceTimersByTime(10);
  timers.catchUp();
  expect(polls).toHaveLength(1);
});

it('a stopped replica leaves no timer', () => {
  const { timers } = sleepingReplica();
  timers.stop();
  timers.endTurn();
  expect(vi.getTimerCount()).toBe(0);
});

it('a replica without a deadline still polls every 600 ms', () => {
  const { core, polls } = sleepingReplica();
  core.idleTicks = Number.POSITIVE_INFINITY;
  vi.advanceTimersByTime(5000);
  expect(polls).toHaveLength(8);
});
