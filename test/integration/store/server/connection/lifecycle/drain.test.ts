// Which commands a stopping node still takes, and when it closes a connection.

import { readSync } from 'node:fs';
import { afterEach, beforeEach, expect, onTestFinished, test } from 'vitest';
import { DataClient } from '../../../../../../src/gateway/data-client.js';
import { drainClients } from '../../../../../../src/store/server/connection/lifecycle/quiesce.js';
import { SHUTDOWN_GATE } from '../../../../../../src/store/server/gates.js';
import { MaintenanceNotifications } from '../../../../../../src/store/server/pubsub/maintenance-notifications.js';
import { RawClient } from '../../../../../harness/raw-client.js';
import { eventually, sleep } from '../../../../../harness/waiting.js';
import { startServer, type TestServer } from '../../test-server.js';

let node: TestServer;
let client: RawClient;

beforeEach(async () => {
  node = await startServer();
  client = new RawClient(node.port);
});

afterEach(async () => {
  client.destroy();
  await node.close();
});

/** Reads the counter as the HTTP API does, which the drain does not hold. */
function counter() {
  const login = { user: node.server.access.users.default, givenHash: '' };
  const reader = new DataClient(node.server, '127.0.0.1:1', login);
  onTestFinished(() => reader.disconnect());
  return reader.call('GET', 'n');
}

test('a pending write is answered, and later input is discarded without a reset', async () => {
  const { group, server } = node;
  group.automatic = false;
  client.lines('INCR n');
  await eventually('the write is pending', () => group.writes.length === 1);
  const drained = drainClients(server);
  const [session] = server.clients.values();
  // This is more than the kernel buffers, so it arrives only if the node reads after the close.
  const delivered = client.deliver('INCR n\r\n'.repeat(2_000_000));
  await eventually('the next write is held', () => session!.blocked);
  group.step();
  group.automatic = true;
  await Promise.all([drained, delivered]);
  expect(await client.closed()).toBe(':1\r\n');
  expect(await counter()).toBe('1');
});

test.each([
  ['pipeline', 'GET n\r\nINC', '$-1\r\n', 'R n\r\nLPOP q\r\n', ':1\r\n$-1\r\n'],
  ['transaction', 'MULTI\r\n', '+OK\r\n', 'INCR n\r\nEXEC\r\n', '+QUEUED\r\n*1\r\n:1\r\n'],
])('a begun %s finishes, and the next does not start', async (_, head, reply, rest, replies) => {
  await client.send(head).expect(reply);
  node.server.gates.close(SHUTDOWN_GATE);
  const drained = drainClients(node.server);
  await client.send(rest).expect(replies);
  expect(await client.send(head + rest).closed()).toBe('');
  await drained;
  expect(await counter()).toBe('1');
});

test('a transaction that stays open does not stop the drain, and is not executed', async () => {
  await client.lines('MULTI', 'INCR n').expect('+OK\r\n+QUEUED\r\n');
  await drainClients(node.server);
  expect(await client.lines('EXEC').closed()).toBe('');
  expect(await counter()).toBe(null);
});

const TRANSACTION = ['MULTI', 'INCR n', 'EXEC'];

test.each([
  ['the drain', () => drainClients(node.server), []],
  ['the drain of back-to-back transactions', () => drainClients(node.server), ['WATCH n']],
  ['the close after a reply', () => MaintenanceNotifications.of(node.server).moveClients(), []],
])('%s waits from WATCH to EXEC', async (_, stop, next) => {
  await client.lines('WATCH n').expect('+OK\r\n');
  node.server.gates.close(SHUTDOWN_GATE);
  const stopped = stop();
  await sleep(20);
  await client.lines('LPOP q').expect('$-1\r\n');
  await client.lines(...TRANSACTION, ...next).expect('+OK\r\n+QUEUED\r\n*1\r\n:1\r\n');
  expect(await client.lines('WATCH n').closed()).toBe('');
  await stopped;
});

test('leftover watches stop neither the drain nor the close on a removed node', async () => {
  const other = new RawClient(node.port);
  for (const each of [client, other]) await each.lines('WATCH n').expect('+OK\r\n');
  node.group.removed = true;
  node.server.noteGap();
  await drainClients(node.server);
  expect(await client.lines(...TRANSACTION).closed()).toBe('');
  expect(await other.closed()).toBe('');
  expect(await counter()).toBe(null);
});

test('health checks are still answered', async () => {
  await drainClients(node.server);
  await client.lines('PING').expect('+PONG\r\n');
  expect(await client.lines('INFO raft').receives(/raft_state/)).toBe(true);
});

test.skipIf(process.platform !== 'linux')('the last reply ends together with the FIN', async () => {
  // The client's kernel delays its acknowledgements only after some requests and replies.
  for (let i = 0; i < 50; i++) await client.lines('PING').expect('+PONG\r\n');
  // Like a request, an empty line acknowledges the previous reply.
  client.send('\r\n');
  const [session] = node.server.clients.values();
  session!.leaveAfterNextReply();
  session!.send(1);
  session!.flush();
  // Node sends the FIN later in the event loop. A client in another process can read before that.
  const { fd } = Reflect.get(client.socket, '_handle');
  expect(readSync(fd, Buffer.alloc(16))).toBe(':1\r'.length);
  expect(await client.closed()).toBe('\n');
});
