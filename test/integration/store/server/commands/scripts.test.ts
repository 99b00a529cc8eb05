// How scripts interact with MONITOR and CLIENT PAUSE.

import { afterAll, beforeAll, expect, test } from 'vitest';
import { RawClient, resp } from '../../../../harness/raw-client.js';
import { until } from '../../../../harness/waiting.js';
import { interpreter } from '../../../../unit/store/lua/interpreter.js';
import { startServer, type TestServer } from '../test-server.js';

let node: TestServer;
const clients: RawClient[] = [];

function connect(): RawClient {
  const one = new RawClient(node.port);
  clients.push(one);
  return one;
}

beforeAll(async () => {
  node = await startServer([], interpreter);
  node.group.machine.beginCluster();
});

afterAll(async () => {
  for (const one of clients) one.destroy();
  await node.close();
});

test('MONITOR shows a script, then its commands, but not those of other nodes', async () => {
  const watcher = connect();
  watcher.lines('MONITOR');
  await watcher.expect('+OK\r\n');
  const client = connect();
  node.group.foreign('eval', "redis.call('set', 'foreign', '1')", '0');
  client.send(resp('EVAL', "redis.call('select', 2) redis.call('set', 'a', '1')", '0'));
  await client.expect('$-1\r\n');
  client.send(resp('EVAL_RO', "return redis.call('get', 'foreign')", '0'));
  await client.expect('$1\r\n1\r\n');
  client.lines('PING');
  await until(() => watcher.received.includes('"PING"'));
  const shown = watcher.received.replace(/\+\d+\.\d{6} \[(\d+ )(lua|[\d.:]+)\] /g, (_, db, by) =>
    by === 'lua' ? `${db}lua ` : db,
  );
  expect(shown.split('\r\n').slice(0, -1)).toEqual([
    `0 "EVAL" "redis.call('select', 2) redis.call('set', 'a', '1')" "0"`,
    '0 lua "select" "2"',
    '2 lua "set" "a" "1"',
    `0 "EVAL_RO" "return redis.call('get', 'foreign')" "0"`,
    '0 lua "get" "foreign"',
    '0 "PING"',
  ]);
  watcher.destroy();
  await until(() => node.group.machine.scripting!.running.onCall === null);
});

test('CLIENT PAUSE WRITE holds scripts that may write, not the others', async () => {
  const client = connect();
  client.lines('CLIENT PAUSE 100000 WRITE');
  await client.expect('+OK\r\n');
  const script = '#!lua flags=no-writes\nreturn 12';
  client.lines('MULTI');
  client.send(resp('EVAL', script, '0'));
  client.lines('EXEC');
  await client.expect('+OK\r\n+QUEUED\r\n*1\r\n:12\r\n');
  const writer = connect();
  writer.send(resp('EVAL', '#!lua\nreturn 13', '0'));
  client.send(resp('EVAL', script, '0'));
  await client.expect(':12\r\n');
  expect(writer.received).toBe('');
  client.lines('CLIENT UNPAUSE');
  await writer.expect(':13\r\n');
});
