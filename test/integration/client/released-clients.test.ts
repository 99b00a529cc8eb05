// The libraries of the previous release share locks, leadership and queues with these.

import { createRequire } from 'node:module';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import * as coordination from '../../../src/client/coordination/exports.js';
import * as jobs from '../../../src/client/jobs/jobs.js';
import {
  hasRelease,
  jobsLibraryOf,
  PREVIOUS_RELEASE,
  releaseDirectory,
} from '../../harness/releases.js';
import { eventually } from '../../harness/waiting.js';
import { SERVERS, type TestServer } from './jobs/test-store.js';

const START = 1_700_000_000_000;

describe.each(SERVERS)('on %s', (_, start) => {
  let server: TestServer;

  beforeAll(async () => {
    server = await start();
  });
  afterAll(() => server.close());
  beforeEach(async () => {
    await server.store.redis.flushall();
    await server.store.setTime(START);
  });

  describe.skipIf(!hasRelease(PREVIOUS_RELEASE))(`beside ${PREVIOUS_RELEASE}`, () => {
    async function members(): Promise<[coordination.Cluster, coordination.Cluster]> {
      const require = createRequire(join(releaseDirectory(PREVIOUS_RELEASE), 'package.json'));
      const released: typeof coordination = await import(require.resolve('helios-atlas/cluster'));
      return [
        new coordination.Cluster(server.store, 'new'),
        new released.Cluster(server.store, 'old'),
      ];
    }

    it('a lock has one holder at a time, and rising tokens', async () => {
      const tokens: number[] = [];
      let holders = 0;
      const use = async (lock: coordination.Lock): Promise<void> => {
        expect(++holders).toBe(1);
        tokens.push(lock.token);
        expect(await lock.extend(60_000)).toBe(true);
        holders -= 1;
      };
      const contenders = [...(await members()), ...(await members())];
      await Promise.all(
        contenders.map(async ({ locks }) => {
          for (let turn = 0; turn < 4; turn += 1) await locks.hold('x', use);
        }),
      );
      expect(new Set(tokens).size).toBe(16);
      expect(tokens).toEqual(tokens.toSorted((a, b) => a - b));
    });

    it('waiters of both versions are served in order', async () => {
      const [current, released] = await members();
      const lock = await current.locks.acquire('x', 60_000);
      const [key] = await server.store.redis.keys('*:lock:x');
      const order: number[] = [];
      const all: Promise<unknown>[] = [];
      for (const [at, { locks }] of [current, released, current, current, released].entries()) {
        all.push(locks.hold('x', () => order.push(at)));
        await eventually(
          'it waits',
          async () => (await server.store.redis.zcard(`${key}:~waiters`)) > at,
        );
      }
      await lock!.release();
      await Promise.all(all);
      expect(order).toEqual([0, 1, 2, 3, 4]);
    });

    it('workers of both versions finish the jobs whose leases kept expiring', async () => {
      const released: typeof jobs = await import(jobsLibraryOf(releaseDirectory(PREVIOUS_RELEASE)));
      const queue = new jobs.JobQueue<number>(server.store, 'q');
      const old = new released.JobQueue<number>(server.store, 'q');
      await old.enqueueAll(
        ['', '', 'g', 'g', 'h'].map((group, payload) => ({ group, payload, attempts: 6 })),
      );
      let now = START;
      for (const each of [queue, queue, old, old]) {
        expect(await each.lease({ max: 9 })).toHaveLength(5);
        now += 120_000;
        await server.store.setTime(now);
      }
      const done: number[] = [];
      const run = ({ payload }: jobs.Job<number>): number => done.push(payload);
      const options = { concurrency: 5, leaseMs: 3_600_000 };
      const workers = [
        new jobs.JobWorker(queue, run, options),
        new released.JobWorker(old, run, options),
      ];
      await eventually('all jobs have run', async () => {
        now += 1_000;
        await server.store.setTime(now);
        await server.store.redis.zadd('helios:jobs:{q}:wake', 0, 1);
        return done.length >= 5;
      });
      await Promise.all(workers.map((worker) => worker.stop()));
      for (const each of [queue, old]) each.close();
      expect(done.toSorted()).toEqual([0, 1, 2, 3, 4]);
    });

    it('leadership passes in both directions', async () => {
      const [current, released] = await members();
      onTestFinished(async () => void (await Promise.all([current.leave(), released.leave()])));
      await current.join();
      await released.join();
      await current.announce('draining');
      await released.announce('active');
      await current.announce('active');
      expect([current.term, released.term]).toEqual([null, 2]);
      await released.leave();
      await current.announce('active');
      expect(current.term).toBe(3);
    });

    it('a released worker runs the jobs that would run alone', async () => {
      const released: typeof jobs = await import(jobsLibraryOf(releaseDirectory(PREVIOUS_RELEASE)));
      const queue = new jobs.JobQueue(server.store, 'q');
      await queue.enqueueAll([1, 2].map((payload) => ({ payload, attempts: 3 })));
      let leased: jobs.Job[] = [];
      for (let round = 1; round <= 3; round += 1) {
        await server.store.setTime(START + round * 120_000);
        leased = await queue.lease({ max: 2 });
      }
      for (const job of leased) await queue.release(job);
      const tries: number[] = [];
      const old = new released.JobQueue(server.store, 'q');
      const worker = new released.JobWorker(old, (job) => tries.push(job.tries));
      await eventually('both jobs have run', () => tries.length === 2);
      await worker.stop();
      old.close();
      expect(tries).toEqual([2, 2]);
    });
  });
});
