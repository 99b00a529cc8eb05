// min-replicas-to-write, with a fake Raft group whose members the test connects and disconnects.

import { afterEach, beforeEach, expect, it } from 'vitest';
import { readLuaBinary } from '../../../../../src/platform/lua-binary.js';
import { LuaInterpreter } from '../../../../../src/store/lua/lua-vm.js';
import { followReplicas } from '../../../../../src/store/server/replication/min-replicas.js';
import { RespClient } from '../../../../harness/resp-client.js';
import { startServer, type TestServer } from '../test-server.js';

const interpreter = LuaInterpreter.of(readLuaBinary());
const REFUSED = 'NOREPLICAS Not enough good replicas to write.';

let node: TestServer;
let client: RespClient;

beforeEach(async () => {
  node = await startServer([], interpreter);
  followReplicas(node.server);
  client = await RespClient.connect('127.0.0.1', node.port, 5000);
  await client.call(['SET', 'k', 'v']);
});

afterEach(async () => {
  await client.call(['CONFIG', 'SET', 'min-replicas-to-write', '0']);
  client.close();
  await node.close();
});

function call(...command: readonly string[]): Promise<unknown> {
  return client.call(command).catch((error: Error) => error.message);
}

function connectedPeers(): number {
  return node.group.status().peers.filter((peer) => peer.connected).length;
}

it('rejects only writes while too few members are connected', async () => {
  await call('CONFIG', 'SET', 'min-replicas-to-write', String(connectedPeers()));
  expect(await call('SET', 'k', 'w')).toBe('OK');
  await call('CONFIG', 'SET', 'min-replicas-to-write', String(connectedPeers() + 1));
  for (const write of [
    ['SET', 'k', 'x'],
    ['DEL', 'k'],
    ['BLPOP', 'list', '0'],
  ]) {
    expect(await call(...write)).toBe(REFUSED);
  }
  expect(await call('GET', 'k')).toBe('w');
  expect(await call('PUBLISH', 'channel', 'message')).toBe(0);
  await call('CONFIG', 'SET', 'min-replicas-to-write', '0');
  expect(await call('DEL', 'k')).toBe(1);
});

it('refuses a transaction as a whole', async () => {
  await call('MULTI');
  await call('SET', 'k', 'x');
  node.server.settings.apply(node.server.settings.check(['min-replicas-to-write', '99']) as never);
  expect(await call('EXEC')).toMatch(/^EXECABORT .*NOREPLICAS/);
  expect(await call('GET', 'k')).toBe('v');
});

it('scripts can read but not write while min-replicas-to-write is not met', async () => {
  await call('CONFIG', 'SET', 'min-replicas-to-write', '99');
  const read = "return redis.call('GET', KEYS[1])";
  expect(await call('EVAL', read, '1', 'k')).toBe('v');
  expect(await call('EVAL', `#!lua flags=no-writes\n${read}`, '1', 'k')).toBe('v');
  expect(await call('EVAL', `#!lua\n${read}`, '1', 'k')).toBe(REFUSED);
  expect(await call('EVAL', "return redis.call('SET', KEYS[1], 'x')", '1', 'k')).toBe(REFUSED);
  expect(await call('GET', 'k')).toBe('v');
});
