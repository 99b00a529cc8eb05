// With default settings, a pop whose reply is never sent is undone, and no other pop is.

import { afterEach, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { luaOf } from '../../../../../../src/store/offline/directory-data.js';
import { systemPlatform } from '../../../../../../src/store/platform/platform.js';
import { WATCH_MS } from '../../../../../../src/store/server/connection/pops/reply-delivery.js';
import { RawClient, resp } from '../../../../../harness/raw-client.js';
import { ask } from '../../../../../harness/resp-client.js';
import { sleep, until } from '../../../../../harness/waiting.js';
import { startServer, type TestServer } from '../../test-server.js';

let node: TestServer;

beforeEach(async () => {
  node = await startServer([], luaOf(systemPlatform));
});

afterEach(() => node.close());

const call = (line: string) => ask(node.port, line);
const commitOneEntry = () => node.group.step(node.group.writes.length);

function commitAll(): void {
  while (node.group.writes.length > 0) commitOneEntry();
  node.group.automatic = true;
}

/** Sends commands, separated by `|`, that make one write, and leaves that write pending. */
async function propose(lines: string): Promise<RawClient> {
  node.group.automatic = false;
  const before = node.group.writes.length;
  const client = new RawClient(node.port).lines(...lines.split('|'));
  onTestFinished(() => client.destroy());
  await until(() => node.group.writes.length > before);
  return client;
}

async function proposeAndLeave(lines: string): Promise<void> {
  const client = await propose(lines);
  const { size } = node.server.clients;
  const { localPort } = client.socket;
  client.socket.resetAndDestroy();
  const isOwn = ({ remote }: { remote: string }) => remote.endsWith(`:${localPort}`);
  await until(
    () => node.server.clients.size < size && ![...node.server.clients.values()].some(isOwn),
  );
}

const LIST = 'RPUSH k a b c';
const SORTED_SET = 'ZADD k -inf a 0.1 b inf c';
const SET = 'SADD k a b c d e f g';

describe('each kind of pop', () => {
  test.each([
    ['LPOP k', LIST],
    ['RPOP k 2', LIST],
    ['LMPOP 2 none k LEFT COUNT 2', LIST],
    ['BRPOP none k 0', LIST],
    ['BLMPOP 0 1 k RIGHT COUNT 9', LIST],
    ['LMOVE k taken LEFT RIGHT', LIST],
    ['BRPOPLPUSH k taken 0', 'RPUSH k a'],
    ['MULTI|LPOP k|LLEN k|RPOP k|EXEC', LIST],
    ['ZPOPMIN k', SORTED_SET],
    ['ZMPOP 1 k MAX COUNT 2', SORTED_SET],
    ['BZPOPMAX k 0', SORTED_SET],
    ['SPOP k', 'SADD k a'],
    ['SPOP k 2', SET],
    ['SPOP k 6', SET],
    ['SPOP k 7', SET],
  ])('%s leaves the data and its expiry as they were if its clients leave', async (pop, fill) => {
    await call(fill);
    await call('EXPIRE k 1000');
    const before = await call('DEBUG DIGEST-VALUE k taken');
    const expiry = await call('PEXPIRETIME k');
    await proposeAndLeave(pop);
    // A second blocking pop would wait behind the first.
    if (!pop.startsWith('B')) await proposeAndLeave(pop);
    commitOneEntry();
    expect(await call('DEBUG DIGEST-VALUE k taken')).not.toBe(before);
    commitAll();
    expect(await call('DEBUG DIGEST-VALUE k taken')).toBe(before);
    expect(await call('PEXPIRETIME k')).toBe(expiry);
    expect(node.group.machine.keyspace.keptPops).toBeNull();
  });
});

test('a pop of many elements returns in its order', async () => {
  const elements = Array.from({ length: 10_000 }, (_, at) => String(at));
  node.group.foreign('RPUSH', 'k', ...elements);
  node.group.step(0);
  await proposeAndLeave('LPOP k 9999');
  commitAll();
  await new RawClient(node.port).lines('LRANGE k 0 -1').expect(resp(...elements));
});

test('an element returns to a full store', async () => {
  await call(LIST);
  await proposeAndLeave('LPOP k');
  node.group.outOfMemory = true;
  commitAll();
  expect(await call('LLEN k')).toBe('3');
});

test.each([0, 1])(
  'a mutex that is reset after %i steps of a return has one token',
  async (steps) => {
    await call('RPUSH mutex old');
    await proposeAndLeave('BLPOP mutex 0');
    for (let step = 0; step <= steps; step++) commitOneEntry();
    expect(node.group.writes).toHaveLength(1);
    node.group.foreign('DEL', 'mutex');
    node.group.foreign('RPUSH', 'mutex', 'new');
    commitAll();
    await new RawClient(node.port).lines('LRANGE mutex 0 -1').expect(resp('new'));
  },
);

test('a moved element that the application has recovered does not return twice', async () => {
  await call('RPUSH k a');
  await proposeAndLeave('RPOPLPUSH k taken');
  commitOneEntry();
  node.group.foreign('RPOPLPUSH', 'taken', 'k');
  commitAll();
  expect(await call('LLEN k')).toBe('1');
});

test.each([
  'MULTI|LPOP k|INCR started|EXEC',
  'MULTI|INCR started|LPOP k|EXEC',
  `EVAL "redis.call('SET', 'current', redis.call('LPOP', 'k'))" 0`,
])('%s is not undone in part', async (write) => {
  await call(LIST);
  await proposeAndLeave(write);
  commitAll();
  expect(await call('LLEN k')).toBe('2');
});

test('a client that half-closes during a stall gets an error instead of the element', async () => {
  await call(LIST);
  const client = await propose('LPOP k|PING');
  client.socket.end();
  await sleep(300);
  commitAll();
  expect(await client.closed()).toMatch(/^-ERR .*put back\r\n\+PONG\r\n$/);
  expect(await call('LLEN k')).toBe('3');
});

function blockThread(ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
}

test.each([
  ['', 0],
  [', even if the turn outlasts the wait for its end', 2 * WATCH_MS],
])('a client that leaves during a slow command loses nothing%s', async (_, restOfTurnMs) => {
  await call(LIST);
  const client = await propose('LPOP k');
  await propose(`EVAL "redis.call('SET', 'a', 1) redis.call('PUBLISH', 'slow', 1)" 0`);
  node.group.machine.on('publish', () => {
    client.destroy();
    blockThread(300);
    return 0;
  });
  node.group.onBatch = () => {
    node.server.flushOutputs();
    blockThread(restOfTurnMs);
    node.unsentPops.endTurn();
  };
  commitAll();
  await until(() => node.group.machine.keptPops.stats.returned === 1);
  expect(await call('LLEN k')).toBe('3');
});

describe('nothing returns, and nothing more is logged, if the client', () => {
  async function expectOnePop(client: RawClient, reply: string): Promise<void> {
    commitOneEntry();
    await client.expect(reply);
    client.socket.resetAndDestroy();
    await until(() => node.group.machine.keyspace.keptPops === null);
    expect([node.group.writes, await call('LLEN k')]).toEqual([[], '2']);
  }

  test('stays through a stall', async () => {
    await call(LIST);
    const client = await propose('BLPOP k 0.05');
    await sleep(300);
    await expectOnePop(client, resp('k', 'a'));
  });

  test('half-closes after piping its input', async () => {
    await call(LIST);
    const client = await propose('LPOP k');
    client.socket.end();
    const sessions = [...node.server.clients.values()];
    await until(() => sessions.every(({ hasEnded }) => hasEnded));
    // A busy machine must not turn this into a stall.
    for (const session of sessions) session.activity.touch(node.group.now() + 60_000);
    commitOneEntry();
    expect(await client.closed()).toBe('$1\r\na\r\n');
    expect([node.group.writes, await call('LLEN k')]).toEqual([[], '2']);
  });

  test('has turned its replies off', async () => {
    await call(LIST);
    await expectOnePop(await propose('CLIENT REPLY SKIP|LPOP k|PING'), '+PONG\r\n');
  });
});
