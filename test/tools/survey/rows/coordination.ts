// Rows for locks, shared state, the rate limiter and the test cluster.

import { strict as assert } from 'node:assert';
import { Redis } from 'ioredis';
import { cli, numbersTo, onePage } from '../common-rows.js';
import { coordination, testing } from '../libraries.js';
import { dataSet, type Row } from '../row.js';
import type { Site } from '../site.js';

const CONCURRENCY = 50;
const LOCK_WAIT_MS = 60_000;

function forEachCaller(site: Site, call: (number: number) => Promise<unknown>): Promise<void> {
  return site.inBatches((numbers) => Promise.all(numbers.map(call)), site.size, CONCURRENCY);
}

async function prepare(site: Site) {
  const store = new coordination.RedisJobStore(site.redis);
  const cluster = new coordination.Cluster(store, 'survey');
  await cluster.join();
  site.defer(() => cluster.leave());
  const limiter = new coordination.RateLimiter(store, 'api', { max: 100_000, perMs: 600_000 });
  await forEachCaller(site, (n) => limiter.take(`user-${n}`));
  return { cluster, limiter };
}

const rows: Row<Awaited<ReturnType<typeof prepare>>>[] = [
  {
    interface: 'library',
    feature: 'a lock for each caller',
    hasPeer: true,
    call: (site, { cluster }) =>
      forEachCaller(site, async (n) => assert.equal(await cluster.locks.hold(`${n}`, () => n), n)),
  },
  {
    interface: 'library',
    feature: 'one lock for every 10th caller',
    hasPeer: true,
    async call({ size }, { cluster }) {
      let holds = 0;
      const hold = () => cluster.locks.hold('one', () => holds++, { waitMs: LOCK_WAIT_MS });
      await Promise.all(numbersTo(size / 10).map(hold));
      assert.equal(holds, size / 10);
    },
  },
  {
    interface: 'library',
    feature: 'shared.increment',
    hasPeer: true,
    async call(site, { cluster }) {
      await forEachCaller(site, () => cluster.shared.increment('count'));
      assert.equal(await cluster.shared.get('count'), String(site.size));
    },
  },
  {
    interface: 'library',
    feature: 'RateLimiter.take of different keys',
    hasPeer: true,
    call: (site, { limiter }) =>
      forEachCaller(site, async (n) => assert.ok((await limiter.take(`user-${n}`)).allowed)),
  },
  {
    interface: 'library',
    feature: 'RateLimiter.take of one key',
    hasPeer: true,
    call: (site, { limiter }) =>
      forEachCaller(site, async () => assert.ok((await limiter.take('busy')).allowed)),
  },
  cli('limits show api user-1', /100,?000/, onePage),
];

const testCluster = dataSet({
  unit: 'keys of a test',
  size: 100,
  async prepare(site) {
    const helios = await testing.startHelios();
    const redis = new Redis(helios.url);
    site.defer(() => helios.stop());
    site.defer(() => redis.disconnect());
    await site.inBatches((numbers) => redis.mset(numbers.flatMap((n) => [`key:${n}`, 'value'])));
    return { helios, redis };
  },
  rows: [
    {
      interface: 'library',
      feature: 'reset of startHelios',
      async call(_, { helios, redis }) {
        await helios.reset();
        assert.equal(await redis.dbsize(), 0);
      },
    },
  ],
});

export const COORDINATION = [dataSet({ unit: 'callers', size: 20, prepare, rows }), testCluster];
