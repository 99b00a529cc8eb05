// A Cluster client's subscriber counts add up to the total, and a standalone client gets the total.

import { Redis } from 'ioredis';
import { expect, it, onTestFinished } from 'vitest';
import { Cluster } from '../../harness/cluster.js';
import { ask, RespClient } from '../../harness/resp-client.js';
import { eventually } from '../../harness/waiting.js';

const TOTAL = [['news', 2], ['news', 2], 1];
const NONE = [['news', 0], ['news', 0], 0];
const library = (name: string) => `CLIENT SETINFO LIB-NAME ${name}`;

/** What a connection has sent, and what a follower in Cluster mode then reports. */
const CONNECTIONS: readonly [string[], unknown][] = [
  [[], TOTAL],
  [['READONLY'], NONE],
  [['READONLY', 'READWRITE'], TOTAL],
  [['READONLY', 'RESET'], TOTAL],
  [[library('ioredis')], TOTAL],
  [['READONLY', library('ioredis'), 'GET k'], NONE],
  [[library('node-redis')], TOTAL],
  [[library('redis-py'), 'DBSIZE'], NONE],
  [[library('redis-py'), 'GET k'], TOTAL],
  [[library('redis-py'), 'PUBLISH other 1'], TOTAL],
  [[library('GlideJS'), 'GET k'], NONE],
];

async function countsAfter(port: number, lines: readonly string[]) {
  const client = await RespClient.connect('127.0.0.1', port, 30_000);
  const all = [...lines, 'PUBSUB NUMSUB news', 'PUBSUB SHARDNUMSUB news', 'PUBSUB NUMPAT'];
  const replies = await Promise.all(all.map((line) => client.call(line.split(' '))));
  client.close();
  return replies.slice(-3);
}

async function startWithSubscribers(flags: string[]) {
  const cluster = await Cluster.start(3, flags);
  onTestFinished(() => cluster.stop());
  await cluster.ready();
  for (const port of cluster.ports.slice(1)) {
    const subscriber = new Redis(port, '127.0.0.1').on('error', () => {});
    onTestFinished(() => subscriber.disconnect());
    await subscriber.subscribe('news');
    await subscriber.ssubscribe('news');
    await subscriber.psubscribe('n*');
  }
  for (const port of cluster.ports) {
    const knowsAll = async () => String(await countsAfter(port, [])) === String(TOTAL);
    await eventually('the member knows all subscribers', knowsAll);
  }
  const leader = await cluster.leader();
  return { cluster, leader, follower: cluster.others(leader)[0]! };
}

it('without cluster_enabled, a follower reports the total to every connection', async () => {
  const { follower } = await startWithSubscribers([]);
  for (const [lines] of CONNECTIONS) expect(await countsAfter(follower.port, lines)).toEqual(TOTAL);
});

it('with cluster_enabled, one member reports the total, even after a transfer or restart', async () => {
  const { cluster, leader, follower } = await startWithSubscribers(['-cluster-enabled=yes']);
  for (const [lines, expected] of CONNECTIONS) {
    expect(await countsAfter(leader.port, lines), String(lines)).toEqual(TOTAL);
    expect(await countsAfter(follower.port, lines), String(lines)).toEqual(expected);
  }

  const client = new Redis.Cluster([{ host: '127.0.0.1', port: leader.port }]);
  onTestFinished(() => client.disconnect());
  await client.ping();
  const counts = async () => {
    const replies = await Promise.all(client.nodes().map((node) => node.pubsub('NUMSUB', 'news')));
    return replies.map(([, count]) => count).sort();
  };
  expect(await counts()).toEqual([0, 0, 2]);
  await ask(leader.port, 'FAILOVER');
  expect(await cluster.leader()).not.toBe(leader);
  expect(await counts()).toEqual([0, 0, 2]);
  await new Promise((resolve) => client.refreshSlotsCache(resolve));
  expect(await counts()).toEqual([0, 0, 2]);

  const primary = await cluster.leader();
  await primary.end('SIGTERM');
  await primary.start();
  await cluster.ready();
  await expect.poll(counts, { timeout: 20_000 }).toEqual([0, 2]);
  // The client has forgotten this node.
  await ask(primary.port, `RAFT.TRANSFER ${primary.id}`);
  expect(await cluster.leader()).toBe(primary);
  expect(await counts()).toEqual([0, 2]);
  await expect.poll(counts, { timeout: 20_000 }).toEqual([0, 0, 2]);
});
