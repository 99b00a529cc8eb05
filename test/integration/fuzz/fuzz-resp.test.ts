// No client input makes a node crash, print a stack trace, leak memory, mix up replies or stop
// serving other clients.

import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { Cluster } from '../../harness/cluster.js';
import type { Daemon } from '../../harness/daemon.js';
import { RawClient } from '../../harness/raw-client.js';
import { ask } from '../../harness/resp-client.js';
import { sleep } from '../../harness/waiting.js';
import { RandomSource, repeatUntilDeadline } from './fuzzing.js';
import { findDaemonProblem, residentBytes } from './harm.js';

const GROWTH_MAX = 250 * 2 ** 20;
const UNACCEPTED_CONNECTIONS_MAX = 100;

let cluster: Cluster;
let target: Daemon;
let residentMax = 0;
let random: RandomSource;
const open: RawClient[] = [];

beforeAll(async () => {
  cluster = await Cluster.start(3);
  const leader = await cluster.leader();
  target = cluster.daemons.find((daemon) => daemon !== leader)!;
  await ask(target.port, 'SET witness 1');
  residentMax = residentBytes(target.pid) + GROWTH_MAX;
  random = new RandomSource('fuzz-resp');
});
afterAll(() => cluster?.stop());

afterEach(async () => {
  for (const client of open.splice(0)) client.destroy();
  for (const daemon of cluster.daemons)
    expect(await findDaemonProblem(daemon, residentMax)).toBeNull();
  expect(await ask(target.port, 'SET witness 1')).toBe('OK');
});

function connect(): RawClient {
  const client = new RawClient(target.port);
  open.push(client);
  return client;
}

/**
 * Sends bytes and disconnects without reading. A loop of these calls would fill the accept queue of
 * a busy node. The periodic PING applies backpressure, because its connection queues behind them.
 */
async function sendAndDisconnect(bytes: Buffer): Promise<void> {
  const client = connect();
  await client.deliver(bytes);
  client.destroy();
  if (open.length % UNACCEPTED_CONNECTIONS_MAX === 0) {
    expect(await ask(target.port, 'PING')).toBe('PONG');
  }
}

function command(...words: (string | Buffer)[]): Buffer {
  const parts: Buffer[] = [Buffer.from(`*${words.length}\r\n`)];
  for (const word of words) {
    const bytes = typeof word === 'string' ? Buffer.from(word, 'latin1') : word;
    parts.push(Buffer.from(`$${bytes.length}\r\n`), bytes, Buffer.from('\r\n'));
  }
  return Buffer.concat(parts);
}

/** Commands that do not stop, block or clear the server. */
const NAMES = [
  'GET',
  'SET',
  'INCR',
  'APPEND',
  'SETRANGE',
  'GETRANGE',
  'LPUSH',
  'LRANGE',
  'LINSERT',
  'HSET',
  'HGETALL',
  'SADD',
  'SPOP',
  'ZADD',
  'ZRANGE',
  'ZRANGESTORE',
  'EXPIRE',
  'SCAN',
  'SORT',
  'OBJECT',
  'COMMAND',
  'CONFIG',
  'INFO',
  'CLIENT',
  'MULTI',
  'EXEC',
  'DISCARD',
  'WATCH',
  'HELLO',
  'SELECT',
  'BITFIELD',
  'DUMP',
  'RESTORE',
  'COPY',
  'RENAME',
  'SETBIT',
  'LPOS',
  'XADD',
  'PING',
  'ECHO',
  'MSET',
  'SLOWLOG',
  'LATENCY',
  'MEMORY',
  'ACL',
];
const WORDS = [
  'a',
  'b',
  '',
  '0',
  '-1',
  '1',
  '999999999999',
  '9223372036854775807',
  '-9223372036854775808',
  '1e400',
  'nan',
  'inf',
  '(1',
  '[a',
  '+',
  '-',
  'NX',
  'XX',
  'EX',
  'PX',
  'GET',
  'LIMIT',
  'WITHSCORES',
  'COUNT',
  '3',
  '\r\n',
];

function randomCommand(): Buffer {
  const words: (string | Buffer)[] = [random.pick(NAMES)];
  for (let i = random.below(6); i > 0; i--) {
    words.push(random.below(6) === 0 ? random.bytes(random.below(40)) : random.pick(WORDS));
  }
  // These would change the server for other clients.
  const text = words.join(' ').toUpperCase();
  return /^(CONFIG|ACL|CLIENT|SETRANGE|SETBIT|BITFIELD)/.test(text)
    ? command('PING')
    : command(...words);
}

describe('the RESP port', () => {
  it('survives random bytes', async () => {
    await repeatUntilDeadline(() => sendAndDisconnect(random.bytes(1 + random.below(2000))));
  });

  it.each([
    [
      'an endless inline command',
      'x'.repeat(100_000),
      /ERR Protocol error: too big inline request/,
    ],
    ['too many words', '*1048577\r\n', /ERR Protocol error: invalid multibulk length/],
    ['a non-numeric length', '*1\r\n$abc\r\n', /ERR Protocol error: invalid bulk length/],
    [
      'a length beyond the limit',
      '*1\r\n$536870913\r\n',
      /ERR Protocol error: invalid bulk length/,
    ],
    ['a negative length', '*1\r\n$-5\r\n', /ERR Protocol error: invalid bulk length/],
    ['no dollar', '*1\r\n:5\r\n', /ERR Protocol error: expected '\$', got ':'/],
    ['an open quote', 'SET a "b\r\n', /ERR Protocol error: unbalanced quotes/],
  ])('answers %s with an error and closes the connection', async (_, text, expectedError) => {
    const client = connect();
    await client.deliver(text);
    expect(await client.answer(expectedError)).toMatch(expectedError);
    expect(await client.closes()).toBe(true);
  });

  it('allocates no memory for an announced length before the data arrives', async () => {
    const clients = Array.from({ length: 50 }, () => connect());
    for (const client of clients) {
      await client.deliver('*1048576\r\n$50000000\r\n');
      await client.deliver(Buffer.alloc(200_000));
    }
    await sleep(100);
    expect(await findDaemonProblem(target, residentMax)).toBeNull();
  });

  it('survives damaged commands in pipelines', async () => {
    await repeatUntilDeadline(async () => {
      const pipeline = Buffer.concat(Array.from({ length: 20 }, randomCommand));
      await sendAndDisconnect(random.damage(pipeline).bytes);
    });
  });

  it('gives each valid command one reply, whatever its arguments, in and out of MULTI', async () => {
    let round = 0;
    await repeatUntilDeadline(async () => {
      const client = connect();
      const sent = Array.from({ length: 40 }, randomCommand);
      if (random.below(2) === 0) sent.unshift(command('MULTI'));
      sent.push(command('DISCARD'), command('RESET'), command('PING', `end-${round}`));
      await client.deliver(Buffer.concat(sent));
      const end = new RegExp(`end-${round}\r\n$`);
      expect(await client.answer(end)).toMatch(end);
      client.destroy();
      round++;
    });
    expect(new Set(await cluster.digests()).size).toBe(1);
  });

  it('executes nothing of a transaction with garbage in it', async () => {
    const client = connect();
    await client.deliver(command('MULTI'));
    await client.deliver(command('SET', 'half', '1'));
    await client.deliver(command('NOSUCH'));
    await client.deliver(command('SET', 'half'));
    await client.deliver(command('EXEC'));
    expect(await client.answer(/EXECABORT/)).toMatch(
      /QUEUED[\s\S]*unknown command[\s\S]*EXECABORT/,
    );
    const cut = connect();
    await cut.deliver(
      Buffer.concat([command('MULTI'), command('SET', 'half', '1'), random.bytes(50)]),
    );
    cut.destroy();
    const gone = connect();
    await gone.deliver(Buffer.concat([command('MULTI'), command('SET', 'half', '1')]));
    gone.destroy();
    expect(await ask(target.port, 'EXISTS half')).toBe('0');
  });

  it('serves a client that sends one byte at a time', async () => {
    const client = connect();
    const bytes = command('SET', 'drip', 'x'.repeat(30));
    for (const byte of bytes) {
      await client.deliver(Buffer.from([byte]));
      await sleep(1);
    }
    expect(await client.answer(/\+OK/)).toMatch(/\+OK/);
    expect(await ask(target.port, 'STRLEN drip')).toBe('30');
  });

  it('stops reading from a client that does not read its replies, or closes it', async () => {
    await ask(target.port, 'SETRANGE large 1000000 x');
    const client = connect();
    client.socket.pause();
    const batch = Buffer.concat(Array.from({ length: 100 }, () => command('GET', 'large')));
    for (let i = 0; i < 20; i++) await Promise.race([client.deliver(batch), sleep(200)]);
    expect(await findDaemonProblem(target, residentMax)).toBeNull();
  });

  it('serves 500 connections at once', async () => {
    const clients = Array.from({ length: 500 }, () => connect());
    await Promise.all(clients.map((client) => client.deliver(command('INCR', 'many'))));
    const answers = await Promise.all(clients.map((client) => client.answer(/:\d+\r\n/)));
    expect(new Set(answers).size).toBe(500);
  });
});
