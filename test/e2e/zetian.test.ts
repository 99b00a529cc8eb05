// The store features that Zetian needs, on three members with failovers. The commands are those
// that its packages and StackExchange.Redis send.

import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { SharedState } from '../../src/client/coordination/shared-state.js';
import { RedisJobStore } from '../../src/client/jobs/store.js';
import { systemClock } from '../../src/platform/time/clock.js';
import { allocateNodes, Cluster } from '../harness/cluster.js';
import { Daemon, memberFlags } from '../harness/daemon.js';
import { blockWith } from '../harness/manual.js';
import { addPeer } from '../harness/membership.js';
import { eventually } from '../harness/waiting.js';

let cluster: Cluster;
let clients: Redis[];

beforeAll(async () => {
  cluster = await Cluster.start(3);
  clients = cluster.ports.map((port) => new Redis(port, '127.0.0.1', { maxRetriesPerRequest: 0 }));
  for (const client of clients) client.on('error', () => undefined);
});
afterAll(async () => {
  for (const client of clients) client.disconnect();
  await cluster.stop();
});

/** Returns the reply on which all members agree. */
async function agreedReply<T>(ask: (client: Redis) => Promise<T>): Promise<T> {
  const [first, ...others] = await Promise.all(clients.map(ask));
  for (const other of others) expect(other).toEqual(first);
  return first!;
}

it('runs the example of the manual', async () => {
  const example = blockWith('docs/jobs/coordination.md', 'helios-atlas/cluster');
  const REDIS_URL = `redis://127.0.0.1:${cluster.ports[0]}`;
  const args = ['--input-type=module', '--eval', `${example}\nprocess.exit();`];
  const { stdout } = await promisify(execFile)(process.execPath, args, {
    env: { ...process.env, REDIS_URL },
  });
  expect(stdout).toContain('leads in term 1');
  expect(stdout).toContain('writes report 1');
});

it('a transaction saves a message atomically on every member', async () => {
  const [client] = clients;
  const fields = Object.fromEntries(Array.from({ length: 10 }, (_, at) => [`Field${at}`, at]));
  const save = client!.multi().hset('smtp:meta:m1', fields).expire('smtp:meta:m1', 3_600);
  await save.set('smtp:msg:m1', 'Subject: x').zadd('smtp:index', 1, 'm1').exec();
  const broken = client!.multi().set('smtp:msg:m2', 'x').call('nonsense');
  await expect(broken.exec()).rejects.toThrow('EXECABORT');
  const parts = ['smtp:meta:m1', 'smtp:msg:m1', 'smtp:index', 'smtp:msg:m2'];
  expect(await agreedReply((one) => Promise.all(parts.map((key) => one.exists(key))))).toEqual([
    1, 1, 1, 0,
  ]);
});

it('a stream has the same IDs on every member, even after trimming', async () => {
  const [client] = clients;
  const add = (at: number) => client!.xadd('smtp:stream', '*', 'MessageId', `m${at}`);
  await Promise.all(Array.from({ length: 1_500 }, (_, at) => add(at)));
  await client!.xtrim('smtp:stream', 'MAXLEN', '~', 1_000);
  const read = await agreedReply((one) => one.xread('STREAMS', 'smtp:stream', '0-0'));
  const entries = read![0]![1];
  expect(entries.length).toBeGreaterThanOrEqual(1_000);
  expect(entries.length).toBeLessThan(1_500);
  expect(entries.at(-1)![1]).toEqual(['MessageId', 'm1499']);
});

it('a message published on one member reaches a subscriber on another', async () => {
  const subscriber = clients[2]!.duplicate();
  const message = '{"Event":"MessageStored","MessageId":"m1"}';
  const arrived = new Promise((resolve) => subscriber.on('message', (_, text) => resolve(text)));
  await subscriber.subscribe('smtp:notifications');
  await clients[0]!.publish('smtp:notifications', message);
  expect(await arrived).toBe(message);
  subscriber.disconnect();
});

it('scores beyond 2^53 are rounded as in Redis, and found by range', async () => {
  const ticks = '638676096000000001';
  await clients[0]!.zadd('smtp:ticks', ticks, 'id');
  expect(await agreedReply((one) => one.zscore('smtp:ticks', 'id'))).toBe('638676096000000000');
  expect(await clients[1]!.zremrangebyscore('smtp:ticks', 0, ticks)).toBe(1);
});

it('one member is the master, and its successor accepts writes after a failover', async () => {
  const masters = async (): Promise<Redis[]> => {
    const roles = clients.map((client) => client.info('replication').catch(() => ''));
    const texts = await Promise.all(roles);
    return clients.filter((_, at) => texts[at]!.includes('role:master'));
  };
  const [first, ...others] = await masters();
  expect(others).toEqual([]);
  const old = cluster.daemons[clients.indexOf(first!)]!;
  await old.kill();
  const next = await eventually('there is another master', async () => {
    const [found] = (await masters()).filter((client) => client !== first);
    return found ?? null;
  });
  expect(await next.set('after', '1')).toBe('OK');
  await old.start();
  await cluster.ready();
  expect(await masters()).toEqual([next]);
});

it('a node with another secret does not join', async () => {
  const [free] = await allocateNodes(join(cluster.directory, 'more'), 1);
  const place = { ...free!, id: 'node-4' };
  const flags = [...memberFlags(place), '-raft-bootstrap-grace=1s', '-cluster-secret=another one'];
  const outsider = new Daemon(place, flags);
  await outsider.start();
  const answer = await addPeer(await cluster.leader(), outsider);
  await outsider.kill();
  expect(answer).toContain('do not have the same secret');
});

it('"quorum" survives one of three members down but not two; "all" survives neither', async () => {
  const leader = await cluster.leader();
  const redis = new Redis(leader.port, '127.0.0.1');
  const shared = new SharedState(new RedisJobStore(redis), 'test:', null, systemClock);
  await shared.set('k', 'a', { consistency: 'all' });
  const [second, third] = cluster.daemons.filter((daemon) => daemon !== leader);
  await second!.kill();
  await shared.set('k', 'b', { consistency: 'quorum' });
  await expect(shared.set('k', 'c', { consistency: 'all' })).rejects.toThrow(
    '2 of 3 copies of the store have the change; expected 3',
  );
  await third!.kill();
  await expect(shared.set('k', 'd', { consistency: 'quorum' })).rejects.toThrow();
  redis.disconnect();
});
