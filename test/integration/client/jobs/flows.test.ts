// Flows with real workers, and at their size limits.
// unit/client/jobs/random-flows.test.ts checks the transitions against a model.

import { Redis } from 'ioredis';
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import {
  JobQueue,
  JobWorker,
  type NewJob,
  RedisJobStore,
} from '../../../../src/client/jobs/jobs.js';
import { moveJobs } from '../../../../src/client/jobs/move.js';
import { eventually } from '../../../harness/waiting.js';
import { SERVERS, type TestServer } from './test-store.js';

const LINKS = 'helios:jobs:{q}:links';
const job = (id: string, ...children: NewJob[]): NewJob => ({ id, payload: id, children });
const many = (length: number, make: (n: number) => NewJob): NewJob[] =>
  Array.from({ length }, (_, n) => make(n));

describe.each(SERVERS)('flows on %s', (_, start) => {
  let server: TestServer;
  let queue: JobQueue;

  beforeAll(async () => {
    server = await start();
  });
  afterAll(() => server.close());
  beforeEach(async () => {
    await server.store.redis.flushall();
    queue = new JobQueue(server.store, 'q', { timeoutMs: 60_000 });
    return () => queue.close();
  });

  /** Completes all ready jobs with their ids as results, and returns the ids. */
  async function completeReady(by = queue): Promise<string[]> {
    const jobs = await by.lease({ max: 1_000 });
    await Promise.all(jobs.map((each) => by.ack(each, each.id)));
    return jobs.map(({ id }) => id);
  }

  it('purging dead children starts no parent', async () => {
    await queue.enqueueAll(many(300, (n) => job(`ship${n}`, job(`pay${n}`))));
    for (const each of await queue.lease({ max: 300 }))
      await queue.nack(each, { reason: 'declined', dead: true });
    await queue.admin.purge(['pay0']);
    expect((await queue.admin.get('ship0'))?.reason).toBe('child job pay0: it was deleted');
    expect(await queue.admin.runNow(['ship0'])).toEqual([false]);
    expect(await queue.admin.purgeDead()).toBe(599);
    expect(await completeReady()).toEqual([]);
  });

  it('a parent gets the result of a job that was already running', async () => {
    await queue.enqueue(job('child'));
    let runs = 0;
    const worker = new JobWorker(queue, async (running) => {
      if (running.id === 'parent') return queue.childResults(running);
      await queue.enqueue({ ...job('parent', job('child')), keepResult: true });
      return ++runs;
    });
    await eventually('the child has run', () => runs > 0);
    expect(await queue.result('parent')).toEqual([1]);
    await worker.stop();
  });

  it.each([
    ['the limit is', 'x'.repeat(300_000)],
    ['not JSON', () => {}],
  ])('an unstorable result kills only a parent that asks for it: %s', async (reason, result) => {
    const parents = ['asks', 'ignores'].map((id) => ({
      ...job(id, job('child')),
      keepResult: true,
    }));
    await queue.enqueueAll(parents);
    const handlers = {
      child: () => result,
      asks: queue.childResults.bind(queue),
      ignores: () => 'sent',
    };
    const worker = new JobWorker(queue, (running) => handlers[running.id as 'asks'](running), {
      onError() {},
    });
    expect(await queue.result('ignores')).toBe('sent');
    await expect(queue.result('asks')).rejects.toThrow(reason);
    expect(await queue.admin.get('asks')).toMatchObject({ place: 'dead', tries: 1 });
    await worker.stop();
  });

  it('purgeDead spares the children that can still run, unless it is told otherwise', async () => {
    for (const [options, left] of [
      [{}, ['healthy']],
      [{ withChildren: true }, []],
    ] as const) {
      await queue.enqueue(job('parent', job('broken'), job('healthy')));
      await queue.nack((await queue.lease())[0]!, { reason: 'declined', dead: true });
      expect(await queue.admin.purgeDead(options)).toBe(2);
      expect(await completeReady()).toEqual(left);
      expect(await server.store.redis.exists(LINKS)).toBe(0);
    }
  });

  it('a parent can be cancelled without its children', async () => {
    await queue.enqueue(job('parent', job('child', job('grandchild'))));
    expect(await queue.cancel('parent', { withChildren: false })).toBe(true);
    expect([await completeReady(), await completeReady()]).toEqual([['grandchild'], ['child']]);
    expect(await server.store.redis.exists(LINKS, 'helios:jobs:{q}:state')).toBe(0);
  });

  it('a child with a missing part kills its parent', async () => {
    await queue.enqueue(job('parent', { ...job('child'), parts: 1 }));
    expect((await queue.admin.get('parent'))?.place).toBe('dead');
  });

  it('children can be numbered after their parent', async () => {
    const children = many(3, (n) => ({ id: `order:${3 - n}`, payload: 'x'.repeat(2_000) }));
    await queue.enqueue(job('order', ...children));
    for (const { id } of children) await queue.ack((await queue.lease())[0]!, id);
    expect(await queue.childResults((await queue.lease())[0]!)).toEqual(
      children.map(({ id }) => id),
    );
  });

  it('an adopted job stays in its queue', async () => {
    await queue.enqueueAll([job('child'), job('parent', job('child'))]);
    expect(await moveJobs(queue, new JobQueue(server.store, 'other'), ['child'])).toEqual([false]);
  });

  it('repairing a queue starts no waiting parent', async () => {
    await queue.enqueue(job('parent', job('child')));
    await server.store.redis.set('helios:jobs:{q}:delayed', 'foreign');
    expect(await completeReady()).toEqual(['child']);
  });

  it('the largest flows are cancelled in several steps', async () => {
    const flows = many(4, (n) => job(`p${n}`, ...many(999, () => ({ payload: 0 }))));
    expect(await queue.admin.cancel(await queue.enqueueAll(flows))).toEqual([
      true,
      true,
      true,
      true,
    ]);
    expect(await server.store.redis.exists(LINKS, 'helios:jobs:{q}:state')).toBe(0);
  });

  it('a thousand parents can share a child, and further parents die', async () => {
    await queue.enqueueAll(many(1_100, () => ({ payload: 0, children: [job('shared')] })));
    expect(await completeReady()).toEqual(['shared']);
    expect(await queue.admin.stats()).toMatchObject({ ready: 1_026, dead: 74, held: 0 });
  });

  it("events and results arrive with ioredis's RESP3 reply mapping", async () => {
    const redis = new Redis(server.store.redis.options.port!, '127.0.0.1', {
      protocol: 3,
      replyMapping: 'resp3',
    });
    const mapped = new JobQueue(new RedisJobStore(redis), 'q');
    onTestFinished(() => {
      mapped.close();
      redis.disconnect();
    });
    const completed = new Promise((resolve) => mapped.events.once('completed', resolve));
    await mapped.events.ready();
    await mapped.enqueue(job('parent', job('child')));
    expect(await mapped.admin.stats()).toMatchObject({ ready: 1, held: 1 });
    await completeReady(mapped);
    expect(await completed).toMatchObject({ id: 'child', result: 'child' });
  });
});
