// Job results, progress, events and flows.

import { afterAll, beforeAll, beforeEach, describe, expect, expectTypeOf, it } from 'vitest';
import type { JobEvent } from '../../../../src/client/jobs/events.js';
import type { Job, NewJob } from '../../../../src/client/jobs/job.js';
import { JobQueue } from '../../../../src/client/jobs/queue.js';
import type { JobInfo } from '../../../../src/client/jobs/queue-view.js';
import { type Handler, JobWorker } from '../../../../src/client/jobs/worker.js';
import { TestClock } from '../../../../src/testing/exports.js';
import { eventually } from '../../../harness/waiting.js';
import { SERVERS, type TestServer } from './test-store.js';

interface Sum {
  readonly numbers: readonly number[];
}

describe.each(SERVERS)('job results on %s', (_, start) => {
  let server: TestServer;
  let queue: JobQueue<Sum, number>;
  let other: JobQueue<Sum, number>;

  beforeAll(async () => {
    server = await start();
  });
  afterAll(() => server.close());
  beforeEach(async () => {
    await server.store.redis.flushall();
    queue = new JobQueue(server.store, 'q');
    other = new JobQueue(server.store, 'q');
    return () => {
      queue.close();
      other.close();
    };
  });

  it('payloads and results are typed', () => {
    expectTypeOf(queue.result).returns.resolves.toEqualTypeOf<number>();
    expectTypeOf(queue.lease).returns.resolves.toEqualTypeOf<Job<Sum>[]>();
    expectTypeOf(queue.admin.get).returns.resolves.toEqualTypeOf<JobInfo<Sum> | null>();
    expectTypeOf(queue.enqueue).parameter(0).toEqualTypeOf<NewJob<Sum>>();
    expectTypeOf(queue).toExtend<JobQueue>();
    expectTypeOf<JobQueue>().toExtend<JobQueue<unknown, unknown>>();
    expectTypeOf<(job: Job<Sum>) => string>().not.toExtend<Handler<Sum, number>>();
    expectTypeOf<(job: Job) => Promise<void>>().toExtend<Handler>();
  });

  const leaseNext = async (): Promise<Job<Sum>> => (await other.lease({ waitMs: 4_000 }))[0]!;
  const errorCodeOf = (wait: Promise<unknown>): Promise<unknown> =>
    wait.then(
      () => 'none',
      (error: Error & { code?: unknown }) =>
        error.name === 'AbortError' ? error.name : error.code,
    );
  const leftoverKeys = async (): Promise<string[]> => {
    const permanentKeys = /:(?:seq|counts|settings|wake|events|step:.*|queues|workers)$/;
    const keys = await server.store.redis.keys('helios:jobs:*');
    return keys.filter((key) => !permanentKeys.test(key));
  };

  it("callers get the handler's result, whether they wait before or after completion", async () => {
    const worker = new JobWorker(other, ({ payload }) => {
      if (payload.numbers.length === 0) throw new Error('nothing to add');
      return payload.numbers.reduce((sum, each) => sum + each);
    });
    const id = await queue.enqueue({ payload: { numbers: [1, 2] }, keepResult: true });
    expect(await queue.result(id)).toBe(3);
    expect(await other.result(id)).toBe(3);
    const bad = await queue.enqueue({ payload: { numbers: [] }, keepResult: true, attempts: 1 });
    await expect(queue.result(bad)).rejects.toThrow(`job ${bad}: nothing to add`);
    await expect(other.result(bad)).rejects.toMatchObject({ code: 'E_JOB_DEAD' });
    await worker.stop();
  });

  it('a wait that ends before its first read still finds a finished job', async () => {
    const id = await queue.enqueue({ payload: { numbers: [1] }, keepResult: true });
    await other.ack(await leaseNext(), 1);
    const clock = new TestClock();
    const hasty = new JobQueue(server.store, 'q', { clock });
    const [result] = await Promise.all([hasty.result(id, { waitMs: 1 }), clock.advance(1)]);
    hasty.close();
    expect(result).toBe(1);
  });

  it('callers are notified of progress, timeout, deletion and an unretained result', async () => {
    const payload = { numbers: [1] };
    const id = await queue.enqueue({ payload, keepResult: true });
    const job = await leaseNext();
    expect(await other.progress(job, 0.5)).toBe(true);
    const progressReports: unknown[] = [];
    const stop = new AbortController();
    const waits = [
      queue.result(id, { onProgress: (each) => progressReports.push(each) }),
      queue.result(id, { signal: stop.signal }),
      queue.result(id, { waitMs: 20 }),
    ].map(errorCodeOf);
    expect(await waits[2]).toBe('E_JOB_LATE');
    stop.abort();
    expect(await waits[1]).toBe('AbortError');
    await eventually('the first progress report arrives', () => progressReports.length === 1);
    expect(await other.progress(job, { done: 1 })).toBe(true);
    await other.admin.remove([id]);
    expect(await waits[0]).toBe('E_JOB_GONE');
    expect(progressReports).toEqual([0.5, { done: 1 }]);
    expect(await other.progress(job, 1)).toBe(false);
    const plain = await queue.enqueue({ payload });
    expect(await errorCodeOf(queue.result(plain))).toBe('E_JOB_GONE');
    await other.ack(await leaseNext(), 1);
    expect(await errorCodeOf(queue.result('nobody'))).toBe('E_JOB_GONE');
    expect(await leftoverKeys()).toEqual([]);
  });

  it('callers get large results, and an error for a result that is not JSON', async () => {
    const texts = new JobQueue<string, unknown>(server.store, 'q');
    const results: Readonly<Record<string, unknown>> = {
      large: 'x'.repeat(100_000),
      huge: 'x'.repeat(300_000),
      odd: 1n,
      none: undefined,
    };
    const worker = new JobWorker(texts, ({ payload }) => results[payload]);
    const ids = await texts.enqueueAll(
      Object.keys(results).map((payload) => ({ payload, keepResult: true })),
    );
    const waits = await Promise.allSettled(ids.map((id) => texts.result(id)));
    expect(
      waits.map((each) => (each.status === 'rejected' ? String(each.reason) : each.value)),
    ).toEqual([
      results.large,
      expect.stringContaining('its result has 300002 bytes; the limit is 262144'),
      expect.stringContaining('its result is not JSON'),
      undefined,
    ]);
    await worker.stop();
    texts.close();
  });

  it('listeners get events by name, and readers get all events in order', async () => {
    const stop = new AbortController();
    const all: JobEvent<number>[] = [];
    const events = queue.events.read({ signal: stop.signal });
    const named = new Promise<number | undefined>((resolve) => {
      queue.events.once('completed', ({ result }) => resolve(result));
    });
    await queue.events.ready();
    const payload = { numbers: [1] };
    await queue.enqueue({ id: 'a', payload, keepResult: true });
    const first = await leaseNext();
    await other.progress(first, 1);
    await other.nack(first, { reason: 'not now', delayMs: 0 });
    await other.ack(await leaseNext(), 7);
    await queue.enqueue({ id: 'b', payload, attempts: 1 });
    await other.nack(await leaseNext(), { reason: 'never' });
    await queue.admin.remove(['b']);
    for await (const event of events) {
      if (all.push(event) === 9) break;
    }
    expect(all.map(({ at, ...event }) => event)).toEqual([
      { event: 'added', id: 'a' },
      { event: 'started', id: 'a' },
      { event: 'progressed', id: 'a', progress: 1 },
      { event: 'failed', id: 'a', reason: 'not now' },
      { event: 'started', id: 'a' },
      { event: 'completed', id: 'a', result: 7 },
      { event: 'added', id: 'b' },
      { event: 'started', id: 'b' },
      { event: 'died', id: 'b', reason: 'never' },
    ]);
    expect(await named).toBe(7);
    expect(queue.events.listenerCount('completed')).toBe(0);
  });

  describe('parent jobs', () => {
    const payload = { numbers: [] };
    const children = ['a', 'b'].map((id) => ({ id, payload, attempts: 1 }));
    const jobStates = async (): Promise<string> => {
      const jobs = await Promise.all(['parent', 'a', 'b'].map((id) => queue.admin.get(id)));
      return jobs.map((job) => job?.place ?? 'gone').join(' ');
    };
    const finish = async (result: number): Promise<string> => {
      const job = await leaseNext();
      await other.ack(job, result);
      return job.id;
    };

    it('start when their children complete, and get the results', async () => {
      const deep = { id: 'c', payload, children, keepResult: true };
      await queue.enqueue({ id: 'parent', payload, children: [deep] });
      expect(await jobStates()).toBe('held ready ready');
      expect(await queue.admin.release(['parent', 'c'])).toEqual([false, false]);
      expect([await finish(1), await finish(2)]).toEqual(['a', 'b']);
      const job = await leaseNext();
      expect([job.id, await other.childResults(job)]).toEqual(['c', [1, 2]]);
      await other.ack(job, 3);
      expect(await queue.result('c')).toBe(3);
      const last = await leaseNext();
      expect([last.id, await other.childResults(last)]).toEqual(['parent', [3]]);
      await other.ack(last);
      expect(await leftoverKeys()).toEqual(['helios:jobs:{q}:result:c']);
    });

    it('fail with the first dead child, and resume if it later completes', async () => {
      await queue.enqueue({ id: 'parent', payload, children, keepResult: true });
      const result = queue.result('parent').catch((error: Error) => error.message);
      await other.nack(await leaseNext(), { reason: 'no' });
      expect(await result).toBe('job parent: job a has died, which it waits for');
      expect(await jobStates()).toBe('dead dead ready');
      expect(await queue.admin.retryDead()).toBe(2);
      expect(await jobStates()).toBe('held ready ready');
      expect([await finish(1), await finish(2)].sort()).toEqual(['a', 'b']);
      expect((await leaseNext()).id).toBe('parent');
    });

    it('can be allowed to start despite a dead or deleted child', async () => {
      await queue.enqueue({ id: 'parent', payload, children, evenIfChildrenDie: true });
      await other.nack(await leaseNext(), { reason: 'no' });
      await queue.cancel('b');
      const job = await leaseNext();
      expect([job.id, await other.childResults(job)]).toEqual(['parent', [undefined, undefined]]);
      await other.ack(job);
      // The job no longer has a parent.
      expect(await queue.admin.retryDead()).toBe(1);
      expect(await finish(1)).toBe('a');
      expect(await leftoverKeys()).toEqual([]);
    });

    it('are added idempotently', async () => {
      const flow = { id: 'parent', payload, children };
      await queue.enqueue(flow);
      await finish(1);
      await queue.enqueue(flow);
      expect(await jobStates()).toBe('held gone ready');
      await expect(queue.enqueue({ ...flow, delayMs: 5 })).rejects.toThrow('delayMs must be 0');
      const many = Array.from({ length: 1_000 }, () => ({ payload }));
      await expect(queue.enqueue({ payload, children: many })).rejects.toThrow('limit is 1000');
    });
  });

  it('only waiting jobs can be updated or cancelled', async () => {
    const payload = { numbers: [1] };
    const ids = ['a', 'b', 'c', 'd'];
    expect(await queue.enqueueAll(ids.map((id) => ({ id, payload, headers: { id } })))).toEqual(
      ids,
    );
    const large = { numbers: Array.from({ length: 2_000 }, () => 7) };
    expect(await queue.change('b', { payload: large, priority: 9, group: 'g' })).toBe(true);
    expect(await queue.change('a', { delayMs: 60_000 })).toBe(true);
    expect(await queue.cancel('c')).toBe(true);
    const job = await leaseNext();
    expect(job).toMatchObject({ id: 'b', payload: large, headers: { id: 'b' }, group: 'g' });
    expect(await queue.change('b', { priority: 1 })).toBe(false);
    expect(await queue.cancel('b')).toBe(false);
    await other.nack(job, { reason: '', delayMs: 60_000 });
    expect(await queue.change('b', { payload, delayMs: 0, attempts: 7 })).toBe(true);
    expect(await queue.change('c', { priority: 1 })).toBe(false);
    expect(
      (await Promise.all([leaseNext(), leaseNext()])).map(
        ({ id, attempts }) => `${id} ${attempts}`,
      ),
    ).toEqual(['b 7', 'd 20']);
    expect((await queue.admin.list('delayed')).map(({ id }) => id)).toEqual(['a']);
  });

  it('a batch is added atomically, even if it exceeds the whole limit', async () => {
    await queue.admin.limit('enqueue', { rate: { capacity: 2, perSecond: 0.01 } });
    const three = [1, 2, 3].map((number) => ({ payload: { numbers: [number] } }));
    expect(await queue.enqueueAll(three)).toHaveLength(3);
    await expect(queue.enqueueAll(three)).rejects.toThrow('has reached its rate');
    expect(await queue.admin.stats()).toMatchObject({ ready: 3, refused: 3 });
    expect(await queue.enqueueAll([])).toEqual([]);
  });
});
