// min-replicas-to-write, with a fake Raft group whose members the test connects and disconnects.

import { afterEach, beforeEach, expect, it } from 'vitest';
import { readLuaBinary } from '../../../../../src/platform/lua-binary.js';
import { LuaInterpreter } from '../../../../../src/store/lua/lua-vm.js';
import { followReplicas } from '../../../../../src/store/server/replication/min-replicas.js';
import { RespClient } from '../../../../harness/resp-client.js';
import { startServer, type TestServer } from '../test-server.js';

const interpreter = LuaInterpreter.of(readLuaBinary());
const REFUSED = 'NOREPLICAS Not enough good replicas to write.';

let running: TestServer;
let client: RespClient;

beforeEach(async () => {
  running = await startServer([], interpreter);
  followReplicas(running.server);
  client = await RespClient.connect('127.0.0.1', running.port, 5000);
  await client.call(['SET', 'k', 'v']);
});

afterEach(async () => {
  await client.call(['CONFIG', 'SET', 'min-replicas-to-write', '0']);
  client.close();
  await running.close();
});

function say(...command: readonly string[]): Promise<unknown> {
  return client.call(command).catch((error: Error) => error.message);
}

function connected(): number {
  return running.group.status().peers.filter((peer) => peer.connected).length;
}

it('rejects only writes while too few members are connected', async () => {
  await say('CONFIG', 'SET', 'min-replicas-to-write', String(connected()));
  expect(await say('SET', 'k', 'w')).toBe('OK');
  await say('CONFIG', 'SET', 'min-replicas-to-write', String(connected() + 1));
  for (const write of [
    ['SET', 'k', 'x'],
    ['DEL', 'k'],
    ['BLPOP', 'list', '0'],
  ]) {
    expect(await say(...write)).toBe(REFUSED);
  }
  expect(await say('GET', 'k')).toBe('w');
  expect(await say('PUBLISH', 'channel', 'message')).toBe(0);
  await say('CONFIG', 'SET', 'min-replicas-to-write', '0');
  expect(await say('DEL', 'k')).toBe(1);
});

it('refuses a transaction as a whole', async () => {
  await say('MULTI');
  await say('SET', 'k', 'x');
  running.server.settings.apply(
    running.server.settings.check(['min-replicas-to-write', '99']) as never,
  );
  expect(await say('EXEC')).toMatch(/^EXECABORT .*NOREPLICAS/);
  expect(await say('GET', 'k')).toBe('v');
});

it('lets scripts read', async () => {
  await say('CONFIG', 'SET', 'min-replicas-to-write', '99');
  const read = "return redis.call('GET', KEYS[1])";
  expect(await say('EVAL', read, '1', 'k')).toBe('v');
  expect(await say('EVAL', `#!lua flags=no-writes\n${read}`, '1', 'k')).toBe('v');
  expect(await say('EVAL', `#!lua\n${read}`, '1', 'k')).toBe(REFUSED);
  expect(await say('EVAL', "return redis.call('SET', KEYS[1], 'x')", '1', 'k')).toBe(REFUSED);
  expect(await say('GET', 'k')).toBe('v');
});
