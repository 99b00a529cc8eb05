// `helios-cli export` of the values that only Redis 8 can hold.

import { afterEach, expect, it } from 'vitest';
import { IS_VALKEY, isRedisAtLeast } from '../harness/redis-server.js';
import { Rig } from '../tools/migration/rig.js';

const rig = new Rig();
afterEach(() => rig.close());

it.skipIf(IS_VALKEY || !isRedisAtLeast('8.6'))('a stream keeps its idempotent IDs', async () => {
  const [[port], redis] = await Promise.all([rig.helios(), rig.redis()]);
  const add = ['events', 'IDMP', 'producer', 'first', '*', 'field', 'value'];
  const id = await rig.client(port).call('XADD', add);
  const { code, output } = await rig.cli(port, 'export', '--to', `127.0.0.1:${redis.port}/0`)
    .exited;
  expect(code, output).toBe(0);
  expect(await redis.client.call('XADD', add)).toBe(id);
  expect(await redis.client.xlen('events')).toBe(1);
});
