// Pops that are proposed behind a pending push, and share its commit.

import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { luaOf } from '../../../../../src/store/offline/directory-data.js';
import { systemPlatform } from '../../../../../src/store/platform/platform.js';
import { CLUSTER_DOWN, UNKNOWN_OUTCOME } from '../../../../../src/store/replica/errors.js';
import { RawClient, resp } from '../../../../harness/raw-client.js';
import { until } from '../../../../harness/waiting.js';
import { startServer, type TestServer } from '../test-server.js';

let node: TestServer;

beforeEach(async () => {
  node = await startServer([], luaOf(systemPlatform));
});

afterEach(() => node.close());

const blockedCount = () => [...node.server.clients.values()].filter((each) => each.blocked).length;

function send(...lines: string[]): RawClient {
  const client = new RawClient(node.port).lines(...lines);
  onTestFinished(() => void client.destroy());
  return client;
}

async function wait(line: string): Promise<RawClient> {
  const before = blockedCount();
  const client = send(line);
  await until(() => blockedCount() > before);
  if (node.group.automatic)
    await until(() => node.group.writes.length + node.group.reads.length === 0);
  return client;
}

/** Sends writes that stay pending, and begins the next turn. */
async function push(...lines: string[]): Promise<RawClient> {
  node.group.automatic = false;
  const client = send(...lines);
  await until(() => node.group.writes.length > 0);
  node.blocked.serveEarly();
  return client;
}

const commitOneEntry = () => node.group.step(node.group.writes.length);

function commitAll(): void {
  while (node.group.writes.length > 0) commitOneEntry();
}

test.each([
  ['BRPOP k 0', ['LPUSH k job']],
  ['BLMOVE k taken LEFT LEFT 0', ['SET a 1', 'RPUSH k job', 'SET b 2']],
  ['BLPOP other k 0', ['MULTI', 'SADD queues k', 'LPUSH k job', 'EXEC']],
  ['BZPOPMIN k 0', ['ZADD k 1 job']],
  ['XREADGROUP GROUP g c BLOCK 0 STREAMS s >', ['XADD s * field job']],
])('%s shares the entry of its push', async (pop, lines) => {
  await send('XGROUP CREATE s g $ MKSTREAM').expect('+OK\r\n');
  const worker = await wait(pop);
  await push(...lines);
  commitOneEntry();
  await until(() => worker.received.includes('job'));
  expect(node.group.writes).toEqual([]);
});

test('one waiter per element is served, in order, also during its first check', async () => {
  const first = await wait('BLPOP k 0');
  await push('RPUSH k a b');
  node.group.canReadNow = false;
  const second = await wait('BLPOP k 0');
  await wait('BLPOP k 0');
  node.blocked.serveEarly();
  expect(node.group.writes).toHaveLength(3);
  // The pop has replaced the first check, so a failure of that check must not answer the client.
  node.group.failRead(CLUSTER_DOWN);
  commitOneEntry();
  await first.expect(resp('k', 'a'));
  await second.expect(resp('k', 'b'));
  expect(blockedCount()).toBe(1);
});

test('a waiter keeps its place if the push fails', async () => {
  const first = await wait('BLPOP k 0');
  await wait('BLPOP k 0');
  await push('RPUSH k lost');
  node.group.failWrite(CLUSTER_DOWN);
  commitOneEntry();
  expect(node.group.writes).toEqual([]);
  await push('RPUSH k a');
  commitOneEntry();
  await first.expect(resp('k', 'a'));
});

test("the pusher's next read sees the pop, but not its own later write", async () => {
  await wait('BLPOP k 0');
  const pusher = await push('RPUSH k a');
  node.group.step();
  await pusher.expect(':1\r\n');
  pusher.lines('LLEN k', 'RPUSH k b c');
  await until(() => node.group.writes.length === 2);
  commitOneEntry();
  await pusher.expect(':0\r\n:2\r\n');
});

test.each([
  ['BLPOP k 0', 'RPUSH k a b c', 'LRANGE k 0 -1'],
  ['BRPOP k 0', 'RPUSH k a b c', 'LRANGE k 0 -1'],
  ['BLMPOP 0 1 k RIGHT COUNT 2', 'RPUSH k a b c', 'LRANGE k 0 -1'],
  ['BRPOPLPUSH k taken 0', 'RPUSH k a b c', 'LRANGE k 0 -1'],
  ['BLMOVE k taken LEFT RIGHT 0', 'RPUSH k a b c', 'LRANGE k 0 -1'],
  ['BZPOPMIN k 0', 'ZADD k -inf a 1e-9 b 3 c', 'ZRANGE k 0 -1'],
  ['BZMPOP 0 1 k MAX COUNT 2', 'ZADD k 1 a 2 b inf c', 'ZRANGE k 0 -1'],
])('%s takes nothing for waiters that leave before the commit', async (pop, line, read) => {
  const workers = [await wait(pop), await wait(pop)];
  await push(line);
  expect(node.group.writes).toHaveLength(3);
  for (const worker of workers) worker.destroy();
  await until(() => blockedCount() === 0);
  commitAll();
  await send(read, 'EXISTS taken').expect(`${resp('a', 'b', 'c')}:0\r\n`);
});

/** Commits a push and the early pop of a waiter that has left. The return is then pending. */
async function pushToDepartedWaiter(...lines: string[]): Promise<RawClient> {
  const worker = await wait('BLPOP k 0');
  const pusher = await push('RPUSH k a', ...lines);
  worker.destroy();
  await until(() => blockedCount() === 0);
  commitOneEntry();
  await send('PING').expect('+PONG\r\n');
  return pusher;
}

test('a push is not acknowledged while a crash would lose its element', async () => {
  const pusher = await pushToDepartedWaiter('SET other 1', 'LLEN k', 'QUIT');
  expect(pusher.received).toBe('');
  commitAll();
  await pusher.expect(':1\r\n+OK\r\n:1\r\n+OK\r\n');
});

test.each([
  ['has an unknown outcome', [], () => node.group.failWrite(UNKNOWN_OUTCOME)],
  ['finds another type', ['SADD k member'], commitAll],
])('a push is never acknowledged if the return %s', async (_, lines, endReturn) => {
  const pusher = await pushToDepartedWaiter(...lines);
  endReturn();
  expect(await pusher.closed()).toBe('');
  // Neither return is safe to repeat.
  node.unsentPops.returns.retryRefused();
  expect(node.group.writes).toEqual([]);
});

test('a pop is left to its settlement only while reliable_pops keeps it', async () => {
  await send('CONFIG SET reliable-pops yes').expect('+OK\r\n');
  const worker = await wait('BLPOP k 0');
  const pusher = await push('RPUSH k a');
  worker.destroy();
  await until(() => blockedCount() === 0);
  commitOneEntry();
  expect([node.group.machine.keptPops.size, node.group.writes]).toEqual([1, []]);
  await pusher.expect(':1\r\n');
  node.group.automatic = true;
  await send('CONFIG SET reliable-pops no').expect('+OK\r\n');
  await pushToDepartedWaiter();
  commitAll();
  await send('LRANGE k 0 -1').expect(resp('a'));
});

test('as in Redis, the pop precedes the rest of a pipeline', async () => {
  await wait('BLPOP k 0');
  const pusher = await push('RPUSH k a', 'LLEN k');
  commitOneEntry();
  await pusher.expect(':1\r\n:0\r\n');
});

test.each([
  ['with NOACK', 'NOACK ', true],
  ['while the leader is silent', '', false],
])('a consumer gets no early pop %s', async (_, option, isInContact) => {
  await send('XGROUP CREATE s g $ MKSTREAM').expect('+OK\r\n');
  await wait(`XREADGROUP GROUP g c BLOCK 0 ${option}STREAMS s >`);
  node.group.isInContact = isInContact;
  await push('XADD s * field job');
  expect(node.group.writes).toHaveLength(1);
});

test('only the keys that other members wait for get no early pop', async () => {
  const changed = vi.spyOn(node.group.subscribers, 'changed');
  await wait('BLPOP shared 0');
  const worker = await wait('BLPOP own 0');
  const [kind, name, count] = changed.mock.calls[0]!;
  node.group.subscribers.onPeer('node-2', { fresh: true, counts: [{ kind, name, count }] });
  await push('RPUSH shared a', 'RPUSH own b');
  expect(node.group.writes).toHaveLength(3);
  commitOneEntry();
  await worker.expect(resp('own', 'b'));
});

test('a key is reported once while its worker keeps returning, and then withdrawn', async () => {
  const changed = vi.spyOn(node.group.subscribers, 'changed');
  for (let i = 0; i < 3; i++) {
    await send('BLPOP k 0.001').expect('*-1\r\n');
    node.blocked.tick();
  }
  node.blocked.tick();
  expect(changed.mock.calls.map(([, , count]) => count)).toEqual([1, 0]);
});

test('a key is reported under the hash that members of the previous release compute', async () => {
  const changed = vi.spyOn(node.group.subscribers, 'changed');
  await wait(`BLPOP ${'queue:'.repeat(12)} 0`);
  expect(Buffer.from(changed.mock.calls[0]![1], 'latin1').toString('hex')).toBe('d6e0');
});

test('each of two concurrent pushers reads only after the pop of its own element', async () => {
  await wait('BLPOP k 0');
  await wait('BLPOP k 0');
  await push('RPUSH k a');
  const second = send('RPUSH k b', 'LLEN k');
  await until(() => node.group.writes.length === 4);
  node.group.step(3);
  await second.expect(':1\r\n');
  commitOneEntry();
  await second.expect(':0\r\n');
});
