// MIGRATE between two servers on this machine, with real connections.

import { createServer } from 'node:net';
import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest';
import { silentLogger } from '../../../../../src/observe/logger.js';
import { systemEntropy } from '../../../../../src/platform/crypto/entropy.js';
import { tcp } from '../../../../../src/platform/network/net.js';
import { systemPskTls } from '../../../../../src/store/platform/connections/psk-tls.js';
import { Shards } from '../../../../../src/store/server/sharding/shards.js';
import { RespClient } from '../../../../harness/resp-client.js';
import { settingsOf } from '../../../../harness/settings.js';
import { startServer, type TestServer } from '../test-server.js';

const HOST = '127.0.0.1';

let [source, target]: TestServer[] = [];
let sourceClient: RespClient;
let targetClient: RespClient;

beforeAll(async () => {
  [source, target] = await Promise.all([startServer(), startServer()]);
  const { server } = source;
  new Shards({
    server,
    net: tcp,
    tls: false,
    pskTls: systemPskTls,
    entropy: systemEntropy,
    logger: silentLogger,
    loadKey: () => Promise.reject(new Error('an unsharded node needs no key')),
  });
  sourceClient = await RespClient.connect(HOST, source.port, 5000);
  targetClient = await RespClient.connect(HOST, target.port, 5000);
});

afterAll(async () => {
  sourceClient.close();
  targetClient.close();
  await Promise.all([source!.close(), target!.close()]);
});

beforeEach(async () => {
  allow(target!.port);
  await Promise.all([sourceClient.call(['FLUSHALL']), targetClient.call(['FLUSHALL'])]);
});

function allow(port: number): void {
  source!.settings.values = settingsOf(`-migrate-to=${HOST}:${port}`).values;
}

function migrate(key: string, ...options: readonly string[]): Promise<unknown> {
  const command = ['MIGRATE', HOST, String(target!.port), key, '0', '1000', ...options];
  return sourceClient.call(command).catch((error: Error) => error.message);
}

it('moves a key with its expiry', async () => {
  await sourceClient.call(['RPUSH', 'list', 'a', 'b']);
  await sourceClient.call(['PEXPIRE', 'list', '90000']);
  expect(await migrate('list')).toBe('OK');
  expect(await targetClient.call(['LRANGE', 'list', '0', '-1'])).toEqual(['a', 'b']);
  expect(await targetClient.call(['TTL', 'list'])).toBeGreaterThan(80);
  expect(await sourceClient.call(['EXISTS', 'list'])).toBe(0);
  expect(await migrate('list')).toBe('NOKEY');
});

it('moves the keys that the target accepts', async () => {
  await sourceClient.call(['MSET', 'a', '1', 'b', '2', 'c', '3']);
  await targetClient.call(['SET', 'b', 'old']);
  const refused = 'ERR Target instance replied with error: BUSYKEY Target key name already exists.';
  expect(await migrate('', 'KEYS', 'a', 'b', 'c', 'none')).toBe(refused);
  expect(await sourceClient.call(['KEYS', '*'])).toEqual(['b']);
  expect(await migrate('b', 'COPY', 'REPLACE')).toBe('OK');
  expect(await targetClient.call(['MGET', 'a', 'b', 'c'])).toEqual(['1', '2', '3']);
  expect(await sourceClient.call(['GET', 'b'])).toBe('2');
});

it('authenticates with the target', async () => {
  await targetClient.call(['ACL', 'SETUSER', 'mover', 'on', '>secret', '+@all', '~*']);
  await sourceClient.call(['SET', 'k', 'v']);
  expect(await migrate('k', 'AUTH2', 'mover', 'wrong')).toMatch(/replied with error: WRONGPASS/);
  expect(await migrate('k', 'AUTH2', 'mover', 'secret')).toBe('OK');
});

it('connects only to allowlisted addresses', async () => {
  await sourceClient.call(['SET', 'k', 'v']);
  for (const settings of [settingsOf(), settingsOf(`-migrate-to=${HOST}:${source!.port}`)]) {
    source!.settings.values = settings.values;
    const before = target!.server.stats.connectionsReceived;
    expect(await migrate('k')).toMatch(/^ERR .* add it to the setting migrate_to$/);
    expect(target!.server.stats.connectionsReceived).toBe(before);
  }
  await expect(
    sourceClient.call(['CONFIG', 'SET', 'migrate-to', `${HOST}:${target!.port}`]),
  ).rejects.toThrow(/^ERR /);
  expect(await sourceClient.call(['GET', 'k'])).toBe('v');
});

it('keeps a key that changes while it is sent', async () => {
  await sourceClient.call(['SET', 'k', 'v']);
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
  const answer = sourceClient.call(['MIGRATE', HOST, String(port), 'k', '0', '1000']);
  await expect(answer).rejects.toThrow(/changed during the transfer/);
  expect(await sourceClient.call(['GET', 'k'])).toBe('new');
  other.close();
  listener.close();
});

it('returns IOERR when the target does not reply', async () => {
  await sourceClient.call(['SET', 'k', 'v']);
  const listener = createServer(() => {});
  await new Promise<void>((resolve) => listener.listen(0, HOST, resolve));
  const { port } = listener.address() as { port: number };
  allow(port);
  const answer = sourceClient.call(['MIGRATE', HOST, String(port), 'k', '0', '50']);
  await expect(answer).rejects.toThrow(/^IOERR .*no answer for 0.05 s/);
  expect(await sourceClient.call(['GET', 'k'])).toBe('v');
  listener.close();
});

it('shows no password in the slow log', async () => {
  await sourceClient.call(['CONFIG', 'SET', 'slowlog-log-slower-than', '0']);
  await migrate('none', 'COPY', 'AUTH2', 'user', 'pw');
  const log = JSON.stringify(await sourceClient.call(['SLOWLOG', 'GET', '-1']));
  expect(log).toContain('"COPY","AUTH2","(redacted)","(redacted)"');
});
