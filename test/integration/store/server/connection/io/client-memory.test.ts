// maxmemory-clients closes the connections with the largest buffers.

import { afterEach, beforeEach, expect, test } from 'vitest';
import { RawClient, resp } from '../../../../../harness/raw-client.js';
import { ask } from '../../../../../harness/resp-client.js';
import { setConfig } from '../../../../../harness/settings.js';
import { until } from '../../../../../harness/waiting.js';
import { startServer, type TestServer } from '../../test-server.js';

const MIB = 1024 * 1024;

let node: TestServer;
const open: RawClient[] = [];

beforeEach(async () => {
  node = await startServer();
});

afterEach(async () => {
  for (const client of open.splice(0)) client.destroy();
  await node.close();
});

/** A client of which the server holds `bytes` of an unfinished command. */
async function clientWithPartialCommand(bytes: number, ...first: string[]): Promise<RawClient> {
  const client = new RawClient(node.port);
  open.push(client);
  for (const line of first) await client.lines(line).expect('+OK\r\n');
  const head = `*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$${bytes + MIB}\r\n`;
  client.send(head, Buffer.alloc(bytes));
  const { clients } = node.server;
  await until(() => client.ended || [...clients.values()].at(-1)!.inputBytes >= bytes);
  return client;
}

test('evicts the largest client first, and never an exempt client', async () => {
  setConfig(node.settings, ['maxmemory-clients', '40mb']);
  const exempt = await clientWithPartialCommand(30 * MIB, 'CLIENT NO-EVICT ON');
  const small = await clientWithPartialCommand(5 * MIB);
  const large = await clientWithPartialCommand(25 * MIB);
  const last = await clientWithPartialCommand(15 * MIB);
  await large.closed();
  expect([exempt, small, last].map(({ ended }) => ended)).toEqual([false, false, false]);
  expect(node.server.stats.clientsEvicted).toBe(1);
  expect(node.warnings).toHaveLength(1);
});

test('unread replies count toward maxmemory-clients', async () => {
  setConfig(node.settings, ['maxmemory-clients', '20mb']);
  const slowReader = new RawClient(node.port);
  open.push(slowReader);
  await slowReader.send(resp('SET', 'k', 'v'.repeat(15 * MIB))).expect('+OK\r\n');
  slowReader.socket.pause();
  slowReader.send(resp('GET', 'k'));
  await until(() => [...node.server.clients.values()][0]!.memory > 10 * MIB);
  const other = await clientWithPartialCommand(8 * MIB);
  await until(() => node.server.clients.size === 1);
  expect(other.ended).toBe(false);
});

test('rejects an oversized command as soon as its length is announced', async () => {
  setConfig(node.settings, ['maxmemory', '100mb', 'maxmemory-clients', '5%']);
  const client = new RawClient(node.port);
  open.push(client);
  client.send(`*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$${6 * MIB}\r\nv`);
  expect(await client.closed()).toMatch(/^-ERR Protocol error: too big request: .* 5242880 bytes/);
});

test('a command held by CLIENT PAUSE counts toward maxmemory-clients', async () => {
  setConfig(node.settings, ['maxmemory-clients', '40mb']);
  const command = resp('SET', 'k', 'v'.repeat(15 * MIB));
  const clients = Array.from({ length: 3 }, () => new RawClient(node.port));
  open.push(...clients);
  await clients[0]!.lines('CLIENT PAUSE 60000 WRITE').expect('+OK\r\n');
  for (const client of clients) client.send(command);
  await until(() => node.server.stats.clientsEvicted === 1);
  expect(node.server.clients.size).toBe(2);
});

test('a small node shows its own limit, and lets a pipeline use half of it', async () => {
  const limit = (): Promise<string> => ask(node.port, 'CONFIG GET maxmemory-clients');
  expect(await limit()).toBe(`maxmemory-clients,${512 * MIB}`);
  node.group.capacities.own = 128 * MIB;
  expect(await limit()).toBe(`maxmemory-clients,${128 * MIB}`);
  const client = new RawClient(node.port);
  open.push(client);
  client.socket.pause();
  const echo = Buffer.from(resp('ECHO', 'x'.repeat(MIB / 16)));
  for (let count = 0; count < 60 * 16; count++) client.send(echo);
  await until(() => client.socket.writableLength === 0);
  client.lines('QUIT').socket.resume();
  expect((await client.closed()).slice(-5)).toBe('+OK\r\n');
});

test('a transaction that has grown too large holds no memory', async () => {
  setConfig(node.settings, ['client-query-buffer-limit', '1mb']);
  const client = new RawClient(node.port);
  open.push(client);
  await client.lines('MULTI').expect('+OK\r\n');
  const command = resp('SET', 'k', 'v'.repeat(MIB / 2));
  client.send(command, command, command);
  await client.expect('+QUEUED\r\n');
  await client.answer(/too large[^\n]*\n/);
  expect([...node.server.clients.values()][0]!.memory).toBeLessThan(MIB);
});

test('delivers one reply that is larger than the capacity', async () => {
  Object.assign(node.server.group.capacities, { own: 8 * MIB });
  setConfig(node.settings, ['client-query-buffer-limit', '4mb']);
  const client = new RawClient(node.port);
  open.push(client);
  const value = 'v'.repeat(MIB);
  await client.send(resp('SET', 'k', value)).expect('+OK\r\n');
  await client.send(resp('MGET', ...Array(24).fill('k'))).expect(resp(...Array(24).fill(value)));
  expect(node.server.stats.clientsEvicted).toBe(0);
});

const VALUE = 'v'.repeat(MIB / 4);
const VALUE_REPLY = `$${VALUE.length}\r\n${VALUE}\r\n`;

/** A client that has stored a large string, and a hash with a large and a small field. */
async function clientWithLargeValues(): Promise<RawClient> {
  const client = new RawClient(node.port);
  open.push(client);
  await client.send(resp('SET', 'string', VALUE)).expect('+OK\r\n');
  await client.send(resp('HSET', 'hash', 'large', VALUE, 'small', 'v')).expect(':2\r\n');
  return client;
}

test.each([
  ['GET string', 'INCR n'],
  ['GET string', 'MULTI\r\nINCR n\r\nEXEC'],
  ['MGET none string', 'INCR n'],
  ['HGET hash large', 'INCR n'],
  ['HMGET hash small large', 'INCR n'],
])('a pipeline that alternates %j and %j is not closed for its replies', async (read, write) => {
  const client = await clientWithLargeValues();
  setConfig(node.settings, ['maxmemory-clients', '8mb']);
  const session = [...node.server.clients.values()][0]!;
  client.socket.pause();
  client.send(`${write}\r\n${read}\r\n`.repeat(100), 'QUIT\r\n');
  await until(() => session.closed || session.outputBytes > MIB / 2);
  client.socket.resume();
  expect((await client.closed()).split(VALUE_REPLY)).toHaveLength(101);
  expect(node.warnings).toEqual([]);
  expect(await ask(node.port, 'GET n')).toBe('100');
});

test('writes do not wait for short reads of large values, or for replies already sent', async () => {
  const client = await clientWithLargeValues();
  for (let n = 1; n <= 8; n++) {
    client.send('INCR n\r\nGET string\r\nINCR m\r\n');
    await client.expect(`:${n}\r\n${VALUE_REPLY}:${n}\r\n`);
  }
  node.group.automatic = false;
  client.send('INCR n\r\nGETBIT string 7\r\nHGET hash small\r\nGET hash\r\n'.repeat(10));
  const session = [...node.server.clients.values()][0]!;
  await until(() => session.replies.length === 40);
});
