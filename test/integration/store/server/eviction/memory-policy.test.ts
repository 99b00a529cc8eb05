// Eviction, OOM errors and write backpressure at maxmemory on one node.

import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { Rng } from '../../../../../src/store/base/rng.js';
import { UNKNOWN_OUTCOME } from '../../../../../src/store/replica/errors.js';
import { MemoryPolicy } from '../../../../../src/store/server/eviction/memory-policy.js';
import { RawClient } from '../../../../harness/raw-client.js';
import { setConfig } from '../../../../harness/settings.js';
import { until } from '../../../../harness/waiting.js';
import { startServer, type TestServer } from '../test-server.js';

const OOM = "-OOM command not allowed when used memory > 'maxmemory'.\r\n";
const KIB = 1024;

let node: TestServer;
let policy: MemoryPolicy;
let client: RawClient;
const clients: RawClient[] = [];

function connect(): RawClient {
  const one = new RawClient(node.port);
  clients.push(one);
  return one;
}

beforeEach(async () => {
  node = await startServer();
  policy = new MemoryPolicy(node.server, new Rng(1));
  node.settings.onChange(() => policy.reload());
  node.group.onBatch = () => {
    policy.check();
    node.server.flushOutputs();
  };
  client = connect();
});

afterEach(async () => {
  for (const one of clients.splice(0)) one.destroy();
  await node.close();
});

function setMaxmemory(maxmemory: number, rule: string): void {
  setConfig(node.settings, ['maxmemory', String(maxmemory), 'maxmemory-policy', rule]);
}

/** SET commands with values of 1 KiB. */
function setCommands(count: number, name: string): string[] {
  return Array.from({ length: count }, (_, i) => `SET ${name}${i} ${'x'.repeat(KIB)}`);
}

test('a pipeline far above the limit gets no error, and the data ends below it', async () => {
  setMaxmemory(100 * KIB, 'allkeys-lru');
  for (let round = 0; round < 20; round++) {
    await client.lines(...setCommands(100, `${round}:`)).expect('+OK\r\n'.repeat(100));
  }
  const { keyspace } = node.group;
  await until(() => keyspace.bytes <= 100 * KIB);
  expect(keyspace.bytes).toBeGreaterThan(90 * KIB);
  expect(keyspace.stats.evicted).toBe(2000 - keyspace.size);
});

describe('at the hard limit', () => {
  test('nothing is evicted without maxmemory', async () => {
    node.group.capacities.hardLimit = 10 * KIB;
    setMaxmemory(0, 'allkeys-lru');
    await client.lines(...setCommands(12, 'k')).expect('+OK\r\n'.repeat(10) + OOM.repeat(2));
    expect(node.group.keyspace.size).toBe(10);
  });

  test('the slots of deleted keys take room until their database is flushed', async () => {
    const other = node.group.keyspace.database(1);
    for (let i = 0; i < 200; i++) other.set(String(i), '');
    for (let i = 0; i < 200; i++) other.delete(String(i));
    node.group.capacities.hardLimit = 10 * KIB;
    policy.check();
    await client.lines(...setCommands(6, 'k')).expect('+OK\r\n'.repeat(5) + OOM);
    await client.lines('SELECT 1', 'FLUSHDB').expect('+OK\r\n+OK\r\n');
    await client.lines(...setCommands(6, 'k')).expect('+OK\r\n'.repeat(5) + OOM);
  });

  test('keys are evicted if maxmemory is higher', async () => {
    node.group.capacities.hardLimit = 10 * KIB;
    setMaxmemory(1000 * KIB, 'allkeys-lru');
    await client.lines(...setCommands(50, 'k')).expect('+OK\r\n'.repeat(50));
    await until(() => node.group.keyspace.bytes <= 10 * KIB);
  });

  test('a limit that drops below the data evicts nothing until maxmemory is lowered', async () => {
    setMaxmemory(1000 * KIB, 'allkeys-lru');
    await client.lines(...setCommands(50, 'k')).expect('+OK\r\n'.repeat(50));
    node.group.capacities.hardLimit = 10 * KIB;
    policy.check();
    await client.lines('SET a 1', 'DEL k0').expect(`${OOM}:1\r\n`);
    await client.lines('DEL k1', 'DBSIZE').expect(':1\r\n:48\r\n');
    setMaxmemory(10 * KIB, 'allkeys-lru');
    await until(() => node.group.keyspace.bytes <= 10 * KIB);
  });
});

test('a disk limit that drops far below the mail queue does not empty the cache', async () => {
  setMaxmemory(1000 * KIB, 'allkeys-lru');
  await client.lines(...setCommands(5, 'k')).expect('+OK\r\n'.repeat(5));
  const body = 'x'.repeat(KIB * KIB);
  for (let i = 0; i < 40; i++) node.group.keyspace.database(0).set(`{bodies}:job:a:${i}`, body);
  policy.check();
  await client.lines('DEL k0', 'SET a 1', 'DBSIZE').expect(`:1\r\n${OOM}:44\r\n`);
});

test('writes wait while they outrun a snapshot, and reads do not', async () => {
  node.group.services.snapshots.backlog = { copiedBytes: 2 ** 32, logBytes: 0, logGrowthMax: 0 };
  policy.check();
  client.lines('SET a 1');
  await until(() => node.server.stats.bytesIn > 0);
  await connect().lines('EXISTS a').expect(':0\r\n');
  node.group.services.snapshots.backlog = null;
  policy.check();
  await client.expect('+OK\r\n');
});

test('one command evicts many keys', async () => {
  await client.lines(...setCommands(200, 'k')).expect('+OK\r\n'.repeat(200));
  const entries = node.group.log.length;
  setMaxmemory(100 * KIB, 'allkeys-random');
  await until(() => node.group.keyspace.bytes <= 100 * KIB);
  expect(node.group.log.length).toBe(entries + 1);
});

test('a volatile policy refuses writes once no key with an expiry is left', async () => {
  client.lines('SET a 1 EX 1000', 'SELECT 3', 'SET b 1 EX 1000', 'SET c 1');
  await client.expect('+OK\r\n'.repeat(4));
  setMaxmemory(1, 'volatile-ttl');
  await until(() => node.group.keyspace.size === 1);
  await client.lines('SET c 2', 'GET c').expect(`${OOM}$1\r\n1\r\n`);
});

test('a database at its key limit refuses writes, even without maxmemory', async () => {
  const isFull = vi.spyOn(node.group.keyspace, 'isFull', 'get').mockReturnValue(true);
  await client.lines('SET a 1').expect('+OK\r\n');
  await client.lines('SET b 1', 'DEL a').expect(`${OOM}:1\r\n`);
  isFull.mockReturnValue(false);
  await client.lines('DEL a').expect(':0\r\n');
  await client.lines('SET b 1').expect('+OK\r\n');
});

test('only the leader evicts, and the others refuse nothing meanwhile', async () => {
  node.group.leads = false;
  setMaxmemory(50, 'allkeys-lru');
  await client.lines('SET a 1').expect('+OK\r\n');
  await client.lines('SET b 1').expect('+OK\r\n');
  expect(node.group.keyspace.size).toBe(2);
  node.group.leads = true;
  policy.check();
  await until(() => node.group.keyspace.size === 0);
});

test('memory counts as full whenever another key would not fit', async () => {
  setMaxmemory(40, 'noeviction');
  await client
    .lines('SET a 1')
    .expect("-OOM command not allowed when used memory > 'maxmemory'.\r\n");
  setMaxmemory(50, 'noeviction');
  await client.lines('SET a 1').expect('+OK\r\n');
});

test('a lost eviction is retried', async () => {
  await client.lines('SET a 1').expect('+OK\r\n');
  node.group.automatic = false;
  setMaxmemory(1, 'allkeys-lru');
  expect(node.group.writes.length).toBe(1);
  policy.check();
  expect(node.group.writes.length).toBe(1);
  node.group.failWrite(UNKNOWN_OUTCOME);
  node.group.step();
  expect(node.group.keyspace.size).toBe(0);
});

test('writes are throttled above maxmemory, but not after the limit is lowered', async () => {
  node.group.leads = false;
  setMaxmemory(100 * KIB, 'allkeys-lru');
  await client.lines(...setCommands(2000, 'k')).expect('+OK\r\n'.repeat(2000));
  node.group.waitingBytes = 1;
  client.lines('SET a 1');
  await until(() => [...node.server.clients.values()].some((one) => one.blocked));
  setMaxmemory(99 * KIB, 'allkeys-lru');
  node.server.flushOutputs();
  await client.expect('+OK\r\n');
});

test('a client with many writes does not keep the others waiting', async () => {
  node.group.leads = false;
  setMaxmemory(100 * KIB, 'allkeys-lru');
  await client.lines(...setCommands(2000, 'k')).expect('+OK\r\n'.repeat(2000));
  const { group, server } = node;
  group.onWrite = () => group.waitingBytes++;
  group.onBatch = () => {
    group.waitingBytes = group.writes.length;
    policy.check();
    server.flushOutputs();
  };
  const other = connect();
  await other.lines('PING').expect('+PONG\r\n');
  client.lines(...Array.from({ length: 1000 }, (_, i) => `SET many ${i}`));
  await until(() => [...server.clients.values()].some((one) => one.blocked));
  await other.lines('SET one 1').expect('+OK\r\n');
  expect(client.received.length).toBeLessThan(2500);
});

describe('with a large backlog of unapplied writes', () => {
  beforeEach(() => {
    setMaxmemory(100 * KIB, 'allkeys-lru');
    node.group.waitingBytes = 2 ** 30;
  });

  test('writes wait, reads do not', async () => {
    const reader = connect();
    client.lines('SET a 1', 'GET a');
    await until(() => [...node.server.clients.values()].some((one) => one.blocked));
    await reader.lines('GET a').expect('$-1\r\n');
    node.group.waitingBytes = 0;
    policy.check();
    node.server.flushOutputs();
    await client.expect('+OK\r\n$1\r\n1\r\n');
  });

  test('writes do not wait if they would be rejected, or if memory is far below the limit', async () => {
    node.group.refused = UNKNOWN_OUTCOME;
    policy.check();
    await client.lines('SET a 1').expect(`-${UNKNOWN_OUTCOME.text}\r\n`);
    node.group.refused = null;
    node.group.capacities.hardLimit = 2 ** 50;
    setMaxmemory(0, 'allkeys-lru');
    await client.lines('SET a 1').expect('+OK\r\n');
  });
});
