// CLIENT PAUSE drops the waiting commands of clients that leave, and only those.

import { afterEach, beforeEach, expect, test } from 'vitest';
import { RawClient } from '../../../../harness/raw-client.js';
import { ask } from '../../../../harness/resp-client.js';
import { until } from '../../../../harness/waiting.js';
import { startServer, type TestServer } from '../test-server.js';

/** Far more than one read of a socket. */
const LONG_PIPELINE = 'INCR n\r\n'.repeat(100_000);

let node: TestServer;
beforeEach(async () => {
  node = await startServer();
});
afterEach(() => node.close());

async function pausedClient(input: string): Promise<RawClient> {
  await ask(node.port, 'CLIENT PAUSE 600000 WRITE');
  const client = new RawClient(node.port);
  await client.deliver(input);
  await until(() => node.server.clients.values().some(({ blocked }) => blocked));
  return client;
}

async function counterAfterPause(): Promise<string> {
  await ask(node.port, 'CLIENT UNPAUSE');
  return ask(node.port, 'INCRBY n 0');
}

test.for([
  ['a command', 'INCR n\r\n'],
  ['a transaction', 'MULTI\r\nINCR n\r\nEXEC\r\n'],
  ['a long pipeline', LONG_PIPELINE],
] as const)('drops %s of a client that hangs up or resets', async ([, input]) => {
  for (const leave of ['destroy', 'resetAndDestroy'] as const) {
    (await pausedClient(input)).socket[leave]();
    await until(() => node.server.clients.size === 0);
  }
  expect(await counterAfterPause()).toBe('0');
});

test('answers the earlier commands of a client that half-closes', async () => {
  const client = await pausedClient('GET n\r\nINCR n\r\nPING\r\n');
  client.socket.end();
  expect(await client.closed()).toBe('$-1\r\n');
  expect(await counterAfterPause()).toBe('0');
});

test('runs the whole pipeline of a client that stays', async () => {
  const client = await pausedClient(LONG_PIPELINE);
  await ask(node.port, 'CLIENT UNPAUSE');
  client.socket.end();
  expect((await client.closed()).slice(-9)).toBe(':100000\r\n');
});

test('runs the commands of a client that has left before the pause', async () => {
  const client = new RawClient(node.port);
  await client.lines('SETRANGE large 8000000 x').expect(':8000001\r\n');
  const [session] = node.server.clients.values();
  // The unread replies keep the write from starting.
  client.lines('GET large', 'GET large', 'GET large', 'INCR n').socket.pause().end();
  await until(() => session!.hasEnded);
  await ask(node.port, 'CLIENT PAUSE 600000 WRITE');
  client.socket.resume();
  await until(() => session!.blocked || session!.closed);
  await ask(node.port, 'CLIENT UNPAUSE');
  expect((await client.closed()).slice(-4)).toBe(':1\r\n');
});
