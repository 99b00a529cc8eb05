// Members whose mail bodies are several times larger than their memory capacity.

import { copyFileSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { keySlot } from '../../../src/base/protocol/key-slot.js';
import { Cluster } from '../../harness/cluster.js';
import type { Daemon } from '../../harness/daemon.js';
import { addPeer } from '../../harness/membership.js';
import { HAS_REDIS, RedisServer } from '../../harness/redis-server.js';
import { ask, infoAt } from '../../harness/resp-client.js';
import { addressOf, call, ShardNodes } from '../../harness/shards.js';
import { eventually } from '../../harness/waiting.js';

const MB = 2 ** 20;
const SMALL_MEMORY = '-memory-capacity=2mb';
const FILL = `for i = 1, ARGV[1] do
  redis.call('SET', KEYS[1] .. i, string.rep(string.format('%07d\\255', i), 8192))
end`;

async function fill(node: Daemon, megabytes: number): Promise<void> {
  const command = ['EVAL', FILL, '1', '{bodies}:job:', String(16 * megabytes)];
  await eventually('the bodies are stored', async () => (await call(node, command)) === null);
}

async function field({ port }: Daemon, name: string): Promise<number> {
  return Number((await infoAt(port, 'memory'))[name]);
}

async function expectOnDisk(node: Daemon, megabytes: number): Promise<void> {
  const bytes = megabytes * MB;
  await eventually(
    'the bodies arrive',
    async () => (await field(node, 'external_bytes')) === bytes,
  );
  expect(await field(node, 'value_file_bytes')).toBeGreaterThan(bytes - MB / 4);
  expect(await field(node, 'value_buffer_bytes')).toBeLessThan(MB / 4);
  expect(await field(node, 'used_memory')).toBeLessThan(MB / 4);
}

function startNodes(): (name: string, disk: number) => Promise<Daemon> {
  const nodes = new ShardNodes();
  onTestFinished(() => nodes.stop());
  return (name, disk) => nodes.start(name, {}, [SMALL_MEMORY, `-disk-capacity=${disk}mb`]);
}

test('the smallest disk among the voters is the limit, and a smaller one cannot join', async () => {
  const flags = (node: number) => [SMALL_MEMORY, `-disk-capacity=${[40, 10, 4][node]}mb`];
  const cluster = await Cluster.prepare([[], [], []], flags);
  onTestFinished(() => cluster.stop());
  const [large, medium, small] = cluster.daemons as [Daemon, Daemon, Daemon];
  await Promise.all(cluster.daemons.map((daemon) => daemon.start()));
  await fill(large, 8);
  await eventually('a snapshot is taken', async () => (await ask(large.port, 'SAVE')) === 'OK');
  expect(await addPeer(large, small)).toContain('has disk capacity for 4 MB of mail');
  await small.kill();
  expect(await addPeer(large, medium)).toMatch(/^OK|is a learner now/);
  await expectOnDisk(medium, 8);
  await eventually(
    'the limit drops',
    async () => (await field(large, 'disk_hard_limit')) === 10 * MB,
  );
  await fill(large, 11);
  await eventually(
    'memory takes the rest',
    async () => (await ask(large.port, 'SET a b')) === 'OK',
  );
  await eventually('the store is full', async () => {
    return (await ask(large.port, `SETRANGE {q}:job:1 ${MB - 1} x`)).startsWith('OOM');
  });
  expect(await ask(medium.port, 'DEBUG DIGEST')).toBe(await ask(large.port, 'DEBUG DIGEST'));
  await eventually(
    'the queue is deleted',
    async () => (await ask(large.port, 'FLUSHALL')) === 'OK',
  );
  await eventually('the file shrinks', async () => (await field(medium, 'value_file_bytes')) === 0);
});

test('a slot migrates only to a shard with enough disk capacity', async () => {
  const start = startNodes();
  const [source, small, large] = await Promise.all([start('a', 20), start('b', 4), start('c', 20)]);
  await fill(source, 8);
  const digest = await ask(source.port, 'DEBUG DIGEST');
  const moveTo = async (target: Daemon): Promise<void> => {
    const id = await ask(source.port, `GROUPS ADD ${addressOf(target)}`);
    await eventually('the migration starts', () =>
      call(source, ['GROUPS', 'MOVE', String(keySlot('bodies')), id]),
    );
  };
  await moveTo(small);
  await eventually('it is cancelled', () => source.output.includes('the keys need 4.0 MB'));
  await moveTo(large);
  await expectOnDisk(large, 8);
  expect(await ask(large.port, 'DEBUG DIGEST')).toBe(digest);
  await eventually('the file shrinks', async () => (await field(source, 'value_file_bytes')) === 0);
});

test.skipIf(!HAS_REDIS)('Redis loads the snapshot, and Helios imports it back', async () => {
  const start = startNodes();
  const node = await start('a', 20);
  await fill(node, 18);
  await expectOnDisk(node, 18);
  const digest = await ask(node.port, 'DEBUG DIGEST');
  await eventually('a snapshot is taken', async () => (await ask(node.port, 'SAVE')) === 'OK');
  const directory = join(node.dataDir, '../redis');
  mkdirSync(directory);
  copyFileSync(join(node.dataDir, 'dump.rdb'), join(directory, 'dump.rdb'));
  const redis = await RedisServer.start(directory);
  try {
    expect(await redis.client.call('DEBUG', 'DIGEST')).toBe(digest);
    await redis.client.save();
  } finally {
    await redis.kill();
  }
  const imported = await start('redis', 20);
  expect(await ask(imported.port, 'DEBUG DIGEST')).toBe(digest);
  expect(await field(imported, 'value_file_bytes')).toBeGreaterThan(17 * MB);
});
