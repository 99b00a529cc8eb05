// Which commands a leader holds during a planned handover, and which of them it drops.

import { afterEach, beforeEach, expect, onTestFinished, test } from 'vitest';
import { HandoverHold } from '../../../../../src/store/server/connection/handover-hold.js';
import { RawClient } from '../../../../harness/raw-client.js';
import { ask } from '../../../../harness/resp-client.js';
import { eventually, sleep } from '../../../../harness/waiting.js';
import { LEADER, MEMBERSHIP } from '../../../../unit/store/server/fake-group.js';
import { startServer, type TestServer } from '../test-server.js';

let node: TestServer;
let hold: HandoverHold;
let subscriber: RawClient;
let client: RawClient;

beforeEach(async () => {
  node = await startServer();
  hold = new HandoverHold(node.server, async () => {});
  subscriber = connect();
  client = connect();
  await subscriber.lines('SUBSCRIBE +switch-master').answer(/:1\r\n/);
  await client.lines('PING').expect('+PONG\r\n');
});

afterEach(() => node.close());

function connect(): RawClient {
  const connection = new RawClient(node.port);
  onTestFinished(() => connection.destroy());
  return connection;
}

function beginTransfer(): Promise<void> {
  return hold.around(async () => {
    node.group.membership = () => ({ ...MEMBERSHIP, transferee: 'node-2' });
  });
}

function announce(): void {
  node.group.leads = false;
  node.group.current = { ...LEADER, leaderId: 'node-2' };
}

function heldSession() {
  const find = () =>
    [...node.server.clients.values()].find((each) => each.backpressure.gate) ?? null;
  return eventually('a command is held', find);
}

test.each([
  ['an established', 'end', 'after', [], ''],
  ['an established', 'resetAndDestroy', 'after', [], ''],
  ['an established', 'end', 'after', ['CLIENT REPLY OFF'], '2'],
  ['an established', 'end', 'before', [], '2'],
  ['an established', 'resetAndDestroy', 'before', [], '2'],
  ['a new', 'end', 'after', [], '2'],
] as const)(
  'on %s connection, %s() %s the announcement with %j leaves the count %j',
  async (kind, end, when, prelude, count) => {
    await beginTransfer();
    const writer = kind === 'a new' ? connect() : client;
    writer.lines(...prelude, 'INCR n');
    const session = await heldSession();
    // Further input must not hide the end of the connection.
    for (const part of ['INCR', ' n\r\n']) await sleep(10).then(() => writer.deliver(part));
    await sleep(10);
    if (when === 'after') announce();
    writer.socket[end]();
    if (when === 'before') await eventually('the node sees the end', () => !session.isHeld);
    announce();
    await hold.released();
    await eventually('the connection is closed', () => session.closed);
    expect(await ask(node.port, 'GET n')).toBe(count);
  },
);

test.each([
  ['QUIT', ':1\r\n:2\r\n+OK\r\n'],
  ['SET word QUIT', ''],
])('a client that ends with %s after the announcement gets %j', async (last, replies) => {
  await beginTransfer();
  client.lines('INCR n', 'INCR n');
  await heldSession();
  announce();
  client.lines(last).socket.end();
  expect(await client.closed()).toBe(replies);
});

test('a client that stays gets its reply, and health checks never wait', async () => {
  await beginTransfer();
  client.lines('INCR n');
  const session = await heldSession();
  await connect().lines('PING').expect('+PONG\r\n');
  expect(session.blocked).toBe(true);
  announce();
  await client.expect(':1\r\n');
});

test('a failed transfer releases the commands, also those of a client that has left', async () => {
  await beginTransfer();
  client.lines('INCR n').socket.end();
  await heldSession();
  node.group.membership = () => MEMBERSHIP;
  expect(await client.closed()).toBe(':1\r\n');
});

test('a waiting worker that leaves takes no element with it', async () => {
  client.lines('BLPOP q 0');
  await eventually('the worker waits', () => node.server.waits.keys === 1);
  await beginTransfer();
  node.group.foreign('RPUSH', 'q', 'job');
  node.group.step();
  announce();
  client.destroy();
  expect(await ask(node.port, 'LLEN q')).toBe('1');
});

test('a check-and-set finishes before the transfer', async () => {
  await client.lines('WATCH n').expect('+OK\r\n');
  const begun = beginTransfer();
  await sleep(50);
  await client.lines('MULTI', 'INCR n', 'EXEC').expect('+OK\r\n+QUEUED\r\n*1\r\n:1\r\n');
  expect(node.group.membership().transferee).toBe('');
  await begun;
});

test('the leader does not wait for an idle watch', async () => {
  await client.lines('WATCH n').expect('+OK\r\n');
  node.group.now = () => Date.now() + 60_000;
  const begun = beginTransfer();
  client.lines('MULTI');
  await Promise.all([heldSession(), begun]);
});

test('without a subscriber by name, nothing is held', async () => {
  await subscriber.lines('UNSUBSCRIBE', 'PSUBSCRIBE *').answer(/psubscribe/);
  await beginTransfer();
  expect(node.server.gates.areOpen).toBe(true);
});
