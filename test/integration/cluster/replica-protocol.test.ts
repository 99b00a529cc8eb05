// Parts of the replication protocol that real replicas and redis-cli use only now and then.

import { connect, type Socket } from 'node:net';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { type Daemon, startAlone } from '../../harness/daemon.js';
import { cli } from '../../harness/programs.js';
import { HAS_REDIS, RedisServer } from '../../harness/redis-server.js';
import { ask } from '../../harness/resp-client.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually, until } from '../../harness/waiting.js';

let node: Daemon;
beforeAll(async () => {
  node = await startAlone(temporaryDirectory());
});
afterAll(() => node.kill());

function replica(command: string): Socket {
  const socket = connect(node.port, '127.0.0.1').resume();
  socket.on('error', () => {});
  socket.write(`${command}\r\n`);
  onTestFinished(() => void socket.destroy());
  return socket;
}

const online = async (): Promise<number> =>
  (await ask(node.port, 'INFO replication')).split('state=online').length - 1;

it('times out a silent replica, but not one that sends newlines or uses SYNC', async () => {
  expect(await ask(node.port, 'CONFIG SET repl-timeout 2')).toBe('OK');
  const loading = replica('PSYNC ? -1');
  const keepalive = setInterval(() => loading.write('\n'), 100);
  onTestFinished(() => clearInterval(keepalive));
  replica('SYNC');
  await eventually('both replicas have their file', async () => (await online()) === 2);
  const silent = replica('PSYNC ? -1');
  await until(() => silent.destroyed);
  expect(await online()).toBe(2);
});

it.skipIf(!HAS_REDIS)('gives redis-cli --functions-rdb the functions and no keys', async () => {
  const library = "#!lua name=lib\nredis.register_function('answer', function() return 42 end)";
  await cli(node.port, 'FUNCTION', 'LOAD', library);
  await cli(node.port, 'SET', 'key', '1');
  const directory = temporaryDirectory();
  await cli(node.port, '--functions-rdb', join(directory, 'dump.rdb'));
  const redis = await RedisServer.start(directory);
  onTestFinished(async () => void (await redis.kill()));
  expect(await redis.client.fcall('answer', 0)).toBe(42);
  expect(await redis.client.dbsize()).toBe(0);
});
