// What Redis does within one command, and Helios across members: serving blocked clients after a
// push, and counting subscribers in a script. The expected replies are those of Valkey 9.

import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { Cluster } from '../../harness/cluster.js';
import type { Daemon } from '../../harness/daemon.js';
import { RawClient } from '../../harness/raw-client.js';
import { ask, infoAt, type Reply, RespClient } from '../../harness/resp-client.js';
import { eventually } from '../../harness/waiting.js';

let cluster: Cluster;
let leader: Daemon;
let followers: Daemon[];

beforeAll(async () => {
  cluster = await Cluster.start(3);
  await cluster.ready();
});
beforeEach(async () => {
  leader = await cluster.leader();
  followers = cluster.others(leader);
  await ask(leader.port, 'FLUSHALL');
});
afterAll(() => cluster.stop());

async function connect({ port }: Daemon): Promise<RespClient> {
  const client = await RespClient.connect('127.0.0.1', port, 30_000);
  onTestFinished(() => client.close());
  return client;
}

/** Sends commands, separated by `|`, as a pipeline. Resolves with the last reply. */
async function pipeline(client: RespClient, lines: string): Promise<Reply> {
  const replies = await Promise.all(lines.split('|').map((line) => client.call(line.split(' '))));
  return replies.at(-1)!;
}

/** Resolves once the client is blocked, and all members have heard of it. */
async function block(node: Daemon, line: string): Promise<{ reply: Promise<string> }> {
  const blockedCount = async () => Number((await infoAt(node.port, 'clients')).blocked_clients);
  const before = await blockedCount();
  const reply = pipeline(await connect(node), line).then(String, String);
  await eventually('the client is blocked', async () => (await blockedCount()) > before);
  await ask(node.port, 'SET barrier 1');
  return { reply };
}

const PLACES = {
  'one follower': () => ({ pusher: followers[0]!, waiter: followers[0]! }),
  'the leader and a follower': () => ({ pusher: leader, waiter: followers[0]! }),
  'two followers': () => ({ pusher: followers[1]!, waiter: followers[0]! }),
};

describe.each(Object.entries(PLACES))('with pusher and waiter on %s', (_, place) => {
  const script = `EVAL redis.call('RPUSH','low','l')redis.call('RPUSH','high','h') 0`;

  it.each([
    ['BLPOP high low 5', 'MULTI|RPUSH low l|RPUSH high h|EXEC', 'high,h'],
    ['BLMPOP 5 2 high low LEFT', 'MULTI|RPUSH low l|RPUSH high h|EXEC|RPUSH high i', 'high,h'],
    ['BZPOPMIN high low 5', 'MULTI|ZADD low 1 l|ZADD high 2 h|EXEC', 'high,h,2'],
    ['BLPOP high low 5', script, 'high,h'],
    ['BLPOP high low 5', 'RPUSH low l|RPUSH high h', 'low,l'],
  ])('%s after %s gets %s', async (pop, pushes, expected) => {
    const { pusher, waiter } = place();
    const { reply } = await block(waiter, pop);
    await pipeline(await connect(pusher), pushes);
    expect(await reply).toBe(expected);
  });

  it.each([
    ['BLPOP signal 5', 'LPUSH signal 1|DEL signal', 'signal,1', '0'],
    ['BZPOPMIN signal 5', 'ZADD signal 1 m|UNLINK other signal', 'signal,m,1', '0'],
    ['BRPOPLPUSH signal held 5', 'LPUSH signal 1|MULTI|DEL signal|EXEC', '1', '0'],
    ['BLPOP signal 5', `EVAL redis.call('RPUSH','signal',1,2) 0|DEL signal`, 'signal,1', '1'],
  ])('%s gets its signal from %s', async (pop, lines, expected, deleted) => {
    const { pusher, waiter } = place();
    const { reply } = await block(waiter, pop);
    expect(String(await pipeline(await connect(pusher), lines))).toBe(deleted);
    expect(await reply).toBe(expected);
  });

  it('a signal that a transaction pushes and deletes wakes nobody', async () => {
    const { pusher, waiter } = place();
    const { reply } = await block(waiter, 'BLPOP signal 5');
    await pipeline(await connect(pusher), 'MULTI|LPUSH signal 1|DEL signal|EXEC|LPUSH signal 2');
    expect(await reply).toBe('signal,2');
  });
});

it('a frozen member with a waiter does not prevent a deletion', async () => {
  const [frozen] = followers;
  await block(frozen!, 'BLPOP signal 0');
  frozen!.pause();
  onTestFinished(() => frozen!.resume());
  expect(await pipeline(await connect(leader), 'LPUSH signal 1|DEL signal')).toBe(1);
});

describe('a script', () => {
  const COUNTS = `return {
    redis.call('PUBLISH', 'news', 'x'), redis.call('SPUBLISH', 'news', 'x'),
    redis.call('PUBSUB', 'NUMSUB', 'news')[2], redis.call('PUBSUB', 'NUMPAT'),
    redis.call('PUBSUB', 'CHANNELS', 'n*')}`;
  const STORE = `redis.call('SET', 'receivers', redis.call('PUBLISH', 'news', 'x'))`;

  async function subscribe({ port }: Daemon, line: string): Promise<RawClient> {
    const client = new RawClient(port).lines(line);
    onTestFinished(() => client.destroy());
    await client.answer(/:1\r\n/);
    return client;
  }

  async function untilCounted(receivers: number): Promise<void> {
    for (const { port } of cluster.daemons) {
      const isCounted = async () => (await ask(port, 'PUBLISH news x')) === String(receivers);
      await eventually('the member counts the subscribers', isCounted);
    }
  }

  it('counts the subscribers of all members, as they come and go', async () => {
    await cluster.ready();
    const subscribers = [
      await subscribe(leader, 'SUBSCRIBE news'),
      await subscribe(followers[0]!, 'SUBSCRIBE news'),
      await subscribe(followers[1]!, 'PSUBSCRIBE n*'),
      await subscribe(followers[1]!, 'SSUBSCRIBE news'),
    ];
    await untilCounted(3);
    const clients = await Promise.all([...followers, leader].map(connect));
    const readOnly = ['EVAL_RO', `return redis.call('PUBSUB', 'NUMSUB', 'news')`, '0'];
    expect(await clients[0]!.call(readOnly)).toEqual(['news', 2]);
    for (const client of clients) {
      expect(await client.call(['EVAL', COUNTS, '0'])).toEqual([3, 1, 2, 1, ['news']]);
    }
    for (const subscriber of subscribers.toReversed()) subscriber.destroy();
    await untilCounted(0);
    expect(await clients[1]!.transaction([['EVAL', COUNTS, '0']])).toEqual([[0, 0, 0, 0, []]]);
  });

  it('stores the same count on a member that restarts from its snapshot', async () => {
    const [restarted, other] = followers;
    await subscribe(other!, 'SUBSCRIBE news');
    await subscribe(restarted!, 'SUBSCRIBE news');
    await untilCounted(2);
    const client = await connect(leader);
    await client.call(['EVAL', STORE, '0']);
    expect(await ask(restarted!.port, 'GET receivers')).toBe('2');
    await restarted!.endWithSnapshot();
    const isForgotten = async () => (await ask(leader.port, 'PUBLISH news x')) === '1';
    await eventually('the subscriber of the stopped member is gone', isForgotten);
    await client.call(['EVAL', STORE, '0']);
    await restarted!.start();
    await cluster.ready();
    expect(await ask(restarted!.port, 'GET receivers')).toBe('1');
    expect(new Set(await cluster.digests()).size).toBe(1);
  });
});
