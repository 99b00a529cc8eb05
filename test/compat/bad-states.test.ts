// Compares replies and data with Valkey 9 while the server is paused, full, read-only or has
// revoked a permission, and while clients leave. To run 500 seeds:
//
//   HELIOS_REDIS_SERVER=FILE HELIOS_BAD_STATES=500 npx vitest run compat/bad-states

import { rmSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { Cluster } from '../harness/cluster.js';
import { IS_VALKEY, isRedisAtLeast, RedisServer } from '../harness/redis-server.js';
import { FUZZ_SEED, tries } from '../harness/scale.js';
import { temporaryDirectory } from '../harness/temporary-directory.js';
import { compare } from './bad-states/comparison.js';
import { drawScenario } from './bad-states/scenario.js';
import { ComparedHelios, ComparedValkey } from './bad-states/servers.js';

const SEEDS = Number(process.env.HELIOS_BAD_STATES ?? tries(600));
const DIFFERENCES_MAX = 5;

describe.skipIf(!IS_VALKEY || !isRedisAtLeast('9.0'))('bad states against valkey-server', () => {
  const silentPrimary = createServer((socket) => socket.on('error', () => {}).resume());
  let directory: string;
  let server: RedisServer;
  let valkey: ComparedValkey;

  beforeAll(async () => {
    directory = temporaryDirectory();
    server = await RedisServer.start(directory);
    await new Promise<void>((resolve) => silentPrimary.listen(0, '127.0.0.1', resolve));
    const { port } = silentPrimary.address() as AddressInfo;
    valkey = await ComparedValkey.connect(server.port, port);
  });

  afterAll(async () => {
    valkey.close();
    await server.kill();
    silentPrimary.close();
    rmSync(directory, { recursive: true });
  });

  it.for([
    ['a single node', 1],
    ['a follower', 3],
  ] as const)(
    '%s gives the same replies, and keeps the same data',
    { timeout: 120_000 + SEEDS * 2000 },
    async ([, size]) => {
      const cluster = await Cluster.start(size);
      onTestFinished(() => cluster.stop());
      await cluster.ready();
      const leader = await cluster.leader();
      const node = cluster.others(leader)[0] ?? leader;
      const helios = await ComparedHelios.connect(node.port, leader.port);
      onTestFinished(() => helios.close());
      const differences: string[] = [];
      let completed = 0;
      for (let seed = FUZZ_SEED; seed < FUZZ_SEED + SEEDS; seed++) {
        const outcome = await compare(drawScenario(seed), valkey, helios);
        if (outcome === 'same') completed++;
        else if (outcome !== 'accepted') differences.push(`seed ${seed}, ${outcome.difference}`);
        if (differences.length === DIFFERENCES_MAX) break;
      }
      expect(differences.join('\n\n')).toBe('');
      // The accepted differences must not swallow the comparison.
      expect(completed).toBeGreaterThanOrEqual(Math.floor(0.85 * SEEDS));
    },
  );
});
