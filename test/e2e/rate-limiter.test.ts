// The RateLimiter on real stores: through failovers of Helios, on Redis, and on sharded stores.

import { rmSync } from 'node:fs';
import { Cluster as ClusterClient, Redis } from 'ioredis';
import { afterEach, expect, it } from 'vitest';
import { connectStore } from '../../src/client/connection/connect-store.js';
import {
  type JobStore,
  RateLimiter,
  type RateLimitResult,
  RedisJobStore,
} from '../../src/client/coordination/exports.js';
import { Cluster } from '../harness/cluster.js';
import { type Daemon, startAlone } from '../harness/daemon.js';
import { freePort } from '../harness/ports.js';
import { RedisCluster } from '../harness/redis-cluster.js';
import { HAS_REDIS } from '../harness/redis-server.js';
import { addressOf, call, ShardNodes } from '../harness/shards.js';
import { temporaryDirectory } from '../harness/temporary-directory.js';
import { eventually, sleep } from '../harness/waiting.js';

const QUOTA = 100_000;
const COUNTING = ['sliding-window', 'fixed-window', 'token-bucket'] as const;
const LIMITS = COUNTING.map((algorithm) => ({
  by: algorithm,
  algorithm,
  max: algorithm === 'token-bucket' ? 1_000 : QUOTA,
  burst: algorithm === 'token-bucket' ? 1_000 : undefined,
  perMs: 366 * 86_400_000,
  lockoutMs: 1_000,
}));
const KEY = Object.fromEntries(COUNTING.map((by) => [by, '{other} text']));

const cleanUps: (() => unknown)[] = [];
afterEach(async () => {
  for (const cleanUp of cleanUps.splice(0).reverse()) await cleanUp();
});

async function connect(ports: readonly number[]): Promise<JobStore> {
  const store = await connectStore(`valkey://${ports.map((port) => `127.0.0.1:${port}`).join()}`);
  cleanUps.push(() => store.close());
  return store;
}

const open = (store: JobStore, name = 'api', timeoutMs = 10_000) =>
  new RateLimiter(store, name, {
    limits: LIMITS,
    onStoreError: 'closed',
    timeoutMs,
    onWarning() {},
  });

/** What each of the three limits has counted. */
async function counted(limiter: RateLimiter): Promise<number[]> {
  const results = await Promise.all(COUNTING.map((by) => limiter.peek({ [by]: KEY[by]! })));
  expect(results.map(({ decidedBy }) => decidedBy)).toEqual(['store', 'store', 'store']);
  return results.map(({ limit, remaining }) => limit.max - remaining);
}

it.each([
  ['is killed', (leader: Daemon) => leader.kill()],
  ['freezes', (leader: Daemon) => leader.pause()],
  ['hands over', (leader: Daemon) => call(leader, ['FAILOVER'])],
])('counts exactly the allowed calls while the leader %s', async (fault, inject) => {
  const cluster = await Cluster.start(3);
  cleanUps.push(() => cluster.stop());
  await cluster.ready();
  const leader = await cluster.leader();
  const others = cluster.others(leader);
  const stores = await Promise.all(
    cluster.ports.map((first) => connect([first, ...cluster.ports.filter((p) => p !== first)])),
  );
  const results: RateLimitResult[] = [];
  let isCalling = true;
  const callers = stores.map(async (store) => {
    const limiter = open(store, 'api', 100);
    const own: RateLimitResult[] = [];
    while (isCalling || own.at(-1)!.decidedBy === 'node') {
      own.push(await limiter.take(KEY));
      results.push(own.at(-1)!);
      await sleep(30);
    }
  });
  await eventually('calls are allowed', () => results.filter((each) => each.allowed).length > 9);
  await inject(leader);
  await eventually('another member leads', async () => {
    const roles = await Promise.all(others.map((daemon) => call(daemon, ['ROLE'])));
    return roles.some((role) => (role as string[])[0] === 'master');
  });
  isCalling = false;
  await Promise.all(callers);
  if (fault === 'freezes') {
    expect(results.some(({ reason }) => reason === 'unavailable')).toBe(true);
    // The old leader now reads the requests that it has received meanwhile.
    leader.resume();
    await cluster.ready();
  }
  const allowed = results.filter((result) => result.allowed).length;
  const reader = open(await connect(others.map(({ port }) => port)));
  await expect
    .poll(() => counted(reader), { timeout: 20_000 })
    .toEqual([allowed, allowed, allowed]);
});

it('lets the store decide every call while the leader freezes, by default', async () => {
  const cluster = await Cluster.start(3);
  cleanUps.push(() => cluster.stop());
  await cluster.ready();
  const leader = await cluster.leader();
  const ports = [leader, ...cluster.others(leader)].map(({ port }) => port);
  const redis = new Redis({
    name: 'mymaster',
    sentinels: ports.map((port) => ({ host: '127.0.0.1', port })),
    socketTimeout: 2_000,
    connectTimeout: 1_000,
    sentinelCommandTimeout: 2000,
  }).on('error', () => {});
  cleanUps.push(() => redis.disconnect());
  const stores = [new RedisJobStore(redis), await connect(ports)];
  const limiters = stores.map((store) => new RateLimiter(store, 'api', { max: 5, perMs: 900_000 }));
  for (const limiter of limiters) await limiter.take('ann');
  leader.pause();
  const calls = limiters.flatMap((limiter) => [1, 2, 3, 4].map(() => limiter.take('ann')));
  const results = await Promise.all(calls);
  leader.resume();
  expect(results.filter(({ decidedBy }) => decidedBy === 'node')).toEqual([]);
  expect(results.filter(({ allowed }) => allowed)).toHaveLength(3);
});

it('starts while the store is down, unless its login is refused', async () => {
  const directory = temporaryDirectory();
  const daemon = await startAlone(directory, ['-requirepass=secret']);
  cleanUps.push(
    () => rmSync(directory, { recursive: true }),
    () => daemon.kill(),
  );
  const refused = connectStore(`valkey://:wrong@127.0.0.1:${daemon.port}`).catch(String);
  const store = await connectStore(`valkey://127.0.0.1:${await freePort()}`, { onWarning() {} });
  cleanUps.push(() => store.close());
  const limiter = new RateLimiter(store, 'api', { max: 5, perMs: 60_000, onWarning() {} });
  expect(await limiter.take('ann')).toMatchObject({ allowed: true, decidedBy: 'node' });
  expect(await refused).toContain('WRONGPASS');
});

async function expectToWork(limiter: RateLimiter, before = 0): Promise<void> {
  const [first] = await Promise.all([1, 2, 3].map((cost) => limiter.take(KEY, { cost })));
  await first!.refund();
  expect(await counted(limiter)).toEqual([before + 5, before + 5, before + 5]);
  expect(await limiter.reset(KEY)).toBe(true);
  expect(await counted(limiter)).toEqual([0, 0, 0]);
}

it('keeps its counters when Helios becomes sharded', async () => {
  const nodes = new ShardNodes();
  cleanUps.push(() => nodes.stop());
  const [first, second] = await Promise.all([nodes.start('a'), nodes.start('b')]);
  const store = await connect([first.port]);
  const limiters = ['a', 'b', 'c', 'd'].map((name) => open(store, name));
  for (const limiter of limiters) await limiter.take(KEY);
  await call(first, ['GROUPS', 'ADD', addressOf(second)]);
  await call(first, ['GROUPS', 'MOVE', '0-8191', addressOf(second)]);
  await eventually('the slots have moved', async () => {
    const moves = await Promise.all([first, second].map((node) => call(node, ['GROUPS', 'MOVES'])));
    return moves.join('') === '';
  });
  for (const limiter of limiters) await expectToWork(limiter, 1);
  for (const node of [first, second])
    expect(await call(node, ['KEYS', '*_step:*'])).not.toEqual([]);
});

it.skipIf(!HAS_REDIS)(
  "works on a Redis Cluster, through the application's own client",
  async () => {
    const directory = temporaryDirectory();
    const cluster = await RedisCluster.create(directory);
    const client = new ClusterClient([{ host: '127.0.0.1', port: cluster.ports[0]! }]);
    cleanUps.push(
      () => rmSync(directory, { recursive: true }),
      () => cluster.kill(),
      () => client.disconnect(),
    );
    for (const name of ['a', 'b', 'c']) await expectToWork(open(new RedisJobStore(client), name));
  },
);
