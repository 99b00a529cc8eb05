// How a worker handles a stop, a lost lease and the time limit, on a clock that the test moves.

import { beforeEach, expect, test, vi } from 'vitest';
import {
  type Handler,
  JobQueue,
  JobWorker,
  type WorkerOptions,
} from '../../../../src/client/jobs/jobs.js';
import { pause } from '../../../../src/platform/time/deadline.js';
import { MemoryJobStore } from '../../../../src/testing/memory-store.js';
import { TestClock } from '../../../../src/testing/test-clock.js';

let clock: TestClock;
let store: MemoryJobStore;
let queue: JobQueue;
let errors: string[];
let signals: Map<string, AbortSignal>;

beforeEach(() => {
  clock = new TestClock(Date.UTC(2030, 0));
  store = new MemoryJobStore(clock);
  queue = new JobQueue(store, 'q', { backoffMs: 600_000 });
  errors = [];
  signals = new Map();
});

const hangs: Handler = () => new Promise(() => {});
const throwsOnAbort: Handler = (_, signal) =>
  new Promise((_resolve, reject) => signal.addEventListener('abort', () => reject(signal.reason)));
const returnsOnAbort: Handler = (_, signal) =>
  new Promise((resolve) => signal.addEventListener('abort', resolve));

/** Starts a worker on the jobs `a` and `b`. */
async function startWorker(
  handler: Handler,
  options: Partial<WorkerOptions> = {},
): Promise<JobWorker> {
  await queue.enqueueAll(['a', 'b'].map((id) => ({ id, payload: id })));
  const worker = new JobWorker(
    queue,
    (job, signal) => {
      signals.set(job.id, signal);
      return handler(job, signal);
    },
    {
      onError: (error, job) => errors.push(`${job?.id} ${(error as { code: string }).code}`),
      ...options,
    },
  );
  await clock.advance(1);
  return worker;
}

test('stop() releases a job whose handler ignores its signal, and ignores the late result', async () => {
  const worker = await startWorker(() => pause(clock, 60_000));
  await Promise.all([worker.stop(1_000), worker.stop(1_000), clock.advance(4_000)]);
  expect(await queue.admin.get('a')).toMatchObject({ place: 'ready', tries: 0 });
  const script = vi.spyOn(store, 'script');
  await clock.advance(120_000);
  expect(script).not.toHaveBeenCalled();
  expect(errors).toEqual([]);
});

test('with managesLeases, neither stop() nor a lost lease takes a job from its handler', async () => {
  const worker = await startWorker(hangs, { managesLeases: true, concurrency: 2 });
  await queue.admin.remove(['b']);
  await clock.advance(60_000);
  expect(signals.get('b')?.aborted).toBe(false);
  await Promise.all([worker.stop(0), clock.advance(60_000)]);
  expect(await queue.lease()).toEqual([]);
});

test.each([
  ['throws', throwsOnAbort],
  ['returns', returnsOnAbort],
  ['hangs', hangs],
])(
  'a lost lease aborts only its job and is reported once if the handler %s',
  async (_, handler) => {
    await startWorker(handler, { concurrency: 2 });
    await queue.admin.remove(['a']);
    await clock.advance(90_000);
    expect(signals.get('a')?.reason).toMatchObject({ code: 'E_JOB_LEASE' });
    expect(signals.get('b')?.aborted).toBe(false);
    expect(errors).toEqual(['a E_JOB_LEASE']);
  },
);

test.each<[string, Handler]>([
  ['rest parameters', (...args) => throwsOnAbort(...args)],
  ['a default value', (job, signal = new AbortController().signal) => throwsOnAbort(job, signal)],
  ['a bound function', throwsOnAbort.bind(null)],
])('the signal reaches a handler through %s', async (_, handler) => {
  await queue.enqueue({ payload: 1 });
  const worker = new JobWorker(queue, handler);
  await clock.advance(1);
  expect(worker.active).toBe(1);
  await Promise.all([worker.stop(0), clock.advance(5_000)]);
  expect(worker.active).toBe(0);
});

test('a lease that another worker has taken is reported when the handler returns', async () => {
  await startWorker(async (job) => {
    if (job.id !== 'a') return;
    await queue.extend(job, 1);
    await pause(clock, 10);
    await new JobQueue(store, 'q').lease({ max: 2 });
  });
  await clock.advance(100);
  expect(errors).toEqual(['a E_JOB_LEASE']);
});

test('a worker that cannot reach the store aborts its job once the lease has expired', async () => {
  await startWorker(throwsOnAbort);
  vi.spyOn(store, 'script').mockReturnValue(new Promise(() => {}));
  await clock.advance(29_000);
  expect(signals.get('a')?.aborted).toBe(false);
  await clock.advance(2_000);
  expect(errors.filter((error) => error !== 'a E_STORE_TIMEOUT')).toEqual(['a E_JOB_LEASE']);
});

test('reports no lost lease when the handler acks or nacks its own job', async () => {
  const handler: Handler = async ({ id, token }) => {
    await (id === 'a' ? queue.ack({ id, token }) : queue.nack({ id, token }, { reason: 'later' }));
    await pause(clock, 50_000);
  };
  await startWorker(handler, { concurrency: 2 });
  await clock.advance(60_000);
  expect([...signals.values()].map(({ aborted }) => aborted)).toEqual([false, false]);
  expect(errors).toEqual([]);
});

test.each([
  ['throws', throwsOnAbort],
  ['returns', returnsOnAbort],
  ['hangs', hangs],
])('the time limit fails an attempt and frees the worker if the handler %s', async (_, handler) => {
  await startWorker(
    (job, signal) => (job.id === 'a' ? handler(job, signal) : pause(clock, 4_000)),
    {
      timeLimitMs: 5_000,
    },
  );
  await clock.advance(60_000);
  expect(await queue.admin.get('a')).toMatchObject({ place: 'delayed', tries: 1 });
  expect(await queue.admin.get('b')).toBeNull();
  expect(signals.get('b')?.aborted).toBe(false);
  expect(errors).toEqual(['a E_JOB_TIMEOUT']);
});
