// Rows on a store with many small keys.

import { strict as assert } from 'node:assert';
import { eventually } from '../../../harness/waiting.js';
import { cli, command, get, numbersTo, onePage, scan } from '../common-rows.js';
import { dataSet, type Row } from '../row.js';
import type { Site } from '../site.js';

const VALUE = 'v'.repeat(80);
const HTTP_CLIENTS = 10;

const keyOf = (number: number): string => `app:${number}:name`;

export function writeKeys(site: Site): Promise<void> {
  return site.inBatches((numbers) => site.redis.mset(numbers.flatMap((n) => [keyOf(n), VALUE])));
}

/** Sends one command for each key, in pipelines of 1,000. */
function pipelined(name: string, args: readonly string[], expected: unknown): Row<unknown> {
  return {
    interface: 'RESP',
    feature: `pipelines of ${name}`,
    hasPeer: true,
    call: (site) =>
      site.inBatches(async (numbers) => {
        const pipeline = site.redis.pipeline(numbers.map((n) => [name, keyOf(n), ...args]));
        for (const reply of (await pipeline.exec())!) assert.deepEqual(reply, [null, expected]);
      }),
  };
}

const commandRows: Row<unknown>[] = [
  command('KEYS app:*', (size) => size),
  scan('SCAN'),
  {
    interface: 'RESP',
    feature: 'MGET of 1,000 keys',
    hasPeer: true,
    call: (site) =>
      site.inBatches(async (numbers) =>
        assert.equal((await site.redis.mget(numbers.map(keyOf))).at(-1), VALUE),
      ),
  },
  { interface: 'RESP', feature: 'MSET of 1,000 keys', hasPeer: true, call: writeKeys },
  pipelined('expire', ['3600'], 1),
  {
    interface: 'RESP',
    feature: 'INFO everything, MEMORY STATS',
    hasPeer: true,
    async call({ redis, size }) {
      assert.match(await redis.info('everything'), new RegExp(`db0:keys=${size},`));
      assert.ok(((await redis.call('MEMORY', 'STATS')) as unknown[]).includes('keys.count'));
    },
  },
  {
    interface: 'RESP',
    feature: 'SAVE',
    hasPeer: true,
    call: async ({ redis }) => assert.equal(await redis.save(), 'OK'),
  },
];

const viewRows: Row<unknown>[] = [
  get('dashboard', '/v1/keys', /app:/, onePage),
  get('dashboard', '/v1/keys?pattern=*absent*', /"keys":\[\]/),
  get('dashboard', '/v1/keys/memory', /app:/),
  get('dashboard', '/v1/overview', /node-3/, onePage),
  get('dashboard', '/v1/diagnosis', /node-3/, onePage),
  get('dashboard', '/v1/cluster/shards', /slots/, onePage),
  {
    interface: 'HTTP',
    feature: 'GET /api/v1/kv of every 100th key',
    volume: (size) => ({ items: size / 100, requests: size / 100 / HTTP_CLIENTS }),
    call: (site) =>
      site.inBatches(
        (numbers) =>
          Promise.all(
            numbers.map(async (n) => {
              const found = await site.http<{ value: string }>('GET', `/api/v1/kv/${keyOf(n)}`);
              assert.equal(found.value, VALUE);
            }),
          ),
        site.size / 100,
        HTTP_CLIENTS,
      ),
  },
  cli('memory', /app:/),
  cli('status', /node-3/, onePage),
  cli('doctor', /\S/, onePage),
  cli('snapshot', /\S/),
];

const removalRows: Row<unknown>[] = [
  {
    interface: 'RESP',
    feature: 'SCAN and UNLINK of all keys',
    hasPeer: true,
    async call({ redis }) {
      for await (const keys of redis.scanStream({ count: 1000 })) {
        if (keys.length > 0) await redis.unlink(keys);
      }
      assert.equal(await redis.dbsize(), 0);
    },
  },
  { ...command('FLUSHALL', () => 'OK'), before: writeKeys },
  {
    interface: 'RESP',
    feature: 'keys that expire together',
    hasPeer: true,
    async call(site) {
      await site.inBatches((numbers) =>
        site.redis.pipeline(numbers.map((n) => ['set', keyOf(n), VALUE, 'PX', '200'])).exec(),
      );
      await eventually('all keys have expired', async () => (await site.redis.dbsize()) === 0);
    },
  },
  {
    interface: 'RESP',
    feature: 'MSET under 10 change feeds',
    async before({ redis }) {
      for (const n of numbersTo(10)) {
        await redis.call('FEED', 'DELETE', `feed:${n}`).catch(() => {});
        await redis.call('FEED', 'CREATE', `feed:${n}`, 'PREFIX', `app:${n}`);
      }
    },
    async call(site) {
      await writeKeys(site);
      assert.ok((await site.redis.xlen('feed:1')) > 0);
      return async () => {
        for (const n of numbersTo(10)) await site.redis.call('FEED', 'DELETE', `feed:${n}`);
      };
    },
  },
];

export const KEYS = [
  dataSet({
    unit: 'keys',
    size: 1000,
    prepare: writeKeys,
    rows: [...commandRows, ...viewRows, ...removalRows],
  }),
];
