// Job queues and cluster coordination on a store that stays above its memory limit.

import { Redis } from 'ioredis';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { Cluster, lookAtCluster, wantState } from '../../../src/client/coordination/cluster.js';
import { Locks } from '../../../src/client/coordination/locks.js';
import { JobQueue, JobWorker, RedisJobStore } from '../../../src/client/jobs/jobs.js';
import { removeStore, startRedis, startStore } from '../../e2e/smtp/store.js';
import type { Daemon } from '../../harness/daemon.js';
import { HAS_REDIS } from '../../harness/redis-server.js';
import { eventually, until } from '../../harness/waiting.js';

let server: Daemon;
let redis: Redis;
let store: RedisJobStore;
let queue: JobQueue;

async function exhaustMemory(): Promise<void> {
  await redis.script('FLUSH');
  await redis.config('SET', 'maxmemory', '1');
  await expect(redis.set('other', '1')).rejects.toThrow('OOM');
}

for (const [name, start, isInstalled] of [
  ['Helios', startStore, true],
  ['redis-server', startRedis, HAS_REDIS],
] as const) {
  describe.skipIf(!isInstalled)(`${name} without free memory`, () => {
    beforeAll(async () => {
      server = await start();
      redis = new Redis(server.port, '127.0.0.1');
      store = new RedisJobStore(redis);
    });

    afterAll(async () => {
      redis.disconnect();
      await removeStore(server);
    });

    beforeEach(async () => {
      await redis.config('SET', 'maxmemory', '0');
      await redis.flushall();
      queue = new JobQueue(store, 'work', { backoffMs: 0 });
      return () => queue.close();
    });

    test('workers drain a queue, with retries, flows, results and events', async () => {
      const children = [{ payload: 1 }, { payload: 'x'.repeat(5_000) }];
      const id = await queue.enqueue({ payload: 0, children, keepResult: true });
      await queue.lease({ leaseMs: 1 });
      await exhaustMemory();
      const completed: string[] = [];
      queue.events.on('completed', (event) => completed.push(event.id));
      await queue.events.ready();
      const worker = new JobWorker(
        queue,
        async (job) => {
          if (job.tries === 0) throw new Error('first attempt');
          return [await queue.extend(job, 60_000), await queue.progress(job, 'half')];
        },
        { onError: () => {} },
      );
      expect(await queue.result(id)).toEqual([true, true]);
      await until(() => completed.length === 3);
      await eventually('the worker is listed', async () => {
        return (await redis.hlen('helios:jobs:{work}:workers')) === 1;
      });
      await worker.stop();
    });

    test('new work is refused, without disturbing a waiting worker', async () => {
      const id = await queue.enqueue({ payload: 'small', held: true });
      await exhaustMemory();
      const waiting = queue.lease({ waitMs: 60_000 });
      await eventually('the worker waits', async () => {
        return (await redis.info('clients')).includes('blocked_clients:1');
      });
      await expect(queue.enqueue({ payload: 'new' })).rejects.toThrow('OOM');
      await expect(queue.change(id, { payload: 'much larger' })).rejects.toThrow('OOM');
      const other = new JobQueue(store, 'work');
      await other.enqueue({ payload: 'follow-up' }, { evenIfFull: true });
      expect(await waiting).toMatchObject([{ payload: 'follow-up' }]);
      expect(await queue.admin.get(id)).toMatchObject({ place: 'held', payload: 'small' });
    });

    test('operators can pause, limit, hold, retry and delete', async () => {
      const id = await queue.enqueue({ payload: 1, delayMs: 3_600_000 });
      await exhaustMemory();
      const { admin } = queue;
      await admin.pause();
      await admin.limit('groups', { concurrency: 2 });
      await admin.resume();
      expect(await queue.change(id, { priority: 9 })).toBe(true);
      expect(await queue.change('missing', { priority: 9 })).toBe(false);
      expect(await admin.hurry([id])).toEqual([true]);
      expect(await admin.hold([id])).toEqual([true]);
      expect(await admin.release([id])).toEqual([true]);
      const [job] = await queue.lease();
      expect(await queue.nack(job!, { reason: 'no', dead: true })).toBe('dead');
      expect(await queue.ack(job!)).toBe(false);
      expect(await admin.retryDead()).toBe(1);
      expect(await queue.delete({ onlyEmpty: true })).toBe(false);
      expect(await redis.smembers('helios:jobs:queues')).toEqual(['work']);
      expect(await queue.delete()).toBe(true);
    });

    test('members join, lead, take locks and leave', async () => {
      await exhaustMemory();
      const member = new Cluster(store, 'one');
      await member.join();
      expect((await lookAtCluster(store, 'helios:')).leader).toMatchObject({ id: 'one' });
      await wantState(store, 'helios:', 'one', 'active');
      expect(await new Locks(store, 'helios:').acquire('report', 60_000)).not.toBeNull();
      await member.leave();
      expect((await lookAtCluster(store, 'helios:')).nodes).toEqual([]);
    });
  });
}
