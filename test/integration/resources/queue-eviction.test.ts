// A job queue shares its store with a cache. Eviction takes the cache and leaves the queue alone.

import { Redis } from 'ioredis';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import * as jobs from '../../../src/client/jobs/jobs.js';
import { Cluster } from '../../harness/cluster.js';
import { ask } from '../../harness/resp-client.js';
import { eventually } from '../../harness/waiting.js';
import { at } from '../cli/run-cli.js';
import { replyOrError } from '../cluster/load.js';

const PAYLOAD = 'x'.repeat(50_000);
const OPTIONS = { prefix: 'shop-' };

let cluster: Cluster;

beforeAll(async () => {
  cluster = await Cluster.start(3, ['-maxmemory=1mb']);
  await cluster.ready();
});
afterAll(() => cluster.stop());

function connect(port: number): Redis {
  const redis = new Redis(port, '127.0.0.1');
  onTestFinished(() => redis.disconnect());
  return redis;
}

async function emptyStoreWith(policy: string): Promise<Redis> {
  const clients = cluster.ports.map(connect);
  for (const client of clients) await client.config('SET', 'maxmemory-policy', policy);
  await clients[0]!.flushall();
  return clients[0]!;
}

function queueOn(redis: Redis, { JobQueue, RedisJobStore } = jobs): jobs.JobQueue {
  return new JobQueue(new RedisJobStore(redis), 'invoices', OPTIONS);
}

/** Writes three times the memory limit, into the slot of the queue. */
async function fillCache(redis: Redis): Promise<void> {
  for (let i = 0; i < 60; i++) await redis.set(`cache:{invoices}:${i}`, PAYLOAD, 'EX', 1e6);
  await eventually('keys are evicted', async () => (await redis.keys('cache:*')).length < 21);
}

async function drain(queue: jobs.JobQueue): Promise<number> {
  const leased = await queue.lease({ max: 1_000 });
  await Promise.all(leased.map((job) => queue.ack(job)));
  return leased.filter(({ payload }) => payload === PAYLOAD).length;
}

test.each(['allkeys-lru', 'allkeys-random', 'volatile-ttl'])(
  '%s evicts the cache, and refuses writes when only the queue is left',
  async (policy) => {
    const redis = await emptyStoreWith(policy);
    const queue = queueOn(redis);
    const first = { payload: PAYLOAD, idempotencyKey: 'first' };
    const id = await queue.enqueue(first);
    await fillCache(redis);
    let added = 1;
    while (!(await replyOrError(queue.enqueue({ payload: PAYLOAD }))).startsWith('OOM')) {
      expect(++added).toBeLessThan(100);
    }
    expect(await redis.keys('cache:*')).toEqual([]);
    await expect(redis.set('cache:late', '1')).rejects.toThrow('OOM');
    await eventually('the members have equal digests', async () => {
      const digests = await Promise.all(cluster.ports.map((port) => ask(port, 'DEBUG DIGEST')));
      return /^[0-9a-f]{40}$/.test([...new Set(digests)].join());
    });
    expect(await redis.smembers('shop-queues')).toEqual(['invoices']);
    expect(await drain(queue)).toBe(added);
    expect(await eventually('there is room', () => queue.enqueue(first))).toBe(id);
  },
);

test('a queue is not evicted after its slot has migrated', async () => {
  const redis = await emptyStoreWith('allkeys-random');
  await queueOn(redis).enqueue({ payload: PAYLOAD });
  const target = await Cluster.start(1, ['-maxmemory=1mb', '-maxmemory-policy=allkeys-random']);
  onTestFinished(() => target.stop());
  const source = cluster.daemons[0]!;
  expect(await at(source, 'shards', 'add', `127.0.0.1:${target.ports[0]}`)).toMatchObject({
    code: 0,
  });
  expect(await at(source, 'shards', 'rebalance')).toMatchObject({ code: 0 });
  const moved = connect(target.ports[0]!);
  await fillCache(moved);
  expect(await drain(queueOn(moved))).toBe(1);
});
