// enqueueAll() reports exactly which jobs it has added when it needs several batches.

import { beforeEach, expect, it } from 'vitest';
import {
  EnqueueLimitedError,
  JobQueue,
  PartialEnqueueError,
} from '../../../../src/client/jobs/jobs.js';
import { MemoryJobStore, TestClock } from '../../../../src/testing/exports.js';

const JOBS = Array.from({ length: 2100 }, (_, payload) => ({ payload }));
let queue: JobQueue;

beforeEach(() => {
  queue = new JobQueue(new MemoryJobStore(new TestClock()), 'q');
  return () => queue.close();
});

async function readyJobs(): Promise<number> {
  return (await queue.admin.stats()).ready;
}

it('lists the added jobs if a later batch is refused, so that the rest can follow', async () => {
  await queue.admin.limit('enqueue', { rate: { capacity: 1500, perSecond: 1 } });
  const error: PartialEnqueueError = await queue.enqueueAll(JOBS).catch((reason) => reason);
  expect(error).toBeInstanceOf(PartialEnqueueError);
  expect(error.cause).toBeInstanceOf(EnqueueLimitedError);
  const added = error.outcomes.filter(({ state }) => state === 'added').map(({ id }) => id);
  expect(await queue.admin.ids('ready', { limit: 1000 })).toEqual(added);
  expect(await readyJobs()).toBe(added.length);
  await queue.admin.limit('enqueue', null);
  const rest = error.outcomes.flatMap(({ id, state }, at) =>
    state === 'not-added' ? [{ ...JOBS[at]!, id }] : [],
  );
  expect(await queue.enqueueAll(rest)).toEqual(rest.map(({ id }) => id));
  expect(await readyJobs()).toBe(JOBS.length);
});

it('calls a batch unknown if the caller stops waiting for its reply', async () => {
  const controller = new AbortController();
  let batches = 0;
  controller.signal.throwIfAborted = () => {
    if (++batches === 2) queueMicrotask(() => controller.abort());
  };
  const adding = queue.enqueueAll(JOBS, { signal: controller.signal });
  const { outcomes }: PartialEnqueueError = await adding.catch((reason) => reason);
  const states = [999, 1000, 1999, 2000].map((at) => outcomes[at]!.state);
  expect(states).toEqual(['added', 'unknown', 'unknown', 'not-added']);
});

it('throws the plain error if the first batch is refused', async () => {
  await queue.admin.limit('enqueue', { rate: { capacity: 1, perSecond: 1 } });
  await queue.enqueue({ payload: 0 });
  await expect(queue.enqueueAll(JOBS)).rejects.toBeInstanceOf(EnqueueLimitedError);
  expect(await readyJobs()).toBe(1);
});

it('adds nothing if the last job is invalid', async () => {
  const adding = queue.enqueueAll([...JOBS, { payload: 0, priority: 12 }]);
  await expect(adding).rejects.toMatchObject({ code: 'E_JOB' });
  expect(await readyJobs()).toBe(0);
});
