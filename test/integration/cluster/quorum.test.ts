// Client-visible behavior on quorum loss, transaction conflicts and key expiry.

import type { Redis } from 'ioredis';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { Cluster } from '../../harness/cluster.js';
import { ask, raftInfo } from '../../harness/resp-client.js';
import { eventually, sleep } from '../../harness/waiting.js';
import { replyOrError, strictClient } from './load.js';

/** How long a node without a leader lets clients wait. */
const setWriteTimeout = (port: number, ms: number): Promise<string> =>
  ask(port, `CONFIG SET helios-write-timeout-ms ${ms}`);
let cluster: Cluster;
const open: Redis[] = [];

afterEach(() => {
  for (const client of open.splice(0)) client.disconnect();
});

function connect(port: number): Redis {
  const client = strictClient(port);
  open.push(client);
  return client;
}

describe('a node without a quorum', () => {
  beforeAll(async () => {
    cluster = await Cluster.start(3);
  });
  afterAll(() => cluster?.stop());

  it.each(['leader', 'follower'] as const)(
    '(formerly a %s) refuses writes, allows local reads, and recovers',
    async (survivor) => {
      const leader = await cluster.leader();
      const alone = survivor === 'leader' ? leader : cluster.others(leader)[0]!;
      let connections = 0;
      const client = connect(alone.port).on('ready', () => connections++);
      const reader = connect(alone.port);
      expect(await client.set('a', '1')).toBe('OK');
      expect(await reader.readonly()).toBe('OK');
      expect(await reader.get('a')).toBe('1');
      await setWriteTimeout(alone.port, 700);
      const dead = cluster.others(alone);
      await Promise.all(dead.map((daemon) => daemon.kill()));

      // The first write may have been forwarded before the loss was noticed, so its outcome is
      // unknown.
      const first = await replyOrError(client.set('a', '2'));
      expect(first).toMatch(/^(CLUSTERDOWN|UNKNOWN)/);
      // A former leader closes the connection once, so that its client looks for another node.
      if (survivor === 'leader') await eventually('the client is back', () => connections === 2);
      await eventually('writes are refused at once', async () =>
        (await replyOrError(client.set('maybe', '1'))).startsWith('CLUSTERDOWN'),
      );
      expect(await replyOrError(client.set('never', '1'))).toMatch(/^CLUSTERDOWN/);
      expect(await replyOrError(client.get('a'))).toMatch(/^CLUSTERDOWN/);
      expect(await replyOrError(client.multi().set('never', '1').exec())).toMatch(/CLUSTERDOWN/);
      expect(await reader.get('a')).toMatch(/^[12]$/);
      await eventually('it does not lead', async () => {
        return (await raftInfo(alone.port)).raft_state !== 'Leader';
      });

      await setWriteTimeout(alone.port, 30_000);
      await dead[0]!.start();
      await cluster.leader();
      await eventually('a write', async () => (await replyOrError(client.set('b', '3'))) === 'OK');
      expect(await client.get('b')).toBe('3');
      expect(await client.get('never')).toBeNull();
      if (first.startsWith('CLUSTERDOWN')) expect(await client.get('a')).toBe('1');
      expect(connections).toBe(survivor === 'leader' ? 2 : 1);
      await dead[1]!.start();
      expect(new Set(await cluster.digests()).size).toBe(1);
      expect(await client.del('a', 'b', 'maybe')).toBeGreaterThan(0);
    },
  );
});

describe('three nodes', () => {
  beforeAll(async () => {
    cluster = await Cluster.start(3);
  });
  afterAll(() => cluster?.stop());

  it('lose no update to a key that clients WATCH on every node', async () => {
    let wins = 0;
    let losses = 0;
    const contend = async (port: number): Promise<void> => {
      const client = connect(port);
      for (let i = 0; i < 25; i++) {
        await client.watch('shared');
        const next = String(Number((await client.get('shared')) ?? 0) + 1);
        const done = await client.multi().set('shared', next).rpush('history', next).exec();
        if (done === null) losses++;
        else wins++;
      }
    };
    await Promise.all([...cluster.ports, ...cluster.ports].map(contend));
    const client = connect(cluster.ports[0]!);
    expect(await client.get('shared')).toBe(String(wins));
    const history = await client.lrange('history', 0, -1);
    expect(history).toEqual(Array.from({ length: wins }, (_, i) => String(i + 1)));
    expect(losses).toBeGreaterThan(0);
    expect(wins + losses).toBe(150);
    expect(new Set(await cluster.digests()).size).toBe(1);
  });

  it('expire a key at the same log index, and it stays expired after a restart', async () => {
    const client = connect((await cluster.leader()).port);
    const names = Array.from({ length: 20 }, (_, i) => `short:${i}`);
    for (const [i, name] of names.entries()) await client.set(name, 'x', 'PX', 100 + i * 20);
    await client.set('long', 'x', 'PX', 3_600_000);
    // From one log entry to the next, the number of remaining keys can only decrease.
    const alive: number[] = [];
    await eventually('all short keys expire', async () => {
      const replies = await client
        .multi()
        .exists(...names)
        .rpush('probe', 'x')
        .exec();
      alive.push(Number(replies![0]![1]));
      return alive.at(-1) === 0;
    });
    expect(alive).toEqual([...alive].sort((a, b) => b - a));
    const expiryTimes = await Promise.all(
      cluster.ports.map((port) => ask(port, 'PEXPIRETIME long')),
    );
    expect(new Set(expiryTimes).size).toBe(1);

    await ask(cluster.ports[0]!, 'SET while:down v PX 300');
    await cluster.killAll();
    await sleep(300);
    await cluster.startAll();
    for (const port of cluster.ports) {
      expect(await ask(port, `EXISTS while:down ${names.join(' ')}`)).toBe('0');
      expect(await ask(port, 'PEXPIRETIME long')).toBe(expiryTimes[0]);
      expect(await ask(port, 'LLEN probe')).toBe(String(alive.length));
    }
    expect(await ask(cluster.ports[1]!, 'INCRBY while:down 1')).toBe('1');
    expect(await ask(cluster.ports[2]!, 'TTL while:down')).toBe('-1');
    expect(new Set(await cluster.digests()).size).toBe(1);
  });
});
