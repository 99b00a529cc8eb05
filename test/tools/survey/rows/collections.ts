// Rows on one large value of each type.

import { strict as assert } from 'node:assert';
import { command, get, numbersTo, onePage, scan } from '../common-rows.js';
import { dataSet, type Row } from '../row.js';
import type { Site } from '../site.js';

const all = (size: number): number => size;
const half = (size: number): number => size / 2;
const twice = (size: number): number => size * 2;
const memberOf = (number: number): string => `member:${number}`;

async function writeCollections(site: Site): Promise<void> {
  const { redis, size } = site;
  await site.inBatches((numbers) => {
    const members = numbers.map(memberOf);
    const pipeline = redis.pipeline([
      ['hset', 'hash', ...members.flatMap((member) => [member, 'value'])],
      ['rpush', 'list', ...members],
      ['sadd', 'set', ...members],
      ['sadd', 'even', ...numbers.map((n) => memberOf(2 * n))],
      ['zadd', 'zset', ...numbers.flatMap((n) => [(n * 7919) % size, memberOf(n)])],
      ['geoadd', 'geo', ...numbers.flatMap((n) => [n / size, (n % 97) / 97, memberOf(n)])],
      ...numbers.map((n) => ['xadd', 'stream', '*', 'member', memberOf(n)]),
    ]);
    return pipeline.exec();
  });
  await redis.set('bits', 'U'.repeat(100 * size));
  await redis.xgroup('CREATE', 'stream', 'group', '0');
}

function dumpAndRestore(key: string): Row<unknown> {
  return {
    interface: 'RESP',
    feature: `DUMP and RESTORE ${key}`,
    hasPeer: true,
    mayBlock: true,
    async call({ redis }) {
      assert.equal(await redis.restore('copy', 0, await redis.dumpBuffer(key), 'REPLACE'), 'OK');
    },
  };
}

const readRows: Row<unknown>[] = [
  command('HGETALL hash', twice),
  command('LRANGE list 0 -1', all),
  command('LPOS list absent', () => null),
  command('SORT list ALPHA', all),
  command('SMEMBERS set', all),
  command('SINTER set even', half),
  command('ZRANGE zset 0 -1 WITHSCORES', twice),
  command('ZRANGEBYSCORE zset -inf +inf LIMIT 900 100', () => 100),
  command('GEOSEARCH geo FROMLONLAT 0 0 BYRADIUS 500 km ASC COUNT 10', () => 10),
  command('XRANGE stream - +', all),
  command('BITCOUNT bits', (size) => 400 * size),
  scan('HSCAN hash', 2),
  scan('SSCAN set'),
  scan('ZSCAN zset', 2),
  {
    interface: 'RESP',
    feature: 'MEMORY USAGE of each type',
    hasPeer: true,
    async call({ redis, size }) {
      for (const key of ['hash', 'list', 'set', 'zset', 'stream']) {
        assert.ok((await redis.memory('USAGE', key))! > size);
      }
    },
  },
  get('dashboard', '/v1/keys/value?key=hash', /member:/, onePage),
  get('dashboard', '/v1/keys/value?key=zset&cursor=900', /member:/, onePage),
  get('dashboard', '/v1/keys/value?key=bits', /UUU/, onePage),
];

const writeRows: Row<unknown>[] = [
  command('SUNIONSTORE copy set even', (size) => 1.5 * size),
  command('ZUNIONSTORE copy 2 zset geo', all),
  command('ZINTERSTORE copy 2 zset even', half),
  command('BITOP NOT copy bits', (size) => 100 * size),
  command('COPY hash copy REPLACE', () => 1),
  dumpAndRestore('hash'),
  dumpAndRestore('zset'),
  command('LREM list 0 absent', () => 0),
  command('XREADGROUP GROUP group worker STREAMS stream >', () => 1),
  command('XTRIM stream MAXLEN 0', all),
  command('ZREMRANGEBYSCORE zset -inf +inf', all),
  {
    interface: 'RESP',
    feature: 'PFADD of 1,000 elements, PFCOUNT',
    hasPeer: true,
    async call(site) {
      await site.inBatches((numbers) => site.redis.pfadd('visitors', ...numbers.map(memberOf)));
      assert.ok((await site.redis.pfcount('visitors')) > 0.95 * site.size);
    },
  },
  {
    interface: 'RESP',
    feature: 'EVAL with a call for every 10th item',
    hasPeer: true,
    mayBlock: true,
    async call({ redis, size }) {
      const script = `for i = 1, ARGV[1] do redis.call('HSET', KEYS[1], i, cjson.encode({ i })) end
        return redis.call('HLEN', KEYS[1])`;
      assert.equal(await redis.eval(script, 1, 'scripted', size / 10), size / 10);
    },
  },
  {
    interface: 'RESP',
    feature: 'MULTI with an INCR for every 10th item',
    hasPeer: true,
    mayBlock: true,
    async call({ redis, size }) {
      const replies = await redis.multi(numbersTo(size / 10).map(() => ['incr', 'count'])).exec();
      assert.deepEqual(replies!.at(-1), [null, size / 10]);
    },
  },
  {
    interface: 'dashboard',
    feature: 'POST /v1/keys/delete of a hash',
    async call(site) {
      await site.http('POST', '/v1/keys/delete', { key: 'hash' });
      return async () => assert.equal(await site.redis.exists('hash'), 0);
    },
  },
  command('DEL list set', () => 2),
];

export const COLLECTIONS = [
  dataSet({
    unit: 'elements',
    size: 1000,
    prepare: writeCollections,
    rows: [...readRows, ...writeRows],
  }),
];
