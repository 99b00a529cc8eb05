// Jobs whose leases keep expiring run alone, and cost other jobs as little as possible.

import { beforeEach, expect, it } from 'vitest';
import { JobQueue, JobWorker } from '../../../../src/client/jobs/jobs.js';
import { pause } from '../../../../src/platform/time/deadline.js';
import { MemoryJobStore, TestClock } from '../../../../src/testing/exports.js';

const MINUTE = 60_000;
let clock: TestClock;
let store: MemoryJobStore;
let queue: JobQueue<number>;
/** The jobs that were running when each job started, including itself. */
let company: string[];
/** When each job started, in ms. */
let starts: Map<string, number>;

beforeEach(() => {
  clock = new TestClock();
  store = new MemoryJobStore(clock);
  queue = new JobQueue(store, 'q');
  company = [];
  starts = new Map();
  return () => queue.close();
});

function startWorker(concurrency = 5): JobWorker<number> {
  const running = new Set<string>();
  const work = async ({ id, payload }: { id: string; payload: number }): Promise<void> => {
    company.push([...running.add(id)].join(''));
    starts.set(id, clock.now());
    await pause(clock, payload);
    running.delete(id);
  };
  return new JobWorker(queue, work, { concurrency, leaseMs: 30 * MINUTE });
}

const add = (ids: string, ms = 100): Promise<unknown> =>
  queue.enqueueAll([...ids].map((id) => ({ id, payload: ms })));

async function expire(times: number, max = 9): Promise<void> {
  for (let round = 0; round < times; round += 1) {
    await queue.lease({ max, leaseMs: 10 });
    await clock.advance(10);
  }
}

it.each([
  [1, ['a', 'ab', 'abc', 'abcd']],
  [3, ['a', 'ab', 'abc', 'abcd']],
  [4, ['c', 'cd', 'a', 'b']],
])('after %i expired leases, jobs start as %j', async (times, expected) => {
  await add('ab');
  await expire(times);
  await add('cd');
  startWorker();
  await clock.advance(10_000);
  expect(company).toEqual(expected);
  await add('e');
  await clock.advance(1_000);
  expect(await store.command('hget', 'helios:jobs:{q}:settings', 'suspects')).toBeNull();
});

it('a job that has failed for other reasons keeps its company', async () => {
  await add('a');
  await expire(4);
  await queue.nack((await queue.lease())[0]!, { reason: 'busy', delayMs: 0 });
  await add('b');
  startWorker();
  await clock.advance(1_000);
  expect(company).toEqual(['a', 'ab']);
});

it.each([
  [1, 2, ['a', 'ab']],
  [2, 4, ['a', 'b']],
  [2, 5, ['a', 'ab']],
  [3, 5, ['a', 'b']],
  [5, 20, ['a', 'b']],
])(
  'after %i expired leases in %i attempts, jobs start as %j',
  async (times, attempts, expected) => {
    await queue.enqueueAll([...'ab'].map((id) => ({ id, payload: 100, attempts })));
    await expire(times);
    startWorker();
    await clock.advance(1_000);
    expect(company).toEqual(expected);
  },
);

it.each([
  ['ab', ['s', 'sx', 'a', 'ab']],
  ['s', ['a', 'ab', 'abx', 's']],
])(
  'jobs with attempts to spare run together, but not with a suspect, if %s is late',
  async (late, expected) => {
    const attemptsOf = (id: string): number => (id === 's' ? 3 : 20);
    await queue.enqueueAll(
      [...'sab'].map((id) => ({ id, payload: 8_000, attempts: attemptsOf(id) })),
    );
    await expire(1);
    for (const job of await queue.lease({ max: 3, leaseMs: 10 })) {
      if (late.includes(job.id)) await queue.extend(job, 2_500);
    }
    await clock.advance(10);
    startWorker();
    await clock.advance(5_000);
    await add('x');
    await clock.advance(30_000);
    expect(company).toEqual(expected);
  },
);

it('another failure restarts the count of expiries', async () => {
  await add('ab');
  await expire(3);
  for (const job of await queue.lease({ max: 2 })) {
    await queue.nack(job, { reason: 'busy', delayMs: 0 });
  }
  await expire(3);
  startWorker();
  await clock.advance(1_000);
  expect(company).toEqual(['a', 'ab']);
});

it('a suspect has the same reason as any job whose lease has expired', async () => {
  await add('a');
  await expire(4);
  expect(await queue.lease()).toMatchObject([{ tries: 4, reason: 'the lease expired' }]);
});

/** Makes `s` a suspect while the worker runs the day-long job `l`. */
async function addSuspectBesideLongJob(): Promise<void> {
  await add('s');
  await expire(3);
  await queue.lease({ leaseMs: 1_000 });
  await add('l', 1_440 * MINUTE);
  startWorker();
  await clock.advance(2_000);
  await add('ab');
}

it('a long job delays neither a suspect nor the jobs behind it for long', async () => {
  await addSuspectBesideLongJob();
  await clock.advance(4_000);
  expect(company.toSorted()).toEqual(['l', 'la', 'lab', 'ls']);
});

it('long suspects start five minutes apart, and new jobs pass them', async () => {
  await add('stu', 1_440 * MINUTE);
  await expire(4);
  startWorker();
  for (const id of 'abc') {
    await add(id);
    await clock.advance(4_000);
    expect(starts.has(id)).toBe(true);
    await clock.advance(4 * MINUTE);
  }
  expect(company.filter((ids) => /[stu]$/.test(ids))).toEqual(['s', 'st', 'stu']);
  expect(starts.get('t')! - starts.get('s')!).toBeGreaterThanOrEqual(5 * MINUTE);
  expect(starts.get('u')! - starts.get('t')!).toBeGreaterThanOrEqual(5 * MINUTE);
});

it('short suspects and a backlog of urgent jobs take turns', async () => {
  await add('stuvwxyz', 1_000);
  await expire(4);
  startWorker(2);
  await clock.advance(10);
  const urgent = Array.from({ length: 99 }, (_, at) => ({
    id: `${at}`,
    payload: 500,
    priority: 5,
  }));
  await queue.enqueueAll(urgent);
  await clock.advance(5_000);
  const withSuspects = company.filter((ids) => /[s-z]/.test(ids));
  expect(withSuspects.slice(0, 2)).toEqual(['s', 't']);
  expect(company.length - withSuspects.length).toBeGreaterThanOrEqual(8);
});

it('an idle worker takes the suspect that a busy one passes', async () => {
  await add('st', MINUTE);
  await expire(4);
  startWorker();
  await clock.advance(3_000);
  startWorker();
  await clock.advance(100);
  expect(company).toEqual(['s', 't']);
});

it('the next suspect starts as soon as a long one has ended', async () => {
  await add('st', 3_000);
  await expire(4);
  startWorker();
  await clock.advance(3_100);
  expect(company).toEqual(['s', 't']);
});

it('a group waits behind its suspects, while other jobs pass them', async () => {
  await queue.enqueue({ id: 's', payload: 10_000 });
  await queue.enqueueAll([...'tu'].map((id) => ({ id, payload: 100, group: 'g' })));
  await expire(4);
  await queue.admin.limit('groups', { concurrency: 1 });
  await queue.enqueueAll([...'abc'].map((id) => ({ id, payload: 20_000, group: 'g' })));
  startWorker();
  await clock.advance(3_000);
  await queue.enqueue({ id: 'x', payload: 100, group: 'other' });
  await clock.advance(1_000);
  await add('y');
  await clock.advance(60_000);
  expect(company).toEqual(['s', 'sx', 'sy', 't', 'u', 'a', 'b', 'c']);
});

it.each([2, 4])('groups keep their order after %i expired leases', async (times) => {
  await queue.admin.limit('groups', { concurrency: 1 });
  const idsOf = (group: string): string[] => [1, 2, 3].map((turn) => group + turn);
  for (const group of 'abc') {
    await queue.enqueueAll(idsOf(group).map((id) => ({ id, group, payload: 200 })));
  }
  await expire(times);
  startWorker();
  await clock.advance(3_000);
  for (const group of 'abc') {
    expect([...starts.keys()].filter((id) => id.startsWith(group))).toEqual(idsOf(group));
  }
});

it.each(['cancel', 'hold'] as const)(
  'a group goes on after %s() of its suspect',
  async (method) => {
    await add('s', MINUTE);
    await queue.enqueue({ id: 't', payload: 100, group: 'g' });
    await expire(4);
    await queue.enqueue({ id: 'a', payload: 100, group: 'g' });
    startWorker();
    await clock.advance(3_000);
    expect(company).toEqual(['s']);
    await queue.admin[method](['t']);
    await clock.advance(2 * MINUTE);
    expect(company).toEqual(['s', 'sa']);
  },
);

it('a parked suspect can be held, and lease() still reaches one', async () => {
  await add('stu', MINUTE);
  await expire(4);
  const worker = startWorker();
  await clock.advance(3_000);
  await queue.admin.hold(['t']);
  const stopped = worker.stop(MINUTE);
  await clock.advance(6_000);
  expect(await queue.lease({ max: 9, leaseMs: MINUTE })).toMatchObject([{ id: 'u' }]);
  startWorker();
  await clock.advance(55_000);
  await stopped;
  expect(company).toEqual(['s']);
});
