// One store holds a cache, BullMQ's jobs, Helios's jobs, locks and a lockout, as the manual sets it
// up. Only cache entries are ever lost.

import { Queue, Worker } from 'bullmq';
import { Redis } from 'ioredis';
import { expect, onTestFinished, test } from 'vitest';
import { connectStore } from '../../../src/client/connection/connect-store.js';
import { Locks } from '../../../src/client/coordination/locks.js';
import { JobQueue, RedisJobStore } from '../../../src/client/jobs/jobs.js';
import { RateLimiter } from '../../../src/client/limits/rate-limiter.js';
import { Cluster } from '../../harness/cluster.js';
import { HAS_REDIS, RedisServer } from '../../harness/redis-server.js';
import { ask } from '../../harness/resp-client.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';
import { at } from '../cli/run-cli.js';

const MAXMEMORY = 2 * 2 ** 20;
const ENTRY = 'x'.repeat(10_000);
const JOBS = 100;
const HOUR_MS = 3_600_000;

function connect(port: number): Redis {
  const redis = new Redis(port, '127.0.0.1');
  onTestFinished(() => redis.disconnect());
  return redis;
}

async function startCluster(size: number, ...flags: string[]): Promise<Cluster> {
  const cluster = await Cluster.start(size, ['-maxmemory-policy=allkeys-lru', ...flags]);
  onTestFinished(() => cluster.stop());
  await cluster.ready();
  return cluster;
}

async function writeCache(redis: Redis, round: string, bytes: number): Promise<void> {
  for (let n = 0; n * ENTRY.length < bytes; n += 10) {
    const keys = Array.from({ length: 10 }, (_, i) => `cache:${round}:${n + i}`);
    await Promise.all(keys.map((key) => redis.set(key, ENTRY)));
  }
}

test('a cache that writes ten times maxmemory evicts nothing else, through a failover', async () => {
  const cluster = await startCluster(3, `-maxmemory=${MAXMEMORY}`, '-cache-prefixes=cache:');
  const leader = await cluster.leader();
  const { port } = cluster.daemons.find((daemon) => daemon !== leader)!;
  const redis = connect(port);
  const store = new RedisJobStore(redis);
  const connection = { host: '127.0.0.1', port };
  const bull = new Queue('mail', { connection });
  onTestFinished(() => bull.close());
  const numbers = Array.from({ length: JOBS }, (_, n) => n);
  await bull.addBulk(numbers.map((n) => ({ name: 'send', data: n })));
  const queue = new JobQueue(store, 'invoices', { prefix: 'shop:' });
  await queue.enqueueAll(numbers.map((payload) => ({ payload })));
  const locks = new Locks(store, 'shop:');
  expect(await locks.acquire('report', HOUR_MS)).not.toBeNull();
  await redis.set('lock:own', 'mine', 'PX', HOUR_MS, 'NX');
  const limit = { max: 1, perMs: HOUR_MS, lockoutMs: HOUR_MS, prefix: 'shop:', timeoutMs: 30_000 };
  const logins = new RateLimiter(store, 'logins', limit);
  await logins.take('ann');
  expect((await logins.take('ann')).allowed).toBe(false);
  const others = async (): Promise<string[]> =>
    (await redis.keys('*')).filter((key) => !key.startsWith('cache:')).sort();
  const before = await others();

  await writeCache(redis, 'before', 5 * MAXMEMORY);
  await leader.kill();
  await eventually('a new leader accepts writes', () => redis.set('cache:probe', '1'));
  await writeCache(redis, 'after', 5 * MAXMEMORY);

  expect(await others()).toEqual(before);
  expect((await redis.keys('cache:*')).length).toBeLessThan((2 * MAXMEMORY) / ENTRY.length);
  expect(await locks.acquire('report', HOUR_MS)).toBeNull();
  const fresh = new RateLimiter(new RedisJobStore(connect(port)), 'logins', limit);
  expect((await fresh.take('ann')).allowed).toBe(false);
  expect(await queue.lease({ max: 1_000 })).toHaveLength(JOBS);
  const done = new Set<number>();
  const worker = new Worker('mail', async ({ data }) => done.add(data).size, { connection });
  onTestFinished(() => worker.close(true));
  await eventually('BullMQ has run every job', () => done.size === JOBS);
});

test('without cache prefixes, a flood of limits is evicted after the cache, and leaves room for a queue', async () => {
  const { ports } = await startCluster(1, '-maxmemory=1mb');
  const redis = connect(ports[0]!);
  const store = new RedisJobStore(redis);
  const limiter = new RateLimiter(store, 'api', { max: 5, perMs: HOUR_MS, prefix: 'shop:' });
  await limiter.take('first');
  await eventually('the counters are declared', async () =>
    (await ask(ports[0]!, 'KEYRULES LIST')).includes('"shop:limits:{"'),
  );
  await writeCache(redis, 'a', 100_000);
  for (let n = 0; n < 10_000; n += 100) {
    await Promise.all(Array.from({ length: 100 }, (_, i) => limiter.take(`client-${n + i}`)));
  }
  expect(await redis.keys('cache:*')).toEqual([]);
  const queue = new JobQueue(store, 'invoices');
  for (let n = 0; n < 10; n++) await queue.enqueue({ payload: ENTRY });
  expect(await queue.lease({ max: 100 })).toHaveLength(10);
});

test('with cache prefixes, a lockout holds during a backlog and after it', async () => {
  const { ports } = await startCluster(1, '-maxmemory=1mb', '-cache-prefixes=cache:');
  const redis = connect(ports[0]!);
  const limit = { max: 1, perMs: HOUR_MS, lockoutMs: HOUR_MS, timeoutMs: 30_000 };
  const isAllowed = async (): Promise<boolean> => {
    const logins = new RateLimiter(new RedisJobStore(connect(ports[0]!)), 'logins', limit);
    return (await logins.take('ann')).allowed;
  };
  expect([await isAllowed(), await isAllowed()]).toEqual([true, false]);
  const fill = async (): Promise<void> => {
    for (let n = 0; n < 200; n++) await redis.rpush('backlog', ENTRY.repeat(20));
  };
  await expect(fill()).rejects.toThrow('OOM');
  expect(await isAllowed()).toBe(false);
  await redis.del('backlog');
  expect(await isAllowed()).toBe(false);
});

test('doctor and INFO show a backlog that has nearly displaced a warm cache', async () => {
  const { daemons } = await startCluster(1, `-maxmemory=${MAXMEMORY}`, '-cache-prefixes=cache:');
  const node = daemons[0]!;
  const redis = connect(node.port);
  const keptShare = async (): Promise<number> =>
    Number(/used_memory_kept:(\d+)/.exec(await redis.info('memory'))![1]) / MAXMEMORY;
  const addBacklog = async (share: number): Promise<void> => {
    for (let n = 0; n * ENTRY.length < share * MAXMEMORY; n++) await redis.rpush('backlog', ENTRY);
  };
  await writeCache(redis, 'warm', 2 * MAXMEMORY);
  await addBacklog(0.5);
  await expect.poll(keptShare).toBeCloseTo(0.5, 1);
  expect((await at(node, 'doctor')).out).not.toContain('evict');
  await addBacklog(0.44);
  await expect.poll(keptShare).toBeCloseTo(0.95, 1);
  expect((await at(node, 'doctor')).out).toContain('keys that allkeys-lru cannot evict take');
  await redis.del('backlog');
  await expect.poll(keptShare).toBe(0);
});

test('writes get -OOM when only kept keys are left', async () => {
  const { ports } = await startCluster(1, '-maxmemory=1mb', '-kept-prefixes=bull:');
  const redis = connect(ports[0]!);
  await redis.set('other', ENTRY);
  const fill = async (): Promise<void> => {
    for (let n = 0; n < 200; n++) await redis.set(`bull:${n}`, ENTRY);
  };
  await expect(fill()).rejects.toThrow('OOM');
  expect([await redis.exists('other'), await redis.exists('bull:0')]).toEqual([0, 1]);
});

test.skipIf(!HAS_REDIS).each([
  ['volatile-lru', [expect.stringContaining('its maxmemory-policy is volatile-lru')]],
  ['noeviction', []],
])('on a Redis server with %s, the libraries warn only of eviction', async (policy, expected) => {
  const limits = ['--maxmemory', '100mb', '--maxmemory-policy', policy];
  const server = await RedisServer.start(temporaryDirectory(), ...limits);
  onTestFinished(async () => void (await server.kill()));
  const warnings: string[] = [];
  const onWarning = (message: string): void => void warnings.push(message);
  const store = await connectStore(`redis://127.0.0.1:${server.port}`, { onWarning });
  onTestFinished(() => store.close());
  await new JobQueue(store, 'a', { prefix: 'shop:' }).enqueue({ payload: 1 });
  await new Locks(store, 'shop:').acquire('a', HOUR_MS);
  expect(warnings).toEqual(expected);
});
