// The hit ratio of a cache with skewed reads under each policy, beside the server of
// HELIOS_REDIS_SERVER with as many keys. The client stores each key that it misses.

import { rmSync } from 'node:fs';
import { Rng } from '../../../src/store/base/rng.js';
import { Cluster } from '../../harness/cluster.js';
import { RedisServer } from '../../harness/redis-server.js';
import { ask, infoAt, RespClient } from '../../harness/resp-client.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { sleep } from '../../harness/waiting.js';

const POLICIES = [
  'allkeys-lru',
  'allkeys-lfu',
  'allkeys-random',
  'volatile-lru',
  'volatile-lfu',
  'volatile-random',
  'volatile-ttl',
];
const KEYS = 50_000;
const CACHED_KEYS = 2000;
const VALUE = 'x'.repeat(1000);
/** What Helios counts for a key and its value. */
const ENTRY_BYTES = 1053;
const BATCH_READS = 100;
/** LRU stamps count seconds, so all servers get the same rate. */
const BATCH_MS = 40;
const BATCHES = 400;
const TTL = ['EX', '3600'];

/** With several databases, three small ones hold the 300 most popular keys. */
function databaseOf(rank: number, databases: number): number {
  return databases > 1 && rank <= 300 ? 1 + (rank % (databases - 1)) : 0;
}

/** The hit ratio of the second half of the run, and the number of cached keys. */
async function measure(port: number, databases: number): Promise<string> {
  const clients = await Promise.all(
    Array.from({ length: databases }, () => RespClient.connect('127.0.0.1', port, 60_000)),
  );
  await Promise.all(clients.map((client, db) => client.call(['SELECT', String(db)])));
  const rng = new Rng(1);
  let hits = 0;
  for (let batch = 0; batch < BATCHES; batch++) {
    const read = async (): Promise<void> => {
      // Zipf's law: a key's popularity is inversely proportional to its rank.
      const rank = Math.floor(KEYS ** rng.float());
      const client = clients[databaseOf(rank, databases)]!;
      const key = `key:${rank}`;
      if ((await client.call(['GET', key])) === null)
        await client.call(['SET', key, VALUE, ...TTL]);
      else if (batch >= BATCHES / 2) hits++;
    };
    await Promise.all([sleep(BATCH_MS), ...Array.from({ length: BATCH_READS }, read)]);
  }
  let keys = 0;
  for (const client of clients) {
    keys += Number(await client.call(['DBSIZE']));
    client.close();
  }
  const percent = (100 * hits) / ((BATCH_READS * BATCHES) / 2);
  return `${percent.toFixed(1)}% hits with ${keys} keys`;
}

/** In a cluster, the client uses a follower. */
async function measureHelios(policy: string, databases: number, nodes = 1): Promise<string> {
  const flags = [`-maxmemory=${CACHED_KEYS * ENTRY_BYTES}`, `-maxmemory-policy=${policy}`];
  const cluster = await Cluster.start(nodes, flags);
  const leader = await cluster.leader();
  const result = await measure((cluster.others(leader)[0] ?? leader).port, databases);
  await cluster.stop();
  return result;
}

async function measureReference(policy: string, databases: number): Promise<string> {
  const server = await RedisServer.start(temporaryDirectory(), '--maxmemory-policy', policy);
  for (let i = 0; i < CACHED_KEYS; i++) await server.client.set(`key:${i}`, VALUE, 'EX', 3600);
  const { used_memory: bytes } = await infoAt(server.port, 'memory');
  await ask(server.port, 'FLUSHALL SYNC');
  await ask(server.port, `CONFIG SET maxmemory ${bytes}`);
  const result = await measure(server.port, databases);
  await server.kill();
  rmSync(server.dataDir, { recursive: true });
  return result;
}

async function compare(policy: string, databases: number): Promise<string> {
  const [ours, reference] = await Promise.all([
    measureHelios(policy, databases),
    measureReference(policy, databases),
  ]);
  return `${policy.padEnd(16)}${databases} db  Helios ${ours}, reference ${reference}`;
}

for (const policy of POLICIES) {
  console.log((await Promise.all([compare(policy, 1), compare(policy, 4)])).join('\n'));
}
for (const policy of ['allkeys-lru', 'allkeys-lfu']) {
  console.log(`${policy.padEnd(16)}1 db  follower ${await measureHelios(policy, 1, 3)}`);
}
