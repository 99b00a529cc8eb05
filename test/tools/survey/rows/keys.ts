// Rows on a store with many small keys.

import { strict as assert } from 'node:assert';
import { dataSet } from '../row.js';

const VALUE = 'v'.repeat(80);

const manyKeys = dataSet({
  unit: 'keys',
  size: 1000,
  prepare: (site) =>
    site.inBatches((numbers) => site.redis.mset(numbers.flatMap((n) => [`app:${n}:name`, VALUE]))),
  rows: [
    {
      interface: 'RESP',
      feature: 'KEYS',
      hasPeer: true,
      call: async ({ redis, size }) => assert.equal((await redis.keys('app:*')).length, size),
    },
    {
      interface: 'CLI',
      feature: 'memory',
      call: async (site) => assert.match(await site.cli(['memory']), /app:/),
    },
  ],
});

export const KEYS = [manyKeys];
