// MIGRATE between two servers on this machine, with real connections.

import { createServer } from 'node:net';
import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest';
import { silentLogger } from '../../../../../src/observe/logger.js';
import { systemEntropy } from '../../../../../src/platform/entropy.js';
import { tcp } from '../../../../../src/platform/net.js';
import { Shards } from '../../../../../src/store/server/sharding/shards.js';
import { RespClient } from '../../../../harness/resp-client.js';
import { settingsOf } from '../../../../harness/settings.js';
import { startServer, type TestServer } from '../test-server.js';

const HOST = '127.0.0.1';

let [source, target]: TestServer[] = [];
let here: RespClient;
let there: RespClient;

beforeAll(async () => {
  [source, target] = await Promise.all([startServer(), startServer()]);
  const { server } = source;
  new Shards({
    server,
    net: tcp,
    tls: false,
    entropy: systemEntropy,
    logger: silentLogger,
    loadKey: () => Promise.reject(new Error('an unsharded node needs no key')),
  });
  here = await RespClient.connect(HOST, source.port, 5000);
  there = await RespClient.connect(HOST, target.port, 5000);
});

afterAll(async () => {
  here.close();
  there.close();
  await Promise.all([source!.close(), target!.close()]);
});

beforeEach(async () => {
  allow(target!.port);
  await Promise.all([here.call(['FLUSHALL']), there.call(['FLUSHALL'])]);
});

function allow(port: number): void {
  source!.settings.values = settingsOf(`-migrate-to=${HOST}:${port}`).values;
}

function migrate(key: string, ...options: readonly string[]): Promise<unknown> {
  const command = ['MIGRATE', HOST, String(target!.port), key, '0', '1000', ...options];
  return here.call(command).catch((error: Error) => error.message);
}

it('moves a key with its expiry', async () => {
  await here.call(['RPUSH', 'list', 'a', 'b']);
  await here.call(['PEXPIRE', 'list', '90000']);
  expect(await migrate('list')).toBe('OK');
  expect(await there.call(['LRANGE', 'list', '0', '-1'])).toEqual(['a', 'b']);
  expect(await there.call(['TTL', 'list'])).toBeGreaterThan(80);
  expect(await here.call(['EXISTS', 'list'])).toBe(0);
  expect(await migrate('list')).toBe('NOKEY');
});

it('moves the keys that the target accepts', async () => {
  await here.call(['MSET', 'a', '1', 'b', '2', 'c', '3']);
  await there.call(['SET', 'b', 'old']);
  const refused = 'ERR Target instance replied with error: BUSYKEY Target key name already exists.';
  expect(await migrate('', 'KEYS', 'a', 'b', 'c', 'none')).toBe(refused);
  expect(await here.call(['KEYS', '*'])).toEqual(['b']);
  expect(await migrate('b', 'COPY', 'REPLACE')).toBe('OK');
  expect(await there.call(['MGET', 'a', 'b', 'c'])).toEqual(['1', '2', '3']);
  expect(await here.call(['GET', 'b'])).toBe('2');
});

it('authenticates with the target', async () => {
  await there.call(['ACL', 'SETUSER', 'mover', 'on', '>secret', '+@all', '~*']);
  await here.call(['SET', 'k', 'v']);
  expect(await migrate('k', 'AUTH2', 'mover', 'wrong')).toMatch(/replied with error: WRONGPASS/);
  expect(await migrate('k', 'AUTH2', 'mover', 'secret')).toBe('OK');
});

it('connects only to allowlisted addresses', async () => {
  await here.call(['SET', 'k', 'v']);
  for (const settings of [settingsOf(), settingsOf(`-migrate-to=${HOST}:${source!.port}`)]) {
    source!.settings.values = settings.values;
    const before = target!.server.stats.connectionsReceived;
    expect(await migrate('k')).toMatch(/^ERR .* add it to the setting migrate_to$/);
    expect(target!.server.stats.connectionsReceived).toBe(before);
  }
  await expect(
    here.call(['CONFIG', 'SET', 'migrate-to', `${HOST}:${target!.port}`]),
  ).rejects.toThrow(/^ERR /);
  expect(await here.call(['GET', 'k'])).toBe('v');
});

it('keeps a key that changes while it is sent', async () => {
  await here.call(['SET', 'k', 'v']);
  const other = await RespClient.connect(HOST, source!.port, 5000);
  const listener = createServer((socket) => {
    socket.on('data', async (bytes) => {
      if (bytes.includes('RESTORE')) await other.call(['SET', 'k', 'new']);
      socket.write('+OK\r\n');
    });
  });
  await new Promise<void>((resolve) => listener.listen(0, HOST, resolve));
  const { port } = listener.address() as { port: number };
  allow(port);
  const answer = here.call(['MIGRATE', HOST, String(port), 'k', '0', '1000']);
  await expect(answer).rejects.toThrow(/changed during the transfer/);
  expect(await here.call(['GET', 'k'])).toBe('new');
  other.close();
  listener.close();
});

it('returns IOERR when the target does not reply', async () => {
  await here.call(['SET', 'k', 'v']);
  const listener = createServer(() => {});
  await new Promise<void>((resolve) => listener.listen(0, HOST, resolve));
  const { port } = listener.address() as { port: number };
  allow(port);
  const answer = here.call(['MIGRATE', HOST, String(port), 'k', '0', '50']);
  await expect(answer).rejects.toThrow(/^IOERR .*no answer for 0.05 s/);
  expect(await here.call(['GET', 'k'])).toBe('v');
  listener.close();
});

it('shows no password in the slow log', async () => {
  await here.call(['CONFIG', 'SET', 'slowlog-log-slower-than', '0']);
  await migrate('none', 'COPY', 'AUTH2', 'user', 'pw');
  const log = JSON.stringify(await here.call(['SLOWLOG', 'GET', '-1']));
  expect(log).toContain('"COPY","AUTH2","(redacted)","(redacted)"');
});
