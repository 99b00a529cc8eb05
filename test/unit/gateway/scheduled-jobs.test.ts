// Schedules that nodes run: reacting to changes, and memory use while idle.

import { beforeEach, expect, test, vi } from 'vitest';
import { JobQueue } from '../../../src/client/jobs/queue.js';
import { serverSidePlan } from '../../../src/client/jobs/schedule.js';
import { JobSlots } from '../../../src/client/jobs/slots.js';
import { SCHEDULES_PER_TURN, ScheduledJobs } from '../../../src/gateway/scheduled-jobs.js';
import { silentLogger } from '../../../src/observe/logger.js';
import { MemoryJobStore } from '../../../src/testing/memory-store.js';
import { TestClock } from '../../../src/testing/test-clock.js';
import { liveMemory } from '../../harness/live-memory.js';

const JOB = { headers: {}, priority: 5, group: '', attempts: 1, keepResult: false };

let clock: TestClock;
let store: MemoryJobStore;
let queue: JobQueue;

beforeEach(() => {
  clock = new TestClock(Date.UTC(2030, 0));
  store = new MemoryJobStore(clock);
  queue = new JobQueue(store, 'q');
  const scheduled = new ScheduledJobs({
    source: { prefix: 'helios:jobs:', reads: () => store, keyspace: () => null },
    open: (name) => new JobQueue(store, name),
    clock,
    logger: silentLogger,
  });
  return () => scheduled.close();
});

function saveSchedule(name: string, cron: string, payload = name): Promise<void> {
  const job = { ...JOB, payloadText: JSON.stringify(payload) };
  return queue.slots.keep(name, serverSidePlan(name, { cron, timeZone: 'Europe/Berlin' }, job));
}

/** Saves a schedule as 0.12.0 does, so that its position shows whether a node has started it. */
async function saveWithoutPosition(name: string, cron: string): Promise<void> {
  await saveSchedule(name, cron);
  await store.command('hdel', 'helios:jobs:{q}:settings', `slot:${name}`);
}

test('changing or deleting a schedule leaves the others of its queue running', async () => {
  for (const name of ['kept', 'changed', 'deleted']) await saveSchedule(name, '10 * * * * *');
  await clock.advance(2_000);
  await saveSchedule('changed', '10 * * * * *', 'new payload');
  await queue.slots.forget('deleted');
  await clock.advance(10_000);
  const jobs = await queue.lease({ max: 10 });
  expect(jobs.map(({ payload }) => payload).sort()).toEqual(['kept', 'new payload']);
});

test('an idle schedule takes a few kilobytes', async () => {
  const count = 500;
  await saveSchedule('warm-up', '0 3 * * *');
  await clock.advance(2_000);
  const before = liveMemory().heap;
  for (let i = 0; i < count; i++)
    await saveWithoutPosition(`report-${i}`, `${i % 60} 3 ${1 + (i % 23)} * *`);
  // The test clock keeps cancelled timeouts until their time has passed.
  await clock.advance(12_000);
  expect((await queue.slots.all()).filter(({ last }) => last !== null)).toHaveLength(count + 1);
  expect((liveMemory().heap - before) / count).toBeLessThan(8_000);
});

test('a node yields to its clients while it starts many schedules', async () => {
  for (let i = 0; i < 2 * SCHEDULES_PER_TURN; i++)
    await saveWithoutPosition(`report-${i}`, '0 3 * * *');
  const looks = vi.spyOn(JobSlots.prototype, 'look');
  const startedAtYields: number[] = [];
  const after = clock.after.bind(clock);
  vi.spyOn(clock, 'after').mockImplementation((ms, run) => {
    if (ms === 0) startedAtYields.push(new Set(looks.mock.calls.map(([name]) => name)).size);
    return after(ms, run);
  });
  await clock.advance(2_000);
  looks.mockRestore();
  expect(startedAtYields[0]).toBe(SCHEDULES_PER_TURN);
  expect((await queue.slots.all()).every(({ last }) => last !== null)).toBe(true);
});

test('new times apply from the next occurrence', async () => {
  await saveSchedule('invoices', '10 * * * * *');
  await clock.advance(30_000);
  await saveSchedule('invoices', '20 * * * * *');
  await clock.advance(60_000);
  const jobs = await queue.lease({ max: 10 });
  expect(jobs.map(({ id }) => id.slice(-10, -5))).toEqual(['00:10', '01:20']);
});

test('a schedule that is deleted and recreated between two polls keeps its next run', async () => {
  await saveSchedule('invoices', '10 * * * * *');
  await clock.advance(2_500);
  await queue.slots.forget('invoices');
  await saveSchedule('invoices', '10 * * * * *');
  await clock.advance(10_000);
  expect(await queue.lease({ max: 10 })).toHaveLength(1);
});

test('a schedule continues if it was missing only at one occurrence, between two polls', async () => {
  const plan = serverSidePlan('tick', { everyMs: 2_500 }, { ...JOB, payloadText: '1' });
  await queue.slots.keep('tick', plan);
  await clock.advance(2_400);
  await queue.slots.forget('tick');
  await clock.advance(200);
  await queue.slots.keep('tick', plan);
  await clock.advance(5_000);
  expect(await queue.lease({ max: 10 })).toHaveLength(2);
});
