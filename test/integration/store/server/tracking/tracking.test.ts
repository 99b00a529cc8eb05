// Client-side caching: which clients get which invalidations, and when.

import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { RawClient, resp } from '../../../../harness/raw-client.js';
import { startServer, type TestServer } from '../test-server.js';

let node: TestServer;
let reader: RawClient;
let writer: RawClient;

beforeEach(async () => {
  node = await startServer();
  reader = new RawClient(node.port);
  writer = new RawClient(node.port);
});

afterEach(async () => {
  reader.destroy();
  writer.destroy();
  await node.close();
});

const OK = '+OK\r\n';
const bulk = (text: string) => `$${text.length}\r\n${text}\r\n`;
const invalidation = (...keys: string[]) =>
  `>2\r\n${bulk('invalidate')}*${keys.length}\r\n${keys.map(bulk).join('')}`;
const INVALIDATE_ALL = `>2\r\n${bulk('invalidate')}_\r\n`;

/** Sends HELLO 3 and CLIENT TRACKING ON with the options. */
async function track(client: RawClient, options = ''): Promise<void> {
  client.lines('HELLO 3');
  await client.answer(/modules[\s\S]*\*0\r\n/);
  await client.expect(client.received);
  client.lines(`CLIENT TRACKING ON ${options}`);
  await client.expect(OK);
}

async function write(...lines: string[]): Promise<void> {
  writer.lines(...lines, 'ECHO end');
  await writer.answer(/end\r\n$/);
  await writer.expect(writer.received);
}

describe('a client', () => {
  test('gets one invalidation when a key that it has read changes', async () => {
    await track(reader);
    await write('SET a 1', 'SET b 1');
    reader.lines('GET a', 'GET absent');
    await reader.expect('$1\r\n1\r\n_\r\n');
    await write('SET a 2', 'SET a 3', 'SET b 2', 'SET absent 1');
    await reader.expect(invalidation('a') + invalidation('absent'));
    reader.lines('PING');
    await reader.expect('+PONG\r\n');
  });

  test('gets the invalidation for its own write after the reply, unless NOLOOP is set', async () => {
    await track(reader);
    reader.lines('GET a', 'SET a 1', 'GET a', 'CLIENT TRACKING ON NOLOOP', 'SET a 2');
    await reader.expect(`_\r\n${OK}${invalidation('a')}$1\r\n1\r\n${OK}${OK}`);
    await write('SET a 3');
    await reader.expect(invalidation('a'));
  });

  test('gets invalidations for keys that a transaction has read', async () => {
    await track(reader);
    reader.lines('MULTI', 'GET a', 'SET a 1', 'GET b', 'EXEC');
    await reader.expect(`${OK}${'+QUEUED\r\n'.repeat(3)}*3\r\n_\r\n${OK}_\r\n${invalidation('a')}`);
    await write('MSET a 1 b 2');
    await reader.expect(invalidation('b'));
  });

  test.each(['', 'BCAST'])(
    '%s gets the invalidation before any reply shows the change',
    async (mode) => {
      await track(reader, mode);
      reader.lines('GET a');
      await reader.expect('_\r\n');
      node.group.automatic = false;
      node.group.canReadNow = false;
      node.group.foreign('MSET', 'a', '1', 'b', '1');
      reader.lines('GET b');
      while (node.group.reads.length === 0) await new Promise(setImmediate);
      node.group.applyNext();
      node.group.admitReads();
      await reader.expect(`${mode === '' ? invalidation('a') : invalidation('a', 'b')}$1\r\n1\r\n`);
    },
  );

  test('gets a full invalidation on FLUSHALL', async () => {
    await track(reader);
    await write(`MSET ${Array.from({ length: 600 }, (_, i) => `key${i} 1`).join(' ')}`);
    reader.lines('GET absent');
    await reader.expect('_\r\n');
    await write('FLUSHALL');
    await reader.expect(INVALIDATE_ALL);
    expect(node.server.tracking).toMatchObject({ clients: 1, keys: 0, items: 0 });
  });

  test('gets one invalidation when several databases are flushed, even if empty', async () => {
    await track(reader);
    await write('FLUSHALL');
    await write('MSET a 1 b 2');
    await write('FLUSHDB ASYNC');
    reader.lines('PING');
    await reader.expect(`${INVALIDATE_ALL}${INVALIDATE_ALL}+PONG\r\n`);
  });

  test('gets invalidations for expired keys', async () => {
    await track(reader);
    await write('SET a 1 EX 1000');
    reader.lines('GET a');
    await reader.expect('$1\r\n1\r\n');
    node.group.now = () => Date.now() + 1_000_000;
    await write('SET other 1');
    await reader.expect(invalidation('a'));
  });

  test('is disconnected when this node may have missed changes', async () => {
    await track(reader);
    node.server.noteGap();
    await reader.closed();
    writer.lines('PING');
    await writer.expect('+PONG\r\n');
    expect(node.server.tracking.clients).toBe(0);
  });
});

describe('tracked keys', () => {
  test('with OPTIN are those read after CLIENT CACHING YES', async () => {
    await track(reader, 'OPTIN');
    reader.lines('GET a', 'CLIENT CACHING YES', 'GET b', 'GET c', 'CLIENT CACHING YES');
    reader.lines('MULTI', 'GET d', 'GET e', 'EXEC', 'GET f');
    await reader.answer(/_\r\n_\r\n_\r\n$/);
    await reader.expect(reader.received);
    await write('MSET a 1 b 1 c 1 d 1 e 1 f 1');
    await reader.expect(invalidation('b') + invalidation('d') + invalidation('e'));
  });

  test('with OPTOUT are all but those read after CLIENT CACHING NO', async () => {
    await track(reader, 'OPTOUT');
    reader.lines('GET a', 'CLIENT CACHING NO', 'GET b', 'GET c');
    await reader.expect(`_\r\n${OK}_\r\n_\r\n`);
    await write('MSET a 1 b 1 c 1');
    await reader.expect(invalidation('a') + invalidation('c'));
  });

  test('with BCAST are all keys matching the prefixes, invalidated once per turn', async () => {
    await track(reader, 'BCAST PREFIX a PREFIX bb');
    await write('MULTI', 'SET a1 1', 'SET b1 1', 'SET bb 1', 'SET a1 2', 'SET a2 1', 'EXEC');
    await reader.answer(/bb\r\n/);
    expect(reader.received).toBe(invalidation('a1', 'a2') + invalidation('bb'));
    reader.lines('RESET');
    await reader.answer(/RESET\r\n/);
    expect(node.server.tracking).toMatchObject({ clients: 0, prefixes: 0 });
  });

  test('with BCAST exclude keys read before the mode was switched', async () => {
    await track(reader);
    await track(writer);
    reader.lines('GET a', 'CLIENT TRACKING OFF', 'CLIENT TRACKING ON BCAST PREFIX b');
    await reader.expect(`_\r\n${OK}${OK}`);
    writer.lines('MSET a 1 b 1');
    await writer.expect(OK);
    await reader.expect(invalidation('b'));
  });

  test('with BCAST and NOLOOP exclude keys that the client changed itself', async () => {
    await track(reader, 'BCAST NOLOOP');
    reader.lines('SET mine 1');
    await reader.expect(OK);
    await write('SET theirs 1');
    await reader.expect(invalidation('theirs'));
  });
});

describe('redirection', () => {
  /** Redirects invalidations to a separate RESP2 connection. Returns its client ID. */
  async function redirect(protocol: string): Promise<string> {
    writer.lines('CLIENT ID');
    const id = (await writer.answer(/\d+/)).slice(1, -2);
    await writer.expect(`:${id}\r\n`);
    reader.lines(`HELLO ${protocol}`);
    await reader.answer(/modules[\s\S]*\*0\r\n/);
    await reader.expect(reader.received);
    reader.lines(`CLIENT TRACKING ON REDIRECT ${id}`, 'GET a', 'CLIENT GETREDIR');
    await reader.answer(/:\d+\r\n$/);
    await reader.expect(reader.received);
    return id;
  }

  test('sends invalidations to a RESP2 subscriber as Pub/Sub messages', async () => {
    await redirect('2');
    writer.lines('SUBSCRIBE __redis__:invalidate');
    await writer.expect(`*3\r\n${bulk('subscribe')}${bulk('__redis__:invalidate')}:1\r\n`);
    reader.lines('SET a 1');
    await reader.expect(OK);
    await writer.expect(
      `*3\r\n${bulk('message')}${bulk('__redis__:invalidate')}*1\r\n${bulk('a')}`,
    );
  });

  test('notifies the tracking client if the target is gone', async () => {
    const id = await redirect('3');
    writer.destroy();
    while (node.server.clients.size > 1) await new Promise(setImmediate);
    reader.lines('SET a 1');
    await reader.expect(`${OK}>2\r\n${bulk('tracking-redir-broken')}:${id}\r\n`);
    reader.lines('CLIENT TRACKINGINFO', 'CLIENT INFO');
    expect(await reader.answer(/redir=\d/)).toMatch(/broken_redirect[\s\S]* flags=tR /);
  });
});

describe('keys above the tracking table limit', () => {
  test('are evicted and invalidated after the reply', async () => {
    await write('CONFIG SET tracking-table-max-keys 2');
    await track(reader);
    reader.lines('MGET a b c d e');
    await reader.answer(/invalidate[\s\S]*invalidate[\s\S]*invalidate[\s\S]*\r\n.\r\n$/);
    expect(reader.received).toBe(
      `*5\r\n${'_\r\n'.repeat(5)}${['b', 'c', 'd'].map((k) => invalidation(k)).join('')}`,
    );
    expect(node.server.tracking).toMatchObject({ keys: 2, items: 2 });
    await write('CONFIG SET tracking-table-max-keys 1');
    expect(node.server.tracking).toMatchObject({ keys: 1, items: 1 });
  });
});

describe('valkey-go', () => {
  const commands = (...lines: string[]) => lines.map((line) => resp(...line.split(' '))).join('');
  const handshake = [
    'HELLO 3',
    'CLIENT TRACKING ON OPTIN',
    'CLIENT SETINFO LIB-NAME valkey',
    'CLIENT SETINFO LIB-VER 1.0.76',
  ];

  test('connects with one pipeline, and detects a standalone server', async () => {
    reader.send(commands(...handshake));
    await reader.answer(/(?:\+OK\r\n){3}$/);
    expect(reader.received).toMatch(/^%7\r\n[\s\S]*\$5\r\nproto\r\n:3\r\n/);
    await reader.expect(reader.received);
    for (const question of ['CLUSTER SLOTS', 'CLUSTER SHARDS']) {
      reader.send(commands(question));
      // valkey-go falls back to standalone mode only if the error contains this word.
      await reader.expect('-ERR This instance has cluster support disabled\r\n');
    }
  });

  test('fills its cache with one pipeline, even if reads wait for the leader', async () => {
    await write('SET a 1', 'SET b 1 PX 60000000');
    reader.send(commands(...handshake));
    await reader.answer(/(?:\+OK\r\n){3}$/);
    await reader.expect(reader.received);
    node.group.automatic = false;
    node.group.canReadNow = false;
    const read = (key: string) =>
      commands('CLIENT CACHING YES', 'MULTI', `PTTL ${key}`, `GET ${key}`, 'EXEC');
    reader.send(read('a') + read('b'));
    while (node.group.reads.length === 0) await new Promise(setImmediate);
    node.group.foreign('MSET', 'a', '2', 'c', '2');
    node.group.admitReads();
    const queued = `${OK}${OK}${'+QUEUED\r\n'.repeat(2)}`;
    await reader.expect(`${queued}*2\r\n:-1\r\n$1\r\n1\r\n${queued}*2\r\n:`);
    await reader.answer(/^\d+\r\n\$1\r\n1\r\n$/);
    await reader.expect(reader.received);
    node.group.applyNext();
    await reader.expect(invalidation('a'));
  });
});
