// The hit ratio of a cache with skewed reads, through the leader and a follower, beside the server
// of HELIOS_REDIS_SERVER with as many keys. The client stores each key that it misses.

import { rmSync } from 'node:fs';
import { Rng } from '../../../src/base/rng.js';
import { Cluster } from '../../harness/cluster.js';
import { RedisServer } from '../../harness/redis-server.js';
import { ask, infoAt, RespClient } from '../../harness/resp-client.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { sleep } from '../../harness/waiting.js';

const KEYS = 100_000;
const VALUE = 'x'.repeat(1000);
const BATCH_READS = 200;
/** LRU stamps count seconds, so all servers get the same rate. */
const BATCH_MS = 40;
const BATCHES = 600;

/** Prints the hit ratio of the second half of the run. Returns the number of cached keys. */
async function measure(title: string, port: number): Promise<number> {
  const client = await RespClient.connect('127.0.0.1', port, 60_000);
  await client.call(['FLUSHALL']);
  const rng = new Rng(1);
  let hits = 0;
  for (let batch = 0; batch < BATCHES; batch++) {
    const read = async (): Promise<void> => {
      // Zipf's law: a key's popularity is inversely proportional to its rank.
      const key = `key:${Math.floor(KEYS ** rng.float())}`;
      if ((await client.call(['GET', key])) === null) await client.call(['SET', key, VALUE]);
      else if (batch >= BATCHES / 2) hits++;
    };
    await Promise.all([sleep(BATCH_MS), ...Array.from({ length: BATCH_READS }, read)]);
  }
  const keys = Number(await client.call(['DBSIZE']));
  client.close();
  const percent = (100 * hits) / ((BATCH_READS * BATCHES) / 2);
  console.log(`${title.padEnd(24)}${percent.toFixed(1)}% hits with ${keys} keys`);
  return keys;
}

async function measureReference(policy: string, keys: number): Promise<void> {
  const server = await RedisServer.start(temporaryDirectory(), '--maxmemory-policy', policy);
  await Promise.all(Array.from({ length: keys }, (_, i) => server.client.set(`key:${i}`, VALUE)));
  const { used_memory: bytes } = await infoAt(server.port, 'memory');
  await ask(server.port, `CONFIG SET maxmemory ${bytes}`);
  await measure(`${policy} reference`, server.port);
  await server.kill();
  rmSync(server.dataDir, { recursive: true });
}

for (const policy of ['allkeys-lru', 'allkeys-lfu']) {
  const cluster = await Cluster.start(3, ['-maxmemory=8mb', `-maxmemory-policy=${policy}`]);
  const leader = await cluster.leader();
  await measure(`${policy} leader`, leader.port);
  const keys = await measure(`${policy} follower`, cluster.others(leader)[0]!.port);
  await cluster.stop();
  await measureReference(policy, keys);
}
