// Which commands a leader holds during a planned handover, and which of them it drops.

import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import type { HandoverHold } from '../../../../../../src/store/server/connection/lifecycle/handover-hold.js';
import { atlasSettings } from '../../../../../../src/store/settings/atlas-settings.js';
import { RawClient } from '../../../../../harness/raw-client.js';
import { ask } from '../../../../../harness/resp-client.js';
import { eventually, sleep } from '../../../../../harness/waiting.js';
import { LEADER, MEMBERSHIP } from '../../../../../unit/store/server/fake-group.js';
import { startServer, type TestServer } from '../../test-server.js';

let node: TestServer;
let hold: HandoverHold;
let subscriber: RawClient;
let client: RawClient;

beforeEach(async () => {
  node = await startServer();
  hold = node.server.features!.handover;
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

async function connectAs(library: string, ...commands: string[]): Promise<RawClient> {
  const connection = connect();
  const lines = [`CLIENT SETINFO LIB-NAME ${library}`, ...commands];
  await connection.expect(
    await connection.lines(...lines, 'PING').answer(/PONG\r\n|pong\r\n\$0\r\n\r\n/),
  );
  return connection;
}

function beginTransfer(isRemoval = false): Promise<void> {
  const transfer = async (): Promise<void> => {
    node.group.membership = () => ({ ...MEMBERSHIP, transferee: 'node-2' });
  };
  return hold.around(transfer, { isRemoval });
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

/** Whether a write of this client waits for the handover. */
async function isHeld(connection: RawClient): Promise<boolean> {
  connection.lines('INCR n');
  const waits = () => [...node.server.clients.values()].some((each) => each.backpressure.gate);
  await eventually('the write runs or waits', () => waits() || connection.received !== '');
  return connection.received === '';
}

test.each([
  ['ioredis', 'SUBSCRIBE +switch-master', 'ioredis(bullmq_v6)', true],
  ['ioredis', 'SUBSCRIBE +switch-master', '""', true],
  ['ioredis', 'SUBSCRIBE +switch-master', 'redis-py', false],
  ['go-redis(,go1.25)', 'SUBSCRIBE +switch-master', 'go-redis(otel,go1.24)', true],
  ['""', 'SUBSCRIBE +switch-master', 'ioredis', false],
  ['node-redis', 'PSUBSCRIBE +slave', 'node-redis', true],
  ['jedis', 'SUBSCRIBE +switch-master', 'jedis', false],
  ['jedis', 'SUBSCRIBE +switch-master', '""', false],
])('if %s sends %s, a client of %s is held: %s', async (listener, command, library, held) => {
  await subscriber.lines('UNSUBSCRIBE').answer(/unsubscribe/);
  await connectAs(listener, command);
  const writer = await connectAs(library);
  await beginTransfer();
  expect(await isHeld(writer)).toBe(held);
});

test("Helios's own programs are not held", async () => {
  await connectAs('ioredis', 'SUBSCRIBE +switch-master');
  const program = await connectAs('ioredis', 'CLIENT SETNAME helios-smtp-a');
  await beginTransfer();
  expect(await isHeld(program)).toBe(false);
});

test('every library is held if a member does not say who listens there', async () => {
  node.group.peerRuns = () => new Map([['node-2', 'run']]);
  const writer = await connectAs('redis-py');
  await beginTransfer();
  expect(await isHeld(writer)).toBe(true);
});

test('a worker that stays gets the element during the handover, and one that is held after it', async () => {
  const staying = await connectAs('redis-py');
  client.lines('BLPOP q 0');
  await eventually('the worker waits', () => node.server.waits.keys === 1);
  staying.lines('BLPOP q other 0');
  await eventually('both wait', () => node.server.waits.keys === 2);
  await beginTransfer();
  node.group.foreign('RPUSH', 'q', 'first', 'second');
  node.group.step();
  await staying.answer(/first/);
  expect(client.received).toBe('');
  announce();
  await hold.released();
  node.blocked.serve();
  await client.answer(/second/);
});

test('a connection that a pool opens during the hold has its command dropped too', async () => {
  await beginTransfer();
  const pooled = await connectAs('""');
  expect(await isHeld(pooled)).toBe(true);
  announce();
  pooled.socket.end();
  await hold.released();
  expect(await ask(node.port, 'GET n')).toBe('');
});

test('the hold lasts as long as a transfer may take with the election timeout', async () => {
  node.settings.apply([{ row: atlasSettings.raftElectionTimeout, value: 60_000 }]);
  await beginTransfer();
  expect(await isHeld(client)).toBe(true);
  const { clock } = node.server;
  const later = vi.spyOn(clock, 'monotonic').mockReturnValue(clock.monotonic() + 30_000);
  onTestFinished(() => later.mockRestore());
  await sleep(50);
  expect(client.received).toBe('');
  announce();
  client.socket.end();
  await hold.released();
});

test('a removal holds every client, and closes it without a reply, so that it resends', async () => {
  await subscriber.lines('UNSUBSCRIBE').answer(/unsubscribe/);
  const writer = await connectAs('redis-py');
  await beginTransfer(true);
  expect(await isHeld(writer)).toBe(true);
  node.group.leads = false;
  node.group.removed = true;
  node.server.noteGap();
  expect(await Promise.all([writer.closed(), client.closed()])).toEqual(['', '']);
});

test('node-redis has more time to leave than the other clients', async () => {
  await connectAs('node-redis', 'PSUBSCRIBE +slave');
  const late = await connectAs('node-redis');
  await beginTransfer();
  expect(await isHeld(late)).toBe(true);
  client.lines('INCR other');
  announce();
  await client.expect(':1\r\n');
  expect(late.received).toBe('');
  late.socket.end();
  await hold.released();
  expect(await ask(node.port, 'GET n')).toBe('');
});
