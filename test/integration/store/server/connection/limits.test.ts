// Limits of one connection and of all together, flow control, blocked commands, and counters.

import { Redis } from 'ioredis';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { ErrorReply, OK, PushReply } from '../../../../../src/store/resp/reply.js';
import type { Client } from '../../../../../src/store/server/client.js';
import { DEFERRED, type ServerResult } from '../../../../../src/store/server/command.js';
import { pauseClients } from '../../../../../src/store/server/commands/pause.js';
import { rowsOf } from '../../../../../src/store/server/commands/row.js';
import { RawClient, resp } from '../../../../harness/raw-client.js';
import { setConfig } from '../../../../harness/settings.js';
import { sleep, until } from '../../../../harness/waiting.js';
import { startServer, type TestServer } from '../test-server.js';

/** Clients blocked in TEST WAIT, which replies only when the test resolves it. */
const waiting: Client[] = [];
function wait(client: Client): ServerResult {
  if (client.inMulti) return null;
  waiting.push(client);
  client.allowUnblock((how) =>
    client.resolve(how === 'timeout' ? null : new ErrorReply('UNBLOCKED')),
  );
  return DEFERRED;
}
const waitCommand = rowsOf('server', 'connection')('test|wait', 2, [], wait, {
  docs: ['1.0.0', 'O(1)', 'Waits.'],
});

let node: TestServer;
const open: RawClient[] = [];

beforeEach(async () => {
  waiting.length = 0;
  node = await startServer([waitCommand]);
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

function onlySession(): Client {
  return [...node.server.clients.values()][0]!;
}

describe('large values and many connections', () => {
  test('a 30 MB value round-trips', async () => {
    const redis = new Redis({ port: node.port, host: '127.0.0.1', enableReadyCheck: false });
    const value = Buffer.alloc(30 << 20, 'ab\xff\0', 'latin1');
    expect(await redis.set('big', value)).toBe('OK');
    const back = await redis.getBuffer('big');
    expect(back!.equals(value)).toBe(true);
    expect(await redis.strlen('big')).toBe(value.length);
    redis.disconnect();
  });

  test('a thousand concurrent connections are all served', async () => {
    const clients = Array.from({ length: 1000 }, client);
    for (const [i, each] of clients.entries()) each.lines(`SET k${i} v${i}`, `GET k${i}`);
    await Promise.all(
      clients.map((each, i) => each.expect(`+OK\r\n$${String(i).length + 1}\r\nv${i}\r\n`)),
    );
    expect(node.server.clients.size).toBe(1000);
    for (const each of clients) each.destroy();
    await until(() => node.server.clients.size === 0);
  });

  test('ioredis runs auto-pipelined commands and transactions over RESP2 and RESP3', async () => {
    for (const protocol of [2, 3] as const) {
      const redis = new Redis({
        port: node.port,
        host: '127.0.0.1',
        protocol,
        enableAutoPipelining: true,
        enableReadyCheck: false,
      });
      await redis.flushall();
      const sets = Array.from({ length: 500 }, (_, i) => redis.set(`k${i}`, i));
      const gets = Array.from({ length: 500 }, (_, i) => redis.get(`k${i}`));
      await Promise.all(sets);
      expect(await Promise.all(gets)).toEqual(gets.map((_, i) => String(i)));
      const results = await redis.multi().incr('n').hset('h', { a: 1, b: 2 }).hgetall('h').exec();
      expect(results).toEqual([
        [null, 1],
        [null, 2],
        [null, { a: '1', b: '2' }],
      ]);
      redis.disconnect();
    }
  });

  test('connections that are cut off at any byte leave nothing in memory', async () => {
    const text = resp('SET', 'k', 'x'.repeat(5000)) + resp('GET', 'k') + resp('WATCH', 'k');
    for (let i = 0; i < 200; i++) {
      const each = new RawClient(node.port);
      each.send(text.slice(0, (i * 37) % text.length));
      each.socket.once('connect', () => {
        if (i % 2 === 0) each.socket.resetAndDestroy();
        else each.socket.end(resp('MULTI'));
      });
      await each.closed();
    }
    await until(() => node.server.clients.size === 0);
    expect(node.server.watches.size).toBe(0);
    const last = client().lines('PING');
    await last.expect('+PONG\r\n');
  });
});

describe('limits', () => {
  test('a connection above maxclients is refused until another one closes', async () => {
    setConfig(node.settings, ['maxclients', '2']);
    await client().lines('PING').expect('+PONG\r\n');
    await client().lines('PING').expect('+PONG\r\n');
    expect(await client().closed()).toBe('-ERR max number of clients reached\r\n');
    expect(node.server.stats.connectionsRejected).toBe(1);
    open[0]!.destroy();
    await until(() => node.server.clients.size === 1);
    await client().lines('PING').expect('+PONG\r\n');
  });

  test('the number of writes in progress is bounded; all are answered', async () => {
    node.group.automatic = false;
    const one = client();
    const count = 60_000;
    one.send(resp('SET', 'k', 'v').repeat(count));
    await until(() => node.group.writes.length >= 1000);
    await sleep(100);
    expect(node.group.writes.length).toBe(1000);
    one.lines('PING');
    let peakWrites = 0;
    while (node.group.writes.length > 0) {
      node.group.step(Math.ceil(node.group.writes.length / 2));
      await sleep(1);
      peakWrites = Math.max(peakWrites, node.group.writes.length);
    }
    expect(peakWrites).toBeGreaterThan(5000);
    expect(peakWrites).toBeLessThanOrEqual(10_000);
    await one.expect(`${'+OK\r\n'.repeat(count)}+PONG\r\n`);
  });

  test('the bytes of writes in progress are bounded', async () => {
    node.group.automatic = false;
    const one = client();
    const write = Buffer.from(resp('SET', 'k', 'v'.repeat(1 << 20)));
    for (let i = 0; i < 200; i++) one.send(write);
    await until(() => node.group.writes.length >= 16);
    await sleep(100);
    expect(node.group.writes.length).toBe(16);
    node.group.automatic = true;
    node.group.step(1000);
    await one.expect('+OK\r\n'.repeat(200));
  });

  test('a client that does not read its replies is served again when it does', async () => {
    const one = client();
    await one.send(resp('SET', 'k', 'v'.repeat(100_000))).expect('+OK\r\n');
    one.socket.pause();
    const count = 1000;
    one.send(resp('GET', 'k').repeat(count));
    await until(() => onlySession().outputBytes > 1 << 20);
    await sleep(50);
    expect(onlySession().outputBytes).toBeLessThan(4 << 20);
    one.socket.resume();
    const size = '$100000\r\n'.length + 100_000 + 2;
    await one.length(count * size);
    expect(one.received.length).toBe(count * size);
  });

  test('pushes that the client does not read end the connection at the hard limit', async () => {
    setConfig(node.settings, ['client-output-buffer-limit', 'normal 10485760 0 0']);
    const one = client();
    await one.lines('HELLO 3', 'PING').length(10);
    one.socket.pause();
    const session = onlySession();
    const message = new PushReply(['message', 'x'.repeat(1 << 20)]);
    for (let i = 0; i < 100 && node.server.clients.size > 0; i++) {
      session.push(message);
      await new Promise(setImmediate);
      expect(session.outputBytes).toBeLessThan(12 << 20);
    }
    expect(node.server.clients.size).toBe(0);
    expect(node.warnings).toEqual([
      expect.stringMatching(/it is not reading its replies: see client-/),
    ]);
  });

  test('a request above client-query-buffer-limit closes the connection with an error', async () => {
    setConfig(node.settings, ['client-query-buffer-limit', '1048576']);
    const one = client();
    one.send(`*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$2000000\r\n`, 'x'.repeat(100));
    expect(await one.closed()).toMatch(/^-ERR Protocol error: too big request: client-query-/);
  });

  test('a transaction above client-query-buffer-limit is aborted', async () => {
    setConfig(node.settings, ['client-query-buffer-limit', '1048576']);
    const one = client();
    const set = `*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$600000\r\n${'x'.repeat(600_000)}\r\n`;
    one.send('MULTI\r\n', set, set, 'EXEC\r\n');
    const refused = '-ERR transaction too large: see client-query-buffer-limit\r\n';
    const aborted = '-EXECABORT Transaction discarded because of previous errors.\r\n';
    await one.expect(`+OK\r\n+QUEUED\r\n${refused}${aborted}`);
  });

  test('idle connections time out, but blocked connections do not', async () => {
    setConfig(node.settings, ['timeout', '1']);
    const idle = client();
    const blockedClient = client();
    blockedClient.lines('TEST WAIT');
    await client().lines('CLIENT PAUSE 60000 WRITE', 'SET a 1').expect('+OK\r\n');
    await idle.lines('PING').expect('+PONG\r\n');
    const started = Date.now();
    await idle.closed();
    expect(Date.now() - started).toBeGreaterThan(900);
    expect(node.server.clients.size).toBe(2);
    // The idle timeout restarts with the reply.
    waiting[0]!.resolve(OK);
    await blockedClient.expect('+OK\r\n');
    for (const session of node.server.clients.values()) session.check(Date.now());
    expect(node.server.clients.size).toBe(2);
  }, 10_000);
});

describe('waiting', () => {
  test('a command that replies later delays its own connection only', async () => {
    const one = client();
    one.lines('SET a 1', 'TEST WAIT', 'SET a 2', 'GET a');
    await until(() => waiting.length === 1);
    await one.expect('+OK\r\n');
    await client().lines('GET a').expect('$1\r\n1\r\n');
    expect(waiting[0]!.blocked).toBe(true);
    waiting[0]!.resolve('done');
    await one.expect('$4\r\ndone\r\n+OK\r\n$1\r\n2\r\n');
    expect(waiting[0]!.blocked).toBe(false);
  });

  test('CLIENT UNBLOCK ends a blocked command with a null reply or an error', async () => {
    const one = client();
    one.lines('TEST WAIT', 'TEST WAIT');
    await until(() => waiting.length === 1);
    const other = client();
    await other.lines(`CLIENT UNBLOCK ${waiting[0]!.id}`).expect(':1\r\n');
    await one.expect('$-1\r\n');
    await until(() => waiting.length === 2);
    await other.lines(`CLIENT UNBLOCK ${waiting[0]!.id} ERROR`).expect(':1\r\n');
    await one.expect('-UNBLOCKED\r\n');
    await other.lines(`CLIENT UNBLOCK ${waiting[0]!.id}`).expect(':0\r\n');
  });

  test('a command does not block inside MULTI', async () => {
    await client()
      .lines('MULTI', 'SET a 1', 'TEST WAIT', 'EXEC')
      .expect('+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n+OK\r\n$-1\r\n');
  });

  test('CLIENT PAUSE delays writes or all commands', async () => {
    const writer = client();
    const reader = client();
    const started = Date.now();
    pauseClients(node.server, 300, 'write');
    writer.lines('SET a 1', 'GET a');
    await reader
      .lines('GET a', 'MULTI', 'GET a', 'EXEC')
      .expect('$-1\r\n+OK\r\n+QUEUED\r\n*1\r\n$-1\r\n');
    await writer.expect('+OK\r\n$1\r\n1\r\n');
    expect(Date.now()).toBeGreaterThanOrEqual(started + 300);
    pauseClients(node.server, 60_000, 'all');
    reader.lines('GET a');
    await until(() => [...node.server.clients.values()].some(({ blocked }) => blocked));
    expect(reader.received).toBe('');
    node.server.gates.open('pause');
    await reader.expect('$1\r\n1\r\n');
  });

  test('a command waits until every gate that holds it has opened', async () => {
    const { gates, clients } = node.server;
    const waitsAt = (gate: string) =>
      until(() => [...clients.values()].some(({ backpressure }) => backpressure.gate === gate));
    pauseClients(node.server, 60_000, 'write');
    gates.close({ name: 'memory', until: Infinity, holds: (_command, mayWrite) => mayWrite });
    const writer = client().lines('SET a 1');
    await waitsAt('pause');
    await client().lines('CLIENT UNPAUSE').expect('+OK\r\n');
    await waitsAt('memory');
    expect(writer.received).toBe('');
    gates.open('memory');
    await writer.expect('+OK\r\n');
  });
});

describe('replies', () => {
  test('are suppressed in the CLIENT REPLY modes SKIP and OFF, while the commands still run', async () => {
    const one = client();
    await one.lines('PING').expect('+PONG\r\n');
    onlySession().replyMode.turn('skip');
    await one.lines('SET a 1', 'PING').expect('+PONG\r\n');
    onlySession().replyMode.turn('off');
    one.lines('SET a 2', 'GET a', 'PING');
    await until(() => node.server.stats.commandsProcessed >= 6);
    onlySession().replyMode.turn('on');
    await one.lines('GET a').expect('$1\r\n2\r\n');
  });

  test('to a pipeline of 100 writes arrive in one packet', async () => {
    const one = client();
    await one.lines('PING').expect('+PONG\r\n');
    let packets = 0;
    one.socket.on('data', () => packets++);
    await one.lines(...new Array(100).fill('SET a 1')).expect('+OK\r\n'.repeat(100));
    expect(packets).toBe(1);
  });

  test('a connection that speaks HTTP is closed', async () => {
    const one = client();
    one.send('POST / HTTP/1.1\r\nHost: localhost\r\n\r\nSET a 1\r\n');
    expect(await one.closed()).toBe('');
    expect(node.warnings).toHaveLength(1);
    await client().lines('GET a').expect('$-1\r\n');
  });
});

describe('a client that half-closes its connection', () => {
  test('gets the replies to what it sent before the connection closes', async () => {
    node.group.automatic = false;
    const one = client();
    one.socket.end('SET a 1\r\nGET a\r\nECHO done\r\n');
    await until(() => node.group.writes.length === 1);
    await sleep(20);
    node.group.step(1);
    expect(await one.closed()).toBe('+OK\r\n$1\r\n1\r\n$4\r\ndone\r\n');
    await until(() => node.server.clients.size === 0);
  });

  test('is disconnected at once when it waits in a blocking command', async () => {
    const one = client();
    one.socket.end('TEST WAIT\r\n');
    await one.closed();
    expect(node.server.clients.size).toBe(0);
    waiting[0]!.resolve('too late');
  });
});

describe('accounting', () => {
  test('statistics count calls, failures, rejections, errors by code and network bytes', async () => {
    const one = client();
    one.lines(
      'SET a x',
      'INCR a',
      'INCR a b',
      'NOSUCH',
      'LPUSH a 1',
      'MULTI',
      'GET a',
      'EXEC',
      'PING',
    );
    await until(() => one.received.endsWith('+PONG\r\n'));
    const { stats } = node.server;
    expect(stats.commands.get('set')).toMatchObject({ calls: 1, failed: 0, rejected: 0 });
    expect(stats.commands.get('incr')).toMatchObject({ calls: 1, failed: 1, rejected: 1 });
    expect(stats.commands.get('get')).toMatchObject({ calls: 1 });
    expect(stats.commands.get('exec')).toMatchObject({ calls: 1 });
    expect(stats.errors).toEqual(
      new Map([
        ['ERR', 3],
        ['WRONGTYPE', 1],
      ]),
    );
    expect(stats.bytesOut).toBe(one.received.length);
    expect(stats.bytesIn).toBeGreaterThan(50);
    expect(stats.commands.get('set')!.micros).toBeGreaterThan(0);
  });

  test('SLOWLOG has the arguments of reads and writes', async () => {
    setConfig(node.settings, ['slowlog-log-slower-than', '0']);
    const one = client();
    await one.lines('SET a 1', 'GET a').expect('+OK\r\n$1\r\n1\r\n');
    const noted = node.server.instruments.slowlog.latest(-1).map((entry) => entry.args);
    expect(noted).toEqual([
      ['GET', 'a'],
      ['SET', 'a', '1'],
    ]);
  });
});

test('clients whose sockets fill up get their own replies of every size, in order', async () => {
  const readers = ['a', 'b', 'c'].map((name) => ({ name, connection: client() }));
  const bulk = (text: string): string => `$${text.length}\r\n${text}\r\n`;
  const sizes = [1, 600, 20, 9000, 65_536, 700, 250_000];
  const rounds = 25;
  for (const { name, connection } of readers) {
    const pairs = sizes.flatMap((size) => [name + size, name.repeat(size)]);
    await connection.send(resp('MSET', ...pairs)).expect('+OK\r\n');
  }
  for (const { name, connection } of readers) {
    const reads = sizes.map((size) => resp('GET', name + size) + resp('MGET', name + size, 'none'));
    connection.socket.pause();
    connection.send(reads.join('').repeat(rounds));
  }
  await until(() =>
    [...node.server.clients.values()].every(({ outputBytes }) => outputBytes > 2 ** 19),
  );
  for (const { connection } of readers) connection.socket.resume();
  for (const { name, connection } of readers) {
    const values = sizes.map((size) => bulk(name.repeat(size)));
    const expected = values
      .map((value) => `${value}*2\r\n${value}$-1\r\n`)
      .join('')
      .repeat(rounds);
    await connection.length(expected.length);
    expect(connection.received === expected).toBe(true);
  }
});
