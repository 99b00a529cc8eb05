// Clusters with three primaries: Helios, and the server of HELIOS_REDIS_SERVER as the reference.

import { rmSync } from 'node:fs';
import { expect } from 'vitest';
import { Cluster } from '../../../harness/cluster.js';
import { RedisCluster } from '../../../harness/redis-cluster.js';
import { ask } from '../../../harness/resp-client.js';
import { temporaryDirectory } from '../../../harness/temporary-directory.js';
import { eventually } from '../../../harness/waiting.js';

/** Nodes are named by their ports. The primary of the first third of the slots has replicas. */
export interface ShardedSystem {
  /** The nodes that are running. */
  ports(): readonly number[];
  /** Migrates a slot, which must be empty. */
  migrate(slot: number, from: number, to: number): Promise<void>;
  kill(port: number): Promise<unknown>;
  stop(): Promise<void>;
}

export async function startHelios(): Promise<ShardedSystem> {
  const shards = await Promise.all([3, 1, 1].map((size) => Cluster.start(size)));
  const daemons = shards.flatMap((shard) => shard.daemons);
  const migrate = async (slots: number | string, from: number, to: number): Promise<void> => {
    expect(await ask(from, `GROUPS MOVE ${slots} 127.0.0.1:${to}`)).toMatch(/^\d+$/);
    await eventually('the migration ends', async () => (await ask(from, 'GROUPS MOVES')) === '');
  };
  await shards[0]!.ready();
  const first = (await shards[0]!.leader()).port;
  for (const [index, slots] of ['5461-10922', '10923-16383'].entries()) {
    const port = shards[index + 1]!.ports[0]!;
    await ask(first, `GROUPS ADD 127.0.0.1:${port}`);
    await migrate(slots, first, port);
  }
  return {
    ports: () => daemons.filter(({ running }) => running).map(({ port }) => port),
    migrate,
    kill: (port) => daemons.find((daemon) => daemon.port === port)!.kill(),
    stop: async () => void (await Promise.all(shards.map((shard) => shard.stop()))),
  };
}

export async function startReference(): Promise<ShardedSystem> {
  const directory = temporaryDirectory();
  const options =
    '--cluster-node-timeout 3000 --repl-diskless-sync-delay 0 --repl-ping-replica-period 1';
  const cluster = await RedisCluster.create(directory, ...options.split(' '));
  return {
    ports: () => cluster.members.filter(({ running }) => running).map(({ port }) => port),
    migrate: async (slot, from, to) => {
      const source = await ask(from, 'CLUSTER MYID');
      const target = await ask(to, 'CLUSTER MYID');
      expect(await ask(to, `CLUSTER SETSLOT ${slot} IMPORTING ${source}`)).toBe('OK');
      expect(await ask(from, `CLUSTER SETSLOT ${slot} MIGRATING ${target}`)).toBe('OK');
      for (const port of [to, from]) await ask(port, `CLUSTER SETSLOT ${slot} NODE ${target}`);
    },
    kill: (port) => cluster.members.find((member) => member.port === port)!.kill(),
    stop: async () => {
      await cluster.kill();
      rmSync(directory, { recursive: true });
    },
  };
}
