// The Valkey commands and options that Elemta uses. See also test/docs/guides/elemta.ts.

import { join } from 'node:path';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { SmtpNode } from '../../../src/mail/node/node.js';
import { Cluster } from '../../harness/cluster.js';
import { startAlone } from '../../harness/daemon.js';
import { freePort } from '../../harness/ports.js';
import { run } from '../../harness/programs.js';
import { eventually } from '../../harness/waiting.js';
import { sendOne } from './client.js';
import { type Sink, startSink } from './next-hop.js';
import { startNode, testYaml } from './node.js';

let cluster: Cluster;
let members: Redis[];
let sink: Sink;

beforeAll(async () => {
  cluster = await Cluster.start(3);
  members = cluster.ports.map((port) => new Redis(port, '127.0.0.1'));
  // One of the tests kills a member.
  for (const member of members) member.on('error', () => {});
  sink = await startSink();
});
afterAll(async () => {
  for (const member of members) member.disconnect();
  await sink.close();
  await cluster.stop();
});

/** Returns the reply on which all members agree. */
async function agreedReply<T>(ask: (member: Redis) => Promise<T>): Promise<T> {
  const [first, ...others] = await Promise.all(members.map(ask));
  for (const other of others) expect(other).toEqual(first);
  return first!;
}

it('all members list the same counters, including the one for ::1', async () => {
  const smtp = '{ host: "::", hostname: mx.test, drain_timeout: 1s }';
  const limits = '[{ name: ip, of: connections, by: client, max: 100, per: 1m }]';
  const yaml = testYaml({ smtp, limits, store: '{ command_timeout: 10s }' });
  const nodes: SmtpNode[] = [];
  for (const [at, port] of cluster.ports.entries()) {
    const storeUrl = `valkey://127.0.0.1:${port}`;
    nodes.push(await startNode({ id: `n${at}`, storeUrl, nextHopPort: sink.port, yaml }));
  }
  try {
    const hosts = ['127.0.0.1', '::1'];
    const clients = nodes.flatMap(({ smtpPort }) =>
      hosts.map((host) => sendOne(smtpPort, { host })),
    );
    for (const reply of await Promise.all(clients)) expect(reply).toMatch(/^250 /);
    const pattern = 'elemta:ratelimit:*';
    const keys = ['elemta:ratelimit:ip:127.0.0.1', 'elemta:ratelimit:ip:::1'];
    expect(await agreedReply(async (member) => (await member.keys(pattern)).sort())).toEqual(keys);
    const scanned = await agreedReply(async (member) => {
      const found: string[] = [];
      for await (const some of member.scanStream({ match: pattern })) found.push(...some);
      return found.sort();
    });
    expect(scanned).toEqual(keys);
    expect(await agreedReply((member) => member.zcard(keys[1]!))).toBe(3);
  } finally {
    await Promise.all(nodes.map((node) => node.stop()));
  }
});

// The client speaks RESP3, where a member and its score are a pair.
it('rate limiter commands get the same replies as from Valkey', async () => {
  const key = 'elemta:ratelimit:ip:1.2.3.4';
  const now = 1_800_000_000;
  const hit = (member: Redis, at: number, number: string): Promise<unknown[]> =>
    Promise.all([
      member.call('ZREMRANGEBYSCORE', key, 0, at - 60),
      member.call('ZCOUNT', key, at - 60, at),
      member.call('ZADD', key, at, `req_${at}_${number}`),
      member.call('EXPIRE', key, 120),
    ]);
  expect(await hit(members[0]!, now, '001')).toEqual([0, 0, 1, 1]);
  expect(await hit(members[1]!, now, '002')).toEqual([0, 1, 1, 1]);
  expect(await hit(members[2]!, now + 61, '001')).toEqual([2, 0, 1, 1]);
  const left = [`req_${now + 61}_001`, String(now + 61)];
  expect(await agreedReply((member) => member.zrange(key, '0', '-1', 'WITHSCORES'))).toEqual(left);
  expect(await agreedReply((member) => member.zcard(key))).toBe(1);
});

it('one node leads until its lease expires, then another takes over', async () => {
  const acquireLease = (at: number): Promise<unknown> =>
    members[at]!.set('elemta:cluster:leader', `node${at}`, 'EX', 30, 'NX');
  const answers = await Promise.all([0, 1, 2].map(acquireLease));
  expect(answers.filter((answer) => answer === 'OK')).toHaveLength(1);
  expect(answers.filter((answer) => answer === null)).toHaveLength(2);
  const leader = answers.indexOf('OK');
  expect(await agreedReply((member) => member.get('elemta:cluster:leader'))).toBe(`node${leader}`);
  for (const member of members) {
    expect(await member.ttl('elemta:cluster:leader')).toBeGreaterThan(0);
  }
  const next = (leader + 1) % 3;
  await members[next]!.pexpire('elemta:cluster:leader', 100);
  await eventually(
    'the next node acquires the lease',
    async () => (await acquireLease(next)) === 'OK',
  );
  expect(await acquireLease(leader)).toBe(null);
});

it('a node registration expires on all members at the same time', async () => {
  const key = 'elemta:cluster:nodes:n1';
  const registration = JSON.stringify({ id: 'n1', role: 'worker' });
  await members[0]!.set(key, registration, 'EX', 30);
  expect(await agreedReply((member) => member.keys('elemta:cluster:nodes:*'))).toEqual([key]);
  expect(await agreedReply((member) => member.get(key))).toBe(registration);
  await members[0]!.pexpire(key, 100);
  await eventually(
    'the key has expired on one member',
    async () => (await members[1]!.get(key)) === null,
  );
  // Once one member has reported the expiry, no member may return the key.
  expect(await agreedReply((member) => member.get(key))).toBe(null);
  expect(await agreedReply((member) => member.keys('elemta:cluster:nodes:*'))).toEqual([]);
});

it('supports the commands of the Elemta queue', async () => {
  const [first, second] = members as [Redis, Redis];
  expect(await first.zadd('q:queue:pending', 1, 'a')).toBe(1);
  expect(await second.zpopmin('q:queue:pending', 1)).toEqual(['a', '1']);
  await second.zadd('q:queue:processing', 1_600_000_000.5, 'a');
  const due = ['-inf', '1700000000.000000'] as const;
  expect(await first.zrangebyscore('q:queue:processing', ...due)).toEqual(['a']);
  expect(await first.zrem('q:queue:processing', 'a')).toBe(1);
  expect(await agreedReply((member) => member.zcard('q:queue:processing'))).toBe(0);
});

it('stores the delivery counters and recent errors of Elemta', async () => {
  const [first] = members as [Redis];
  await Promise.all(members.map((member) => member.incr('elemta:metrics:delivered')));
  expect(await first.expire('elemta:metrics:delivered', 86_400)).toBe(1);
  expect(await agreedReply((member) => member.get('elemta:metrics:delivered'))).toBe('3');
  const errors = Array.from({ length: 120 }, (_, i) => `error ${i}`);
  await first.lpush('elemta:metrics:recent_errors', ...errors);
  await first.ltrim('elemta:metrics:recent_errors', 0, 99);
  expect(await agreedReply((member) => member.llen('elemta:metrics:recent_errors'))).toBe(100);
  const newest = await agreedReply((member) => member.lrange('elemta:metrics:recent_errors', 0, 9));
  expect(newest).toEqual(errors.slice(-10).reverse());
});

it('1,000 tracked addresses use less than 150 KB', async () => {
  const keys = Array.from({ length: 1000 }, (_, i) => `track:ip:10.0.${i >> 8}.${i & 255}`);
  await Promise.all(keys.map((key) => members[0]!.zadd(key, 1_800_000_000, 'req_1800000000_001')));
  const sizes = await Promise.all(keys.map((key) => members[0]!.memory('USAGE', key)));
  // Elemta's documents say 10 KB, which is less than the keys alone. Redis 7.0 says 120 KB.
  const total = sizes.reduce<number>((sum, size) => sum + Number(size), 0);
  expect(total).toBeLessThan(150_000);
});

it('gives the replies that the go-redis test of Elemta expects', async () => {
  const [first, second, third] = members as [Redis, Redis, Redis];
  expect(await first.set('test:key', 'value', 'EX', 60)).toBe('OK');
  expect(await second.get('test:key')).toBe('value');
  expect(await second.setnx('test:key', 'other')).toBe(0);
  expect(await third.exists('test:key')).toBe(1);
  expect(await third.del('test:key')).toBe(1);
  expect(await first.exists('test:key')).toBe(0);
  expect(await first.incrby('test:counter', 5)).toBe(5);
  expect(await second.incrby('test:counter', 3)).toBe(8);
  expect(await third.decrby('test:counter', 2)).toBe(6);
});

it('token bucket values are stored exactly as written', async () => {
  expect(await members[0]!.setex('elemta:ratelimit:k:tokens', 60, '19.000000')).toBe('OK');
  expect(await agreedReply((member) => member.get('elemta:ratelimit:k:tokens'))).toBe('19.000000');
  const ttl = await members[2]!.ttl('elemta:ratelimit:k:tokens');
  expect(ttl).toBeGreaterThan(0);
  expect(ttl).toBeLessThanOrEqual(60);
});

it('killing a node loses no counter, and the other nodes keep serving', async () => {
  const [killed, ...left] = [await cluster.leader()].flatMap((each) => [
    each,
    ...cluster.others(each),
  ]);
  const clients = left.map(({ port }) => new Redis(port, '127.0.0.1'));
  let counted = 0;
  let unknown = 0;
  const count = async (client: Redis, times: number): Promise<void> => {
    for (let i = 0; i < times; i++) {
      await client.incr('elemta:killed').then(
        () => counted++,
        () => unknown++,
      );
    }
  };
  const before = Promise.all(clients.map((client) => count(client, 200)));
  await killed!.kill();
  await before;
  await Promise.all(clients.map((client) => count(client, 10)));
  const value = Number(await clients[0]!.get('elemta:killed'));
  expect(value).toBeGreaterThanOrEqual(counted);
  expect(value).toBeLessThanOrEqual(counted + unknown);
  for (const client of clients) client.disconnect();
  await killed!.start();
  await cluster.ready();
});

it("a member accepts Elemta's Valkey options and URL, and exports its metrics", async () => {
  const metrics = await freePort();
  const flags = [
    '--appendonly',
    'yes',
    '--appendfsync',
    'everysec',
    '--maxmemory',
    '512mb',
    '--maxmemory-policy',
    'allkeys-lru',
    '--requirepass',
    'pw',
    `-metrics-port=${metrics}`,
  ];
  const daemon = await startAlone(join(cluster.directory, 'alone'), flags);
  try {
    for (const scheme of ['valkey', 'redis']) {
      const url = `${scheme}://:pw@127.0.0.1:${daemon.port}`;
      const result = await run('bin/helios-cli', ['--url', url, 'set', 'key', 'value']);
      expect(result).toMatchObject({ code: 0, output: expect.stringContaining('OK') });
    }
    const client = new Redis(daemon.port, '127.0.0.1', { password: 'pw' });
    const policy = await client.config('GET', 'maxmemory-policy');
    expect(policy).toEqual(['maxmemory-policy', 'allkeys-lru']);
    client.disconnect();
    const text = await (await fetch(`http://127.0.0.1:${metrics}/metrics`)).text();
    const names = ['up', 'db0_keys', 'used_memory_bytes', 'maxmemory_bytes', 'commands_total'];
    for (const name of [...names, 'commands_processed_total']) {
      expect(text).toMatch(new RegExp(`^valkey_${name}(?:\\{.*\\})? \\d`, 'm'));
    }
  } finally {
    await daemon.kill();
  }
});
