// Compares the exact bytes of replies that depend on the connection with those of redis-server:
// errors, MULTI and WATCH, AUTH, inline commands, protocol errors.

import { rmSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { RawClient, resp } from '../harness/raw-client.js';
import { IS_REDIS_7, RedisServer } from '../harness/redis-server.js';
import { setConfig } from '../harness/settings.js';
import { temporaryDirectory } from '../harness/temporary-directory.js';
import { sleep } from '../harness/waiting.js';
import { startServer, type TestServer } from '../integration/store/server/test-server.js';
import { recordComparedCommands } from './compared.js';

let ours: TestServer;
let theirs: RedisServer;

beforeAll(async () => {
  if (!IS_REDIS_7) return;
  ours = await startServer();
  theirs = await RedisServer.start(temporaryDirectory());
});

afterAll(async () => {
  if (!IS_REDIS_7) return;
  await ours.close();
  await recordComparedCommands(theirs.port);
  await theirs.kill();
  rmSync(theirs.dataDir, { recursive: true });
});

/** Steps: which connection sends what. The next step starts when both servers have answered. */
type Conversation = readonly (readonly [who: number, text: string])[];

const MARK = 'end-of-step-mark';

/**
 * Sends the steps and returns everything each connection received. A marker command after each step
 * shows when it has been answered.
 */
async function transcript(port: number, talk: Conversation): Promise<string[]> {
  const clients = new Map<number, RawClient>();
  const received: string[] = [];
  for (const [who, text] of [[0, 'FLUSHALL\r\n'] as const, ...talk]) {
    let client = clients.get(who);
    if (client === undefined) clients.set(who, (client = new RawClient(port)));
    client.send(text);
    received.push(await readStepReply(client));
  }
  for (const client of clients.values()) client.destroy();
  return received;
}

/** Sends an ECHO marker, and waits for its reply or for the connection to close. */
async function readStepReply(client: RawClient): Promise<string> {
  const before = client.received.length;
  client.send(resp('ECHO', MARK));
  const mark = `$${MARK.length}\r\n${MARK}\r\n`;
  // The step's own reply may look like the marker's reply, which follows it.
  const markerLookalikes = ['+QUEUED\r\n', '-NOAUTH Authentication required.\r\n'];
  const isComplete = (): boolean => {
    const heard = client.received.slice(before);
    return (
      heard.endsWith(mark) || markerLookalikes.some((end) => heard.endsWith(end) && heard !== end)
    );
  };
  while (!client.ended && !isComplete()) await sleep(1);
  // A second packet that arrives late belongs to this answer too.
  await sleep(2);
  // Redis 7.0 leaves out one word of this text.
  const received = client.received
    .slice(before)
    .replace('the HELLO AUTH', 'the HELLO <proto> AUTH');
  return received + (client.ended ? '<closed>' : '');
}

const fromOneClient = (...lines: string[]): Conversation =>
  lines.map((line) => [1, `${line}\r\n`] as const);

const CONVERSATIONS: Readonly<Record<string, Conversation>> = {
  'unknown commands': [
    ...fromOneClient('FOO', 'foo bar "b z"', `foo ${'x'.repeat(300)}`, `${'y'.repeat(300)} z`),
    ...fromOneClient(
      'foo a b c d e f g h i j k l m n o p q r s t u v w x y z a b c d e f g h i j k l m n o p',
    ),
    ...fromOneClient(
      'foo "a\\r\\nb"',
      '"fo\\r\\no"',
      'object',
      'object nosuch',
      'OBJECT "no\\nsuch" x',
      '""',
    ),
  ],
  arity: fromOneClient(
    'get',
    'get a b',
    'set a',
    'mset a',
    'echo',
    'ping a b',
    'select',
    'multi x',
    'exec x',
  ),
  ping: fromOneClient('ping', 'PING hello', 'echo "a b"', 'pInG'),
  select: fromOneClient(
    'select 1',
    'set a 1',
    'select 0',
    'get a',
    'select 16',
    'select -1',
    'select x',
    'select 01',
  ),
  'select far': fromOneClient(
    'select 99999999999',
    'select 2147483648',
    'select 18446744073709551616',
  ),
  'auth without a password': fromOneClient(
    'auth x',
    'auth default x',
    'auth nobody x',
    'auth a b c',
    'auth',
  ),
  hello: fromOneClient(
    'hello 4',
    'hello 1',
    'hello x',
    'hello 3 foo',
    'hello 3 auth a',
    'hello 3 setname "a b"',
    'hello 2 auth nobody x',
  ),
  reset: fromOneClient('select 3', 'set k v', 'multi', 'reset', 'get k', 'exec'),
  'multi and exec': fromOneClient(
    'multi',
    'set a 1',
    'incr a',
    'get a',
    'lpush a x',
    'exec',
    'get a',
  ),
  'empty exec': fromOneClient('multi', 'exec'),
  'no multi': fromOneClient('exec', 'discard', 'unwatch'),
  'nested multi': fromOneClient('multi', 'set a 1', 'multi', 'exec'),
  discard: fromOneClient('set a 1', 'multi', 'set a 2', 'discard', 'get a', 'exec'),
  'error while queueing': fromOneClient('multi', 'set a 1', 'nosuch', 'exec', 'get a'),
  'arity while queueing': fromOneClient(
    'multi',
    'set a',
    'set a 1',
    'exec',
    'get a',
    'multi',
    'set a 3',
    'exec',
  ),
  'watch inside multi': fromOneClient('multi', 'watch a', 'set a 1', 'exec'),
  'select inside multi': fromOneClient(
    'multi',
    'set a 1',
    'select 2',
    'set a 2',
    'exec',
    'get a',
    'select 0',
    'get a',
  ),
  'bad select inside multi': fromOneClient('multi', 'select 99', 'set a 2', 'exec', 'get a'),
  'read only multi': fromOneClient(
    'set a 1',
    'multi',
    'get a',
    'select 1',
    'get a',
    'select 0',
    'exec',
    'get a',
  ),
  'server commands inside multi': fromOneClient(
    'multi',
    'ping',
    'set a 1',
    'echo x',
    'get a',
    'ping y',
    'exec',
  ),
  'only server commands': fromOneClient('multi', 'ping', 'echo x', 'exec'),
  'watch untouched': fromOneClient('set a 1', 'watch a', 'multi', 'incr a', 'exec'),
  'watch touched by itself': fromOneClient(
    'watch a',
    'set a 1',
    'multi',
    'incr a',
    'exec',
    'get a',
  ),
  'watch touched by another': [
    ...fromOneClient('set a 1', 'watch a b', 'get a'),
    [2, 'incr a\r\n'],
    ...fromOneClient('multi', 'set a 9', 'exec', 'get a', 'multi', 'set a 9', 'exec'),
  ],
  'watch and consumer groups': [
    ...fromOneClient('watch s', 'xgroup create s g 0 mkstream', 'multi', 'get a', 'exec'),
    ...fromOneClient('watch s', 'xreadgroup group g c streams s >', 'xgroup setid s g 0'),
    ...fromOneClient('xsetid s 5-5', 'xgroup destroy s g', 'multi', 'set a 1', 'exec'),
  ],
  'watch touched while queueing': [
    ...fromOneClient('watch a', 'multi', 'set a 9'),
    [2, 'set a 1\r\n'],
    ...fromOneClient('exec', 'get a'),
  ],
  'watch and a read only multi': [
    ...fromOneClient('watch a', 'multi', 'get a'),
    [2, 'set a 1\r\n'],
    ...fromOneClient('exec', 'multi', 'get a', 'exec'),
  ],
  unwatch: [
    ...fromOneClient('watch a', 'unwatch'),
    [2, 'set a 1\r\n'],
    ...fromOneClient('multi', 'set a 9', 'exec'),
  ],
  'discard unwatches': [
    ...fromOneClient('watch a', 'multi', 'discard'),
    [2, 'set a 1\r\n'],
    ...fromOneClient('multi', 'set a 9', 'exec'),
  ],
  'exec unwatches': [
    ...fromOneClient('watch a', 'multi', 'exec'),
    [2, 'set a 1\r\n'],
    ...fromOneClient('multi', 'set a 9', 'exec'),
  ],
  'watch in another database': [
    ...fromOneClient('watch a', 'select 1', 'multi', 'set b 1', 'exec'),
    ...fromOneClient('get b'),
  ],
  'watch in another database, touched': [
    ...fromOneClient('watch a', 'select 1', 'multi', 'set b 1'),
    [2, 'set a 1\r\n'],
    ...fromOneClient('exec', 'get b'),
  ],
  'watch is about one database': [
    ...fromOneClient('watch a'),
    [2, 'select 1\r\nset a 1\r\n'],
    ...fromOneClient('multi', 'set b 1', 'exec'),
  ],
  'watch and flushall': [
    ...fromOneClient('set a 1', 'watch a'),
    [2, 'flushall\r\n'],
    ...fromOneClient('multi', 'set b 1', 'exec'),
  ],
  'watch and delete': [
    ...fromOneClient('set a 1', 'watch a'),
    [2, 'del a\r\n'],
    ...fromOneClient('multi', 'set b 1', 'exec'),
  ],
  quit: fromOneClient('set a 1', 'quit'),
  'quit inside multi': fromOneClient('multi', 'quit'),
  'pipelined quit': [[1, 'set a 1\r\nget a\r\nquit\r\nget a\r\n']],
  'http post': [[1, 'POST / HTTP/1.1\r\nHost: x\r\n\r\nset a 1\r\n']],
  'http host': [[1, 'GET / HTTP/1.1\r\nHost: x\r\n\r\nset a 1\r\n']],
  'bad multibulk': [[1, 'ping\r\n*x\r\n']],
  'bad bulk': [[1, '*1\r\n$x\r\n']],
  'not a bulk': [[1, '*2\r\n$3\r\nGET\r\nfoo\r\n']],
  quotes: [[1, 'set a "b\r\n']],
  'empty lines': [[1, '\r\n\r\n*0\r\n*-1\r\nping\r\n']],
  pipeline: [
    [1, resp('SET', 'a', '\r\n\0\xff') + resp('GET', 'a') + resp('STRLEN', 'a') + resp('PING')],
  ],
};

describe.skipIf(!IS_REDIS_7)('same bytes as redis-server', () => {
  test.each(Object.entries(CONVERSATIONS))('%s', async (_name, talk) => {
    const expected = await transcript(theirs.port, talk);
    expect(await transcript(ours.port, talk)).toEqual(expected);
  });

  test('replies identically to AUTH and HELLO when a password is required', async () => {
    const talk = fromOneClient(
      'get a',
      'nosuch',
      'get',
      'ping',
      'multi',
      'hello 3',
      'hello 3 auth default wrong',
      'auth wrong',
      'auth nobody secret',
      'quit now',
    );
    const login = fromOneClient(
      'auth secret',
      'get a',
      'reset',
      'get a',
      'auth default secret',
      'get a',
    );
    const limits: Conversation = [[2, `*11\r\n`]];
    const bulks: Conversation = [[3, '*1\r\n$16385\r\n']];
    const talks = [talk, login, limits, bulks];
    const admin = new RawClient(theirs.port);
    admin.lines('config set requirepass secret');
    await admin.expect('+OK\r\n');
    setConfig(ours.settings, ['requirepass', 'secret']);
    for (const each of talks) {
      const expected = await transcript(theirs.port, each);
      expect(await transcript(ours.port, each)).toEqual(expected);
    }
    setConfig(ours.settings, ['requirepass', '']);
    admin.lines('config set requirepass ""');
    await admin.expect('+OK\r\n');
    admin.destroy();
  });
});
