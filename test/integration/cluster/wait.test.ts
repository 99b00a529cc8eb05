// After WAIT has counted a member, a local read there sees the write.

import { expect, onTestFinished, test } from 'vitest';
import { Cluster } from '../../harness/cluster.js';
import { HAS_REDIS, HAS_REDIS_7_2, RedisServer } from '../../harness/redis-server.js';
import { RespClient } from '../../harness/resp-client.js';
import { eventually } from '../../harness/waiting.js';

test('local reads see every write after WAIT, and a paused member is not counted', async () => {
  const cluster = await Cluster.start(3);
  onTestFinished(() => cluster.stop());
  await cluster.ready();
  const clients = await Promise.all(
    cluster.ports.map((port) => RespClient.connect('127.0.0.1', port, 30_000)),
  );
  onTestFinished(() => {
    for (const client of clients) client.close();
  });
  for (const client of clients) await client.call(['READONLY']);
  for (let i = 0; i < 300; i++) {
    const writer = clients[Math.floor(i / 100)]!;
    await writer.call(['SET', 'profile', String(i)]);
    expect(await writer.call(['WAIT', '2', '0'])).toBe(2);
    const values = await Promise.all(clients.map((client) => client.call(['GET', 'profile'])));
    expect(values).toEqual(clients.map(() => String(i)));
  }

  // Programs that only ask for the count must not see 0 in a healthy cluster.
  for (const client of clients) {
    for (const probe of ['WAIT 0 0', 'WAIT 2 1']) {
      await eventually(`the first ${probe} after a write counts both members`, async () => {
        await client.call(['SET', 'profile', probe]);
        return (await client.call(probe.split(' '))) === 2;
      });
    }
  }

  const leader = await cluster.leader();
  const writer = clients[cluster.daemons.indexOf(leader)]!;
  const [paused] = cluster.others(leader);
  await writer.call(['SET', 'profile', 'stored']);
  await writer.call(['WAITAOF', '0', '2', '0']);
  await writer.call(['MULTI']);
  await writer.call(['WAIT', '2', '0']);
  expect(await writer.call(['EXEC'])).toEqual([2]);
  paused!.pause();
  await writer.call(['SET', 'profile', 'later']);
  expect(await writer.call(['WAIT', '1', '0'])).toBe(1);
  expect(await writer.call(['WAIT', '2', '100'])).toBe(1);
  expect(await writer.call(['WAIT', '0', '0'])).toBe(1);
  const both = writer.call(['WAIT', '2', '0']);
  paused!.resume();
  expect(await both).toBe(2);
}, 120_000);

test.skipIf(!HAS_REDIS)(
  'a Redis replica counts once it and all connected members have the write',
  async () => {
    const cluster = await Cluster.start(3, ['-raft-election-timeout=3s']);
    onTestFinished(() => cluster.stop());
    await cluster.ready();
    const leader = await cluster.leader();
    const flags = `--replicaof 127.0.0.1 ${leader.port} --appendonly yes --appendfsync always`;
    const replica = await RedisServer.start(cluster.directory, ...flags.split(' '));
    onTestFinished(async () => void (await replica.kill()));
    const client = await RespClient.connect('127.0.0.1', leader.port, 30_000);
    onTestFinished(() => client.close());
    const call = (line: string) => client.call(line.split(' '));

    for (let i = 0; i < 50; i++) {
      await call(`SET lock ${i}`);
      expect(await call('WAIT 3 0')).toBe(3);
      expect(await replica.client.get('lock')).toBe(String(i));
    }
    expect(await call('INFO replication')).toContain('connected_slaves:3');
    await eventually('WAIT 0 counts the replica', async () => (await call('WAIT 0 0')) === 3);
    // Older replicas do not report what they have synced.
    if (HAS_REDIS_7_2) expect(await call('WAITAOF 1 3 0')).toEqual([1, 3]);

    for (const [paused, counted] of [
      [replica, 2],
      [cluster.others(leader)[0]!, 1],
    ] as const) {
      paused.pause();
      await call('INCR lock');
      expect(await call(`WAIT ${counted} 0`)).toBe(counted);
      expect(await call('WAIT 3 300')).toBe(counted);
      paused.resume();
      expect(await call('WAIT 3 0')).toBe(3);
    }
  },
);
