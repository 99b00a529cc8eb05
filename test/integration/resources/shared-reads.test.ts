// The leader evicts by the reads of all members.

import { expect, onTestFinished, test } from 'vitest';
import { Cluster } from '../../harness/cluster.js';
import { ask, RespClient } from '../../harness/resp-client.js';
import { eventually } from '../../harness/waiting.js';

test('keys that are read through a follower survive eviction', async () => {
  const cluster = await Cluster.start(3, [
    '-maxmemory=2mb',
    '-maxmemory-policy=allkeys-lfu',
    '-lfu-decay-time=0',
  ]);
  const leader = await cluster.leader();
  const connect = () => RespClient.connect('127.0.0.1', cluster.others(leader)[0]!.port, 20_000);
  const [client, noTouch] = await Promise.all([connect(), connect()]);
  onTestFinished(() => {
    for (const each of [client, noTouch]) each.close();
    return cluster.stop();
  });
  const store = async (prefix: string): Promise<string[]> => {
    const keys = Array.from({ length: 50 }, (_, i) => `${prefix}:${i}`);
    await client.call(['MSET', ...keys.flatMap((key) => [key, 'x'.repeat(1000)])]);
    return keys;
  };
  const frequency = async (key: string) => Number(await ask(leader.port, `OBJECT FREQ ${key}`));
  const [plain, scripted] = await Promise.all([store('plain'), store('script'), store('quiet')]);
  const initial = await frequency('quiet:0');
  await noTouch.call(['CLIENT', 'NO-TOUCH', 'on']);
  await eventually('the leader knows the reads', async () => {
    await noTouch.call(['GET', 'quiet:0']);
    await client.call(['MGET', ...plain]);
    await client.call(['EVAL_RO', "redis.call('MGET', unpack(KEYS))", '50', ...scripted]);
    return (await frequency('plain:0')) > initial && (await frequency('script:0')) > initial;
  });
  expect(await frequency('quiet:0')).toBe(initial);
  for (let round = 0; round < 150; round++) await store(`unread${round}`);
  expect(await client.call(['DBSIZE'])).toBeLessThan(3000);
  expect(await client.call(['EXISTS', ...plain, ...scripted])).toBeGreaterThan(90);
}, 60_000);
