// Blocked clients: the order in which they are served, what unblocks them, and the cost of a write
// while many are blocked.

import { afterEach, beforeEach, expect, test } from 'vitest';
import { systemClock } from '../../../../../src/platform/time/clock.js';
import { pause } from '../../../../../src/platform/time/deadline.js';
import { Keyspace } from '../../../../../src/store/keyspace/keyspace.js';
import { ListValue } from '../../../../../src/store/keyspace/list.js';
import { ErrorReply } from '../../../../../src/store/resp/reply.js';
import { RawClient, resp } from '../../../../harness/raw-client.js';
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

function blockedCount(): number {
  return [...node.server.clients.values()].filter((each) => each.blocked).length;
}

/** Sends a blocking command on a new connection and returns when it waits. */
async function blockedClient(...lines: string[]): Promise<RawClient> {
  const before = blockedCount();
  const connection = client().lines(...lines);
  await until(() => blockedCount() === before + 1);
  return connection;
}

/** Samples the number of blocking keys each turn until it is `count`. Counts the values seen. */
async function countStepsUntilKeyCount(count: number): Promise<number> {
  const seen = new Set<number>();
  for (; node.server.waits.keys !== count; await new Promise(setImmediate)) {
    seen.add(node.server.waits.keys);
  }
  return seen.size;
}

const EMPTY = '*-1\r\n';
const popReply = (key: string, value: string) =>
  `*2\r\n$${key.length}\r\n${key}\r\n$${value.length}\r\n${value}\r\n`;

test('a multi-element push serves blocked clients in FIFO order', async () => {
  const first = await blockedClient('BLPOP k 0');
  const second = await blockedClient('BRPOP k 0');
  const third = await blockedClient('BLPOP k 0');
  const pusher = client();
  await pusher.lines('RPUSH k a b c d').expect(':4\r\n');
  await first.expect(popReply('k', 'a'));
  await second.expect(popReply('k', 'd'));
  await third.expect(popReply('k', 'b'));
  await pusher.lines('LRANGE k 0 -1').expect('*1\r\n$1\r\nc\r\n');
});

test('BLMOVE wakes the next client in a chain', async () => {
  const last = await blockedClient('BLPOP c 0');
  const middle = await blockedClient('BRPOPLPUSH b c 0');
  const first = await blockedClient('BLMOVE a b LEFT RIGHT 0');
  await client().lines('RPUSH a x').expect(':1\r\n');
  await first.expect('$1\r\nx\r\n');
  await middle.expect('$1\r\nx\r\n');
  await last.expect(popReply('c', 'x'));
});

test('the pushing client never sees elements that blocked clients pop, even in a chain', async () => {
  await blockedClient('BLMOVE a b LEFT RIGHT 0');
  await blockedClient('BLMOVE b c LEFT RIGHT 0');
  const pusher = client();
  const { group } = node;
  group.automatic = false;
  pusher.lines('RPUSH a x');
  await until(() => group.writes.length > 0);
  group.step();
  await pusher.expect(':1\r\n');
  pusher.lines('LLEN a', 'LLEN b', 'LLEN c');
  for (const _ of ['a to b', 'b to c']) {
    await pause(systemClock, 20);
    expect(pusher.received).toBe('');
    expect(group.writes).toHaveLength(1);
    group.step();
  }
  await pusher.expect(':0\r\n:0\r\n:1\r\n');
});

test('the pushing client can read while blocked pops wait for a leader', async () => {
  await blockedClient('BLPOP k 0');
  const pusher = client();
  const { group } = node;
  group.automatic = false;
  pusher.lines('RPUSH k x');
  await until(() => group.writes.length > 0);
  group.step();
  await pusher.expect(':1\r\n');
  pusher.lines('LLEN k');
  group.refused = new ErrorReply('CLUSTERDOWN No leader');
  node.blocked.tick();
  await pusher.expect(':1\r\n');
});

test('WRONGTYPE fails a new command, and a blocked one only when it wakes', async () => {
  const waiter = await blockedClient('BLPOP a b 0');
  const other = client();
  await other.lines('SET a 1', 'BLPOP x a 0').expect('+OK\r\n-WRONGTYPE ');
  expect(waiter.received).toBe('');
  await other.lines('RPUSH b 1');
  await waiter.expect('-WRONGTYPE ');
});

test.each([
  [['RENAME l k']],
  [['COPY l k']],
  [['SORT l ALPHA STORE k']],
  [['LMOVE l k LEFT LEFT']],
  [['MULTI', 'RPUSH k a', 'EXEC']],
  [['SELECT 1', 'RPUSH k a', 'MOVE k 0']],
  [['SELECT 1', 'RPUSH k a', 'SWAPDB 0 1']],
])('%j serves a blocked client', async (lines) => {
  const waiter = await blockedClient('BLPOP k 0');
  client().lines('RPUSH l a', ...lines);
  await waiter.expect(popReply('k', 'a'));
});

test('RESTORE and snapshot installation wake blocked clients', async () => {
  const waiter = await blockedClient('BLPOP k 0', 'BLPOP k 0');
  const other = client().lines('RPUSH l a', 'DUMP l');
  const dump = /\$\d+\r\n(.+)\r\n/s.exec(await other.answer(/\$\d+\r\n.{10,}\r\n/s))![1]!;
  other.send(resp('RESTORE', 'k', '0', dump));
  await waiter.expect(popReply('k', 'a'));
  await until(() => blockedCount() === 1);
  const list = new ListValue();
  list.pushTail('b');
  const received = new Keyspace();
  received.database(0).set('k', list);
  node.group.keyspace.adopt(received);
  node.group.onBatch();
  await waiter.expect(popReply('k', 'b'));
});

test('a timeout, even of 1 ms, or CLIENT UNBLOCK unblocks a client', async () => {
  await client()
    .lines('BLPOP k 0.001', 'BLMOVE k l LEFT LEFT 0.01')
    .expect(EMPTY + EMPTY);
  const one = await blockedClient('BLPOP k 0', 'BLPOP k 0');
  const id = [...node.server.clients.keys()].at(-1);
  const other = client();
  await other.lines(`CLIENT UNBLOCK ${id}`).expect(':1\r\n');
  await one.expect(EMPTY);
  await until(() => blockedCount() === 1);
  await other.lines(`CLIENT UNBLOCK ${id} ERROR`).expect(':1\r\n');
  await one.expect('-UNBLOCKED client unblocked via CLIENT UNBLOCK\r\n');
  await other.lines(`CLIENT UNBLOCK ${id}`).expect(':0\r\n');
});

test('a disconnected client pops nothing', async () => {
  const gone = await blockedClient('BLPOP k 0');
  const stays = await blockedClient('BLPOP k 0');
  gone.destroy();
  await until(() => blockedCount() === 1);
  await client().lines('RPUSH k a').expect(':1\r\n');
  await stays.expect(popReply('k', 'a'));
});

test('a half-closed client does not block', async () => {
  node.group.automatic = false;
  const gone = client().lines('SET a 1', 'BLPOP k 0');
  await until(() => node.group.writes.length === 1);
  gone.socket.end();
  await until(() => [...node.server.clients.values()].every((one) => one.inputEnded));
  node.group.step();
  expect(await gone.closed()).toBe('+OK\r\n');
  expect([node.server.clients.size, node.server.waits.keys]).toEqual([0, 0]);
});

test('blocking and unblocking on many keys is spread over several event loop turns', async () => {
  const names = Array.from({ length: 5000 }, (_, i) => `k${i}`);
  const greedy = client().lines(`BLPOP ${names.join(' ')} 0`);
  expect(await countStepsUntilKeyCount(5000)).toBeGreaterThan(4);
  await client().lines('RPUSH k4999 a').expect(':1\r\n');
  await greedy.expect(popReply('k4999', 'a'));
  greedy.lines(`BLPOP ${names.join(' ')} 0`);
  await countStepsUntilKeyCount(5000);
  greedy.destroy();
  expect(await countStepsUntilKeyCount(0)).toBeGreaterThan(4);
});

test('a command does not block in a transaction', async () => {
  const one = client();
  one.lines('RPUSH k a', 'MULTI', 'BLPOP k 0', 'BLPOP k 0', 'BLMOVE k l LEFT LEFT 0', 'EXEC');
  await one.expect(
    `:1\r\n+OK\r\n${'+QUEUED\r\n'.repeat(3)}*3\r\n${popReply('k', 'a')}${EMPTY}$-1\r\n`,
  );
});

test('a pop that another node wins leaves its client waiting', async () => {
  const waiter = await blockedClient('BLPOP k 0');
  const { group } = node;
  group.automatic = false;
  group.foreign('RPUSH', 'k', 'a');
  group.foreign('LPOP', 'k');
  group.applyNext();
  expect(group.writes).toHaveLength(1);
  group.applyNext();
  group.step();
  expect([group.writes.length, blockedCount()]).toEqual([0, 1]);
  group.foreign('RPUSH', 'k', 'b');
  group.step();
  group.step();
  await waiter.expect(popReply('k', 'b'));
});

test('an element pushed while several clients start blocking goes to one of them', async () => {
  const { group } = node;
  group.automatic = false;
  group.canReadNow = false;
  const waiters = [await blockedClient('BLPOP k 0'), await blockedClient('BLPOP k 0')];
  group.foreign('RPUSH', 'k', 'a');
  group.applyNext();
  group.admitReads();
  expect(group.writes).toHaveLength(1);
  group.step();
  await waiters[0]!.expect(popReply('k', 'a'));
});

test('an unavailable node turns blocked clients away and proposes no pop', async () => {
  const waiter = await blockedClient('BLPOP k 0');
  const { group } = node;
  group.refused = new ErrorReply('CLUSTERDOWN No leader');
  group.foreign('RPUSH', 'k', 'a');
  group.applyNext();
  expect(group.writes).toHaveLength(0);
  await client().lines('BLPOP k 0').expect('-CLUSTERDOWN No leader\r\n');
  node.blocked.tick();
  await waiter.expect('-UNBLOCKED No leader\r\n');
});
