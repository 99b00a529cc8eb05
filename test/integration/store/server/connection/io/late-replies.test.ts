// A command may need several consecutive writes before it has a reply. It keeps its position in the
// reply queue until then.

import { afterEach, beforeEach, expect, test } from 'vitest';
import { ErrorReply } from '../../../../../../src/store/resp/reply.js';
import type { Client } from '../../../../../../src/store/server/client.js';
import { DEFERRED, type ServerResult } from '../../../../../../src/store/server/command.js';
import { rowsOf } from '../../../../../../src/store/server/commands/row.js';
import { InternalWrite } from '../../../../../../src/store/server/internal-write.js';
import type { Server } from '../../../../../../src/store/server/server.js';
import { RawClient } from '../../../../../harness/raw-client.js';
import { startServer, type TestServer } from '../../test-server.js';

/** Pending retries, which the test runs manually. */
const retries: (() => void)[] = [];

/** Pops a list element, and queues a retry if the list is empty. */
function take(client: Client, args: readonly string[], server: Server): ServerResult {
  const attempt = (): void => {
    const write = new InternalWrite(['LPOP', args[2]!], client.db, client.user.number, (reply) => {
      if (reply === null) {
        retries.push(attempt);
        return;
      }
      client.activity.noteWrite(server.group.appliedIndex);
      client.resolve(reply);
    });
    server.group.write(write);
  };
  attempt();
  return DEFERRED;
}
const row = rowsOf('list', 'shard')('test|take', 3, [], take, {
  docs: ['1.0.0', 'O(1)', 'Waits for an element.'],
});

let node: TestServer;
let taker: RawClient;
let other: RawClient;

beforeEach(async () => {
  retries.length = 0;
  node = await startServer([row]);
  node.group.automatic = false;
  taker = new RawClient(node.port);
  other = new RawClient(node.port);
});

afterEach(async () => {
  taker.destroy();
  other.destroy();
  await node.close();
});

/** Waits for a client's write, and applies it. The node's own POPS SETTLE may precede it. */
async function applyWrite(): Promise<void> {
  const position = () => node.group.writes.findIndex(({ chunk }) => !chunk.includes('POPS'));
  while (position() < 0) await new Promise(setImmediate);
  node.group.step(position() + 1);
}

test('a blocking command is retried until it has a reply, and later commands of its client wait', async () => {
  taker.lines('SET a 1', 'TEST TAKE list', 'GET a', 'SET a 2', 'GET a');
  await applyWrite();
  await taker.expect('+OK\r\n');
  await applyWrite();
  expect(retries).toHaveLength(1);
  retries.pop()!();
  await applyWrite();
  expect(retries).toHaveLength(1);

  other.lines('SET a 3', 'RPUSH list x', 'GET a');
  await applyWrite();
  await applyWrite();
  await other.expect('+OK\r\n:1\r\n$1\r\n3\r\n');
  expect(taker.received).toBe('');

  retries.pop()!();
  await applyWrite();
  await taker.expect('$1\r\nx\r\n$1\r\n3\r\n');
  await applyWrite();
  await taker.expect('+OK\r\n$1\r\n2\r\n');
  expect(retries).toHaveLength(0);
});

test('a failed write returns its error as the reply', async () => {
  taker.lines('TEST TAKE list', 'PING');
  while (node.group.writes.length === 0) await new Promise(setImmediate);
  node.group.failWrite(new ErrorReply('UNKNOWN outcome'));
  await taker.expect('-UNKNOWN outcome\r\n+PONG\r\n');
});

test('a write may complete after its client has disconnected', async () => {
  taker.lines('TEST TAKE list');
  while (node.group.writes.length === 0) await new Promise(setImmediate);
  taker.destroy();
  while (node.server.clients.size > 1) await new Promise(setImmediate);
  node.group.foreign('RPUSH', 'list', 'x');
  node.group.step(1);
  other.lines('LLEN list');
  await other.expect(':0\r\n');
});
