// Eviction on a shard that holds the list of queues, but none of the queues.

import { expect, onTestFinished, test } from 'vitest';
import { keySlot } from '../../../../../src/base/protocol/key-slot.js';
import { Rng } from '../../../../../src/store/base/rng.js';
import { SlotMap } from '../../../../../src/store/machine/sharding/slot-map.js';
import { MemoryPolicy } from '../../../../../src/store/server/eviction/memory-policy.js';
import { RawClient } from '../../../../harness/raw-client.js';
import { setConfig } from '../../../../harness/settings.js';
import { until } from '../../../../harness/waiting.js';
import { startServer } from '../test-server.js';

test('between migrations, eviction spares the list but not a similar set with a TTL', async () => {
  const node = await startServer();
  const client = new RawClient(node.port);
  onTestFinished(async () => {
    client.destroy();
    await node.close();
  });
  await client
    .lines('SADD shop:queues emails', 'SADD ann:queues emails', 'EXPIRE ann:queues 9999')
    .expect(':1\r\n'.repeat(3));
  const { slots, keyspace } = node.group.machine;
  slots.self = 'A';
  slots.map = new SlotMap([[0, 16_383, 'A', 1]]);
  slots.map.set(keySlot('emails'), 'B', 2);
  setConfig(node.settings, ['maxmemory', '1', 'maxmemory-policy', 'allkeys-lru']);
  new MemoryPolicy(node.server, new Rng(1));
  await until(() => keyspace.stats.evicted > 0);
  expect([...keyspace.database(0).unorderedKeys(0)]).toEqual(['shop:queues']);
});
