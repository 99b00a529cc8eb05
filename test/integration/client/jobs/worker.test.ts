// Workers and blocking leases, with the real clock. Workers poll every 5 s even without a
// notification, so these tests wait for less than that.

import { Redis } from 'ioredis';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import type { Job } from '../../../../src/client/jobs/job.js';
import { JobQueue } from '../../../../src/client/jobs/queue.js';
import { RedisJobStore } from '../../../../src/client/jobs/store.js';
import { JobWorker, LEFT } from '../../../../src/client/jobs/worker.js';
import { type Clock, systemClock } from '../../../../src/platform/time/clock.js';
import { pause } from '../../../../src/platform/time/deadline.js';
import { eventually } from '../../../harness/waiting.js';
import { SERVERS, type TestServer } from './test-store.js';

const WAIT = { waitMs: 4_000 };

describe.each(SERVERS)('workers on %s', (_, start) => {
  let server: TestServer;
  let queue: JobQueue;
  let other: JobQueue;

  beforeAll(async () => {
    server = await start();
    queue = new JobQueue(server.store, 'q');
    other = new JobQueue(server.store, 'q');
  });
  afterAll(async () => {
    queue.close();
    other.close();
    await server.close();
  });
  beforeEach(() => server.store.redis.flushall());

  const payloads = async (jobs: Promise<Job[]>): Promise<unknown[]> =>
    (await jobs).map((job) => job.payload);
  const waitForBlockedWorkers = (count: number): Promise<unknown> =>
    eventually('the workers are blocked', async () => {
      const clients = String(await server.store.redis.client('LIST'));
      return clients.split('cmd=bzpopmin').length > count;
    });

  it('keep a bounded stack trace for dead jobs only, apart from the reason', async () => {
    await queue.enqueue({ payload: 'x', attempts: 2 });
    const failure = {
      reason: 'no\thost',
      stack: `Error\r\n${'\tat send\n'.repeat(1000)}`,
      delayMs: 0,
    };
    const [first] = await queue.lease();
    await queue.nack(first!, failure);
    expect(await queue.admin.get(first!.id)).not.toHaveProperty('stack');
    await queue.nack((await queue.lease())[0]!, failure);
    const dead = await queue.admin.get(first!.id);
    expect(dead).toMatchObject({ place: 'dead', reason: 'no host', payload: 'x' });
    expect(dead!.stack).toBe(`Error\n${'    at send\n'.repeat(1000)}`.slice(0, 2000));
    await queue.admin.retryDead();
    expect(await queue.lease()).toMatchObject([{ reason: 'no host', payload: 'x' }]);
  });

  it('wake up for new, delayed, returned and released jobs', async () => {
    const first = queue.lease(WAIT);
    await waitForBlockedWorkers(1);
    await other.enqueue({ payload: 'new' });
    const [job] = await first;
    expect(job?.payload).toBe('new');
    const later = queue.lease(WAIT);
    await waitForBlockedWorkers(1);
    await other.enqueue({ payload: 'delayed', delayMs: 50 });
    expect(await payloads(later)).toEqual(['delayed']);
    const returned = queue.lease(WAIT);
    await other.nack(job!, { reason: '', delayMs: 20 });
    expect(await payloads(returned)).toEqual(['new']);
    await other.admin.limit('groups', { concurrency: 1 });
    for (const payload of [1, 2]) await other.enqueue({ payload, group: 'g' });
    const [held] = await other.lease({ max: 2 });
    const freed = queue.lease(WAIT);
    await waitForBlockedWorkers(1);
    await other.ack(held!);
    expect(await payloads(freed)).toEqual([2]);
  });

  it('lease a job from their own process as it is added, without waking other workers', async () => {
    const elsewhere = other.lease(WAIT);
    await waitForBlockedWorkers(1);
    const own = queue.lease(WAIT);
    await waitForBlockedWorkers(2);
    const steps: string[] = [];
    server.store.onStep = ({ name }) => steps.push(name);
    const id = await queue.enqueue({ payload: 'own' });
    expect(await own).toMatchObject([{ id, payload: 'own' }]);
    await queue.enqueue({ payload: 'next' });
    expect(await payloads(elsewhere)).toEqual(['next']);
    server.store.onStep = () => {};
    expect(steps).toEqual(['jobs_hand_over', 'jobs_enqueue', 'jobs_lease']);
  });

  it("are all woken, across processes, including for a dead worker's jobs", async () => {
    const leases = [queue, queue, other, other].map((each) =>
      each.lease({ ...WAIT, leaseMs: 60_000 }),
    );
    await waitForBlockedWorkers(2);
    await Promise.all([1, 2, 3].map((payload) => queue.enqueue({ payload })));
    const dying = new JobQueue(server.store, 'q');
    await dying.enqueue({ payload: 4 });
    const found = (await Promise.all(leases)).flat().map((job) => job.payload);
    expect(found.sort()).toEqual([1, 2, 3, 4]);
    await queue.enqueue({ payload: 'left' });
    await dying.lease({ leaseMs: 100 });
    expect(await payloads(queue.lease(WAIT))).toEqual(['left']);
  });

  it('stop waiting when cancelled', async () => {
    const stop = new AbortController();
    const leased = queue.lease({ ...WAIT, signal: stop.signal });
    await waitForBlockedWorkers(1);
    stop.abort();
    expect(await leased).toEqual([]);
    const last = new JobQueue(server.store, 'q');
    const closed = last.lease({ waitMs: 60_000 });
    last.close();
    expect(await closed).toEqual([]);
  });

  it('process jobs, record failures, and release unfinished jobs', async () => {
    const done: unknown[] = [];
    const errors: unknown[] = [];
    const worker = new JobWorker(
      queue,
      async ({ payload }, signal) => {
        if (payload === 'bad') throw new Error('cannot do this');
        if (payload === 'long') {
          await new Promise((_, reject) => {
            signal.addEventListener('abort', () => reject(new Error('stopped')));
          });
        }
        done.push(payload);
      },
      { concurrency: 5, leaseMs: 1_000, onError: (error) => errors.push(error) },
    );
    const jobs = [1, 2, 'bad', 3, 'long', 4];
    for (const payload of jobs) await other.enqueue({ payload, attempts: 1 });
    await eventually('the others are done', async () => {
      const { leased, totals } = await other.admin.stats();
      return leased === 1 && totals.dead === 1 && totals.acked === 4;
    });
    expect(done.sort()).toEqual([1, 2, 3, 4]);
    expect(await other.admin.list('dead')).toMatchObject([{ reason: 'cannot do this' }]);
    await worker.stop(0);
    expect(await other.lease()).toMatchObject([{ payload: 'long', tries: 0 }]);
    expect(errors.map(String)).toEqual(['Error: cannot do this']);
  });

  it('complete a job when its handler returns, unless it returns LEFT', async () => {
    const handler = ({ payload }: Job): unknown => {
      if (payload === 'thrown') throw new Error('at once');
      return payload === 'left' ? LEFT : payload;
    };
    const worker = new JobWorker(queue, handler, { concurrency: 5, onError: () => undefined });
    for (const payload of ['ended', 0, 'thrown', 'left']) {
      await other.enqueue({ payload, attempts: 1 });
    }
    await eventually('three have ended', async () => {
      const { leased, totals } = await other.admin.stats();
      return leased === 1 && totals.dead === 1 && totals.acked === 2;
    });
    await worker.stop(0);
  });

  it('keep their jobs while the clock of their machine jumps', async () => {
    let jump = 0;
    const clock: Clock = Object.create(systemClock, { now: { value: () => Date.now() + jump } });
    const own = new JobQueue(server.store, 'q', { clock });
    const runs: unknown[] = [];
    const handler = async ({ payload }: Job): Promise<void> => {
      runs.push(payload);
      for (const hours of [1, -1, 0]) {
        jump = hours * 3_600_000;
        await pause(systemClock, 250);
      }
    };
    const worker = new JobWorker(own, handler, { concurrency: 2, leaseMs: 300 });
    await own.enqueue({ payload: 'a' });
    await eventually('it runs', () => runs.length > 0);
    expect(await other.lease({ waitMs: 600 })).toEqual([]);
    await eventually('it is done', async () => (await other.admin.stats()).totals.acked === 1);
    expect(runs).toEqual(['a']);
    await worker.stop();
    own.close();
  });

  it('can run many jobs that listen for the abort signal', async () => {
    const warnings: Error[] = [];
    const warned = (warning: Error): void => void warnings.push(warning);
    process.on('warning', warned);
    const stopped = (_: Job, signal: AbortSignal): Promise<void> =>
      new Promise((resolve) => signal.addEventListener('abort', () => resolve()));
    const worker = new JobWorker(queue, stopped, { concurrency: 11 });
    for (let job = 0; job < 11; job++) await other.enqueue({ payload: job });
    await eventually('all run', () => worker.active === 11);
    await worker.stop(0);
    process.off('warning', warned);
    expect(warnings).toEqual([]);
  });
});

it('a queue times out while its store is unavailable', async () => {
  const redis = new Redis(1, '127.0.0.1', { retryStrategy: () => 60_000 });
  redis.on('error', () => undefined);
  const queue = new JobQueue(new RedisJobStore(redis), 'q', { timeoutMs: 100 });
  await expect(queue.enqueue({ payload: 1 })).rejects.toThrow(
    'no answer from the store within 100',
  );
  await expect(queue.lease()).rejects.toThrow('no answer from the store within 100 ms');
  await expect(queue.admin.stats()).rejects.toThrow('no answer from the store within 100 ms');
  const patient = new JobQueue(new RedisJobStore(redis), 'q', { timeoutMs: 3_600_000 });
  const leaving = new AbortController();
  const adding = [
    patient.enqueue({ payload: 1 }, { signal: leaving.signal }),
    patient.enqueueAll([{ payload: 1 }], { signal: leaving.signal }),
  ];
  leaving.abort(new Error('enough'));
  for (const each of adding) await expect(each).rejects.toThrow('enough');
  await expect(patient.enqueue({ payload: 1 }, { signal: leaving.signal })).rejects.toThrow(
    'enough',
  );
  redis.disconnect();
});

it('the default retry delays add up to more than an hour', async () => {
  const server = await SERVERS[0]![1]();
  let now = 1_700_000_000_000;
  await server.store.setTime(now);
  const queue = new JobQueue(server.store, 'q', { random: () => 0.5 });
  await queue.enqueue({ payload: 1 });
  for (let tries = 0; now < 1_700_003_600_000; tries += 1) {
    const [job] = await queue.lease();
    expect(job?.tries).toBe(tries);
    expect(await queue.nack(job!, { reason: 'the network is away' })).toBe('retry');
    const [delayed] = await queue.admin.list('delayed');
    now = delayed!.at!;
    await server.store.setTime(now);
  }
  queue.close();
  await server.close();
});
