// Pub/sub on one server: who gets which messages, when subscriptions begin and end, and what a
// client that does not read costs the others. test/compat/pubsub.test.ts compares with Redis.

import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { CLUSTER_DOWN } from '../../../../../src/store/replica/errors.js';
import { PubSub } from '../../../../../src/store/server/pubsub/pubsub.js';
import { iteratedEntries } from '../../../../harness/iterated-entries.js';
import { RawClient, resp } from '../../../../harness/raw-client.js';
import { setConfig } from '../../../../harness/settings.js';
import { until } from '../../../../harness/waiting.js';
import { startServer, type TestServer } from '../test-server.js';

let node: TestServer;
const open: RawClient[] = [];

beforeEach(async () => {
  node = await startServer();
});

afterEach(async () => {
  for (const client of open.splice(0)) client.destroy();
  await node.close();
});

function client(): RawClient {
  const connection = new RawClient(node.port);
  open.push(connection);
  return connection;
}

async function subscriber(channel: string): Promise<RawClient> {
  const connection = client().lines(`SUBSCRIBE ${channel}`);
  await connection.expect(`*3\r\n$9\r\nsubscribe\r\n$${channel.length}\r\n${channel}\r\n:1\r\n`);
  return connection;
}

const message = (text: string): string =>
  `*3\r\n$7\r\nmessage\r\n$1\r\na\r\n$${text.length}\r\n${text}\r\n`;

test('messages of other members arrive after the writes before them', async () => {
  const one = await subscriber('a');
  node.group.automatic = false;
  node.group.foreign('SET', 'k', 'new');
  node.group.foreign('PUBLISH', 'a', 'look');
  node.group.step(0);
  await one.expect(message('look'));
  expect(node.group.keyspace.database(0).has('k', 0)).toBe(true);
});

test('a subscription begins when the node is up to date, without old messages', async () => {
  node.group.automatic = false;
  node.group.canReadNow = false;
  node.group.foreign('PUBLISH', 'a', 'old');
  const one = client().lines('SUBSCRIBE a');
  await until(() => node.group.reads.length === 1);
  node.group.step(0);
  node.group.admitReads();
  await one.expect('*3\r\n$9\r\nsubscribe\r\n$1\r\na\r\n:1\r\n');
  node.group.foreign('PUBLISH', 'a', 'new');
  node.group.step(0);
  await one.expect(message('new'));
});

test('a node that cannot find out whether it is up to date closes the connection', async () => {
  node.group.automatic = false;
  node.group.canReadNow = false;
  const one = client().lines('SUBSCRIBE a');
  await until(() => node.group.reads.length === 1);
  node.group.failRead(CLUSTER_DOWN);
  expect(await one.closed()).toBe('');
});

test('disconnects subscribers that may have missed messages', async () => {
  const one = await subscriber('a');
  const other = client().lines('PING');
  await other.expect('+PONG\r\n');
  node.server.noteGap();
  expect(await one.closed()).toBe('');
  expect(other.ended).toBe(false);
  expect(node.server.subscriptions.channels).toBe(0);
});

test('closing a client removes its subscriptions', async () => {
  const one = client().lines('SUBSCRIBE a b', 'PSUBSCRIBE a*', 'SSUBSCRIBE s');
  await one.answer(/ssubscribe/);
  expect(node.server.subscriptions).toMatchObject({ channels: 2, patterns: 1, shardChannels: 1 });
  one.destroy();
  await until(() => node.server.clients.size === 0);
  expect(node.server.subscriptions).toMatchObject({ channels: 0, patterns: 0, shardChannels: 0 });
});

test('messages that a client caused itself come after the reply', async () => {
  const one = client().lines('HELLO 3', 'SUBSCRIBE a');
  await one.answer(/subscribe\r\n.*\r\na\r\n:1\r\n/);
  await one.expect(one.received);
  const push = (text: string): string => `>3\r\n$7\r\nmessage\r\n$1\r\na\r\n$1\r\n${text}\r\n`;
  one.lines('PUBLISH a 1', 'PUBLISH a 2', 'GET k');
  await one.expect(`:1\r\n${push('1')}:1\r\n${push('2')}_\r\n`);
  one.lines('MULTI', 'PUBLISH a 1', 'PUBLISH a 2', 'EXEC');
  const queued = '+OK\r\n+QUEUED\r\n+QUEUED\r\n';
  await one.expect(`${queued}*2\r\n:1\r\n:1\r\n${push('1')}${push('2')}`);
});

test('a slow subscriber is disconnected at its limit, and the others miss nothing', async () => {
  setConfig(node.settings, ['client-output-buffer-limit', 'pubsub 4mb 0 0']);
  const slowReader = await subscriber('a');
  slowReader.socket.pause();
  const reader = await subscriber('a');
  const publisher = client();
  const text = 'x'.repeat(100_000);
  const count = 200;
  for (let i = 0; i < count; i++) publisher.send(resp('PUBLISH', 'a', text));
  await reader.length(count * message(text).length);
  await until(() => node.server.clients.size === 2);
  expect(reader.received === message(text).repeat(count)).toBe(true);
  expect(node.server.subscriptions.channels).toBe(1);
});

test('subscription memory is accounted for, and capped per client', async () => {
  setConfig(node.settings, ['maxmemory-clients', '20mb']);
  const modest = await subscriber('a');
  const greedy = client();
  for (let i = 0; i < 100; i++) {
    const names = Array.from({ length: 1000 }, (_, at) => `${i}:${at}`);
    greedy.lines(`SUBSCRIBE ${names.join(' ')}`);
  }
  await greedy.closed();
  await until(() => node.server.subscriptions.channels === 1);
  expect(modest.ended).toBe(false);
});

test('the subscriptions of a client that has gone are removed in several turns', async () => {
  const greedy = client();
  const names = Array.from({ length: 10_000 }, (_, i) => `news:${i}`);
  greedy.lines(`SUBSCRIBE ${names.slice(0, 5000).join(' ')}`);
  greedy.lines(`PSUBSCRIBE ${names.slice(5000).join(' ')}`);
  await greedy.answer(/:10000\r\n$/);
  for (const each of node.server.clients.values()) each.close('now');
  expect(node.server.subscriptions.channels).toBeGreaterThan(0);
  await until(() => node.server.subscriptions.channels + node.server.subscriptions.patterns === 0);
});

test.each([['UNSUBSCRIBE'], ['RESET']])(
  '%s of many channels is spread over several event loop turns',
  async (command) => {
    const greedy = client();
    const names = Array.from({ length: 5000 }, (_, i) => `news:${i}`);
    await greedy.lines(`SUBSCRIBE ${names.join(' ')}`).answer(/:5000\r\n$/);
    greedy.lines(command, 'PING');
    const counts = new Set<number>();
    do {
      counts.add(node.server.subscriptions.channels);
      await new Promise(setImmediate);
    } while (node.server.subscriptions.channels > 0);
    expect(counts.size).toBeGreaterThan(4);
    await greedy.answer(/\+PONG\r\n$/);
  },
);

test('each node emits keyspace notifications for writes from all nodes', async () => {
  await client().lines('CONFIG SET notify-keyspace-events K$m').expect('+OK\r\n');
  const one = await subscriber('__keyspace@0__:k');
  const event = (name: string): string =>
    `*3\r\n$7\r\nmessage\r\n$16\r\n__keyspace@0__:k\r\n$${name.length}\r\n${name}\r\n`;
  node.group.automatic = false;
  node.group.foreign('LPUSH', 'k', 'not selected');
  node.group.foreign('SET', 'k', 'v');
  node.group.foreign('DEL', 'k');
  node.group.step(0);
  await one.expect(event('set'));
  await client().lines('GET k').expect('$-1\r\n');
  await one.expect(event('keymiss'));
});

test('emits no notification for a key of another shard', async () => {
  await client().lines('CONFIG SET notify-keyspace-events E$').expect('+OK\r\n');
  const one = await subscriber('__keyevent@0__:set');
  node.group.machine.keyspace.isElsewhere = (key) => key === 'a';
  await client().lines('SET a v', 'SET b v').expect('+OK\r\n+OK\r\n');
  await one.expect('*3\r\n$7\r\nmessage\r\n$18\r\n__keyevent@0__:set\r\n$1\r\nb\r\n');
});

test('a key miss is reported on the node that the client asked, even for writes', async () => {
  await client().lines('CONFIG SET notify-keyspace-events Em').expect('+OK\r\n');
  const one = await subscriber('__keyevent@0__:keymiss');
  const missed = (key: string): string =>
    `*3\r\n$7\r\nmessage\r\n$22\r\n__keyevent@0__:keymiss\r\n$1\r\n${key}\r\n`;
  node.group.automatic = false;
  node.group.foreign('GETSET', 'x', 'v');
  node.group.foreign('GETDEL', 'y');
  node.group.step(0);
  node.group.automatic = true;
  const writer = client().lines('GETSET a v', 'GETDEL b', 'SET c v GET');
  await writer.expect('$-1\r\n'.repeat(3));
  writer.lines('MULTI', 'GET d', 'SET d v', 'EXEC');
  await writer.answer(/\+OK\r\n$/);
  await one.expect(missed('a') + missed('b') + missed('c') + missed('d'));
});

test('the patterns of all members are counted once each, without visiting them', async () => {
  const { subscribers } = node.group;
  const remote = (name: string, count: number): void =>
    subscribers.onPeer('node-2', { fresh: false, counts: [{ kind: 'patterns', name, count }] });
  const patterns = (): number => PubSub.of(node.server).namesOf('patterns').size;
  for (const name of ['a*', 'b*', 'c*']) remote(name, 1);
  const one = client().lines('PSUBSCRIBE a* d*');
  await until(() => patterns() === 4);
  expect(iteratedEntries(patterns)).toBe(0);
  remote('a*', 0);
  remote('b*', 0);
  expect(patterns()).toBe(3);
  subscribers.onLinkDown('node-2');
  expect(patterns()).toBe(2);
  one.destroy();
  await until(() => patterns() === 0);
});

test("a change of a user checks only that user's subscriptions", async () => {
  const { users } = node.group.machine;
  users.set('default', ['-flushall'], 1);
  await subscriber('a');
  const checks = vi.spyOn(PubSub.of(node.server), 'every');
  users.set('other', ['on'], 1);
  await client().lines('PING').expect('+PONG\r\n');
  expect(checks).not.toHaveBeenCalled();
  users.set('default', ['resetchannels'], 1);
  await until(() => PubSub.of(node.server).channels === 0);
});
