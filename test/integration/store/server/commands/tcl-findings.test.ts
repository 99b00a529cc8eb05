// Regression tests for bugs found by the Redis 7.2 Tcl suite (test/compat/tcl-suite.mjs).

import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { Rng } from '../../../../../src/store/base/rng.js';
import { MemoryPolicy } from '../../../../../src/store/server/eviction/memory-policy.js';
import { RawClient, resp } from '../../../../harness/raw-client.js';
import { setConfig } from '../../../../harness/settings.js';
import { until } from '../../../../harness/waiting.js';
import { MEMBERSHIP } from '../../../../unit/store/server/fake-group.js';
import { startServer, type TestServer } from '../test-server.js';

let node: TestServer;
let client: RawClient;
const others: RawClient[] = [];

function connect(): RawClient {
  const one = new RawClient(node.port);
  others.push(one);
  return one;
}

beforeEach(async () => {
  node = await startServer();
  client = new RawClient(node.port);
});

afterEach(async () => {
  for (const one of [client, ...others.splice(0)]) one.destroy();
  await node.close();
});

/** The value of a field of INFO or CLIENT INFO. */
async function field(command: string, pattern: RegExp): Promise<string> {
  const one = connect();
  one.lines(command, 'PING');
  for (let size = 1; !one.received.endsWith('+PONG\r\n'); size = one.received.length + 1) {
    await one.length(size);
  }
  return pattern.exec(one.received)?.[1] ?? '';
}

describe('CLIENT KILL of the calling connection', () => {
  test('replies, then closes the connection', async () => {
    client.lines('CLIENT KILL SKIPME NO', 'PING');
    expect(await client.closed()).toBe(':1\r\n');
  });

  test('closes the connection with replies turned off too', async () => {
    client.lines('CLIENT REPLY OFF', 'CLIENT KILL SKIPME NO', 'CLIENT REPLY ON');
    expect(await client.closed()).toBe('');
  });

  test('sends the whole reply of EXEC first', async () => {
    client.lines('MULTI', 'SET k v', 'CLIENT KILL SKIPME NO', 'GET k', 'EXEC');
    const queued = '+QUEUED\r\n'.repeat(3);
    expect(await client.closed()).toBe(`+OK\r\n${queued}*3\r\n+OK\r\n:1\r\n$1\r\nv\r\n`);
  });
});

test('CLIENT PAUSE keeps expired keys unless other members would read them', async () => {
  for (const alone of [false, true]) {
    const members = MEMBERSHIP.members.slice(0, alone ? 1 : 2);
    node.group.membership = () => ({ ...MEMBERSHIP, members });
    client.lines('CLIENT PAUSE 60000 WRITE');
    await client.expect('+OK\r\n');
    expect(node.group.activeExpiry).toBe(!alone);
    client.lines('CLIENT UNPAUSE');
    await client.expect('+OK\r\n');
    expect(node.group.activeExpiry).toBe(true);
  }
  expect(node.group.ticks).toBe(1);
});

test('a connection held by CLIENT PAUSE counts as blocked', async () => {
  client.lines('CLIENT PAUSE 100000 WRITE', 'SET k v');
  await client.expect('+OK\r\n');
  await until(() => [...node.server.clients.values()].some((one) => one.blocked));
  expect(await field('INFO clients', /blocked_clients:(\d+)/)).toBe('1');
});

test('a blocking command that ends with an error counts as failed', async () => {
  client.lines('BLPOP k 0');
  await until(() => [...node.server.clients.values()].some((one) => one.blocked));
  const [id] = node.server.clients.keys();
  await connect().lines(`CLIENT UNBLOCK ${id} ERROR`).expect(':1\r\n');
  expect(await field('INFO commandstats', /cmdstat_blpop:.*failed_calls=(\d+)/)).toBe('1');
});

test('an unblocked client gets the invalidation for its own write after the reply', async () => {
  const waiter = connect().lines('HELLO 3', 'CLIENT TRACKING ON', 'GET none', 'LRANGE l 0 -1');
  await waiter.answer(/_\r\n\*0\r\n$/);
  await waiter.expect(waiter.received);
  waiter.lines('BLMOVE k l LEFT LEFT 0');
  await until(() => [...node.server.clients.values()].some((one) => one.blocked));
  await client.lines('RPUSH k a').expect(':1\r\n');
  await waiter.expect('$1\r\na\r\n>2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\nl\r\n');
});

test('counts keys whose deletion would unblock a client', async () => {
  client.lines('XGROUP CREATE s g $ MKSTREAM', 'XREADGROUP GROUP g c BLOCK 0 STREAMS s >');
  connect().lines('XREAD BLOCK 0 STREAMS s $');
  await until(() => [...node.server.clients.values()].filter((one) => one.blocked).length === 2);
  expect(node.server.waits).toMatchObject({ keys: 1, groupKeys: 1 });
  await connect().lines('DEL s').expect(':1\r\n');
  await until(() => node.server.waits.groupKeys === 0);
  expect(node.server.waits.keys).toBe(1);
});

test('"CONFIG|GET" sent as a command name is an unknown command', async () => {
  client.lines('CONFIG|GET x');
  await client.expect("-ERR unknown command 'CONFIG|GET', with args beginning with: 'x' \r\n");
});

test('CLIENT LIST counts the bytes of its own request', async () => {
  const line = await new Promise<string>((resolve) => {
    client.send(resp('client', 'list'));
    client.length(100).then(() => resolve(client.received));
  });
  expect(line).toContain(' qbuf=26 ');
});

describe('maxmemory', () => {
  test('applies to the next command, and so does its removal', async () => {
    const policy = new MemoryPolicy(node.server, new Rng(1));
    node.settings.onChange(() => policy.reload());
    client.lines('SET k v', 'CONFIG SET maxmemory 1', 'SET k w');
    client.lines('CONFIG SET maxmemory 0', 'SET k x');
    const refused = "-OOM command not allowed when used memory > 'maxmemory'.\r\n";
    await client.expect(`+OK\r\n+OK\r\n${refused}+OK\r\n+OK\r\n`);
  });

  test.each([
    ['allkeys-lru', 'IDLETIME 1000', 'IDLETIME', /^:100[01]\r\n$/],
    ['allkeys-lfu', 'FREQ 100', 'FREQ', /^:100\r\n$/],
  ])(
    'under %s, RESTORE %s sets the value that OBJECT %s reports',
    async (policy, option, question, answer) => {
      setConfig(node.settings, ['maxmemory-policy', policy]);
      new MemoryPolicy(node.server, new Rng(1));
      client.lines('SET k v', 'DUMP k');
      await client.length(8);
      await until(() => client.received.startsWith('+OK\r\n$') && client.received.endsWith('\r\n'));
      const payload = /\r\n\$\d+\r\n([\s\S]*)\r\n$/.exec(client.received)![1]!;
      const restored = connect();
      restored.send(resp('RESTORE', 'r', '0', payload, ...option.split(' ')));
      await restored.expect('+OK\r\n');
      restored.lines(`OBJECT ${question} r`);
      await until(() => restored.received.endsWith('\r\n'));
      expect(restored.received).toMatch(answer);
    },
  );

  test('RESTORE takes IDLETIME or FREQ, not both', async () => {
    client.lines('RESTORE r 0 x IDLETIME 1 FREQ 1', 'RESTORE r 0 x FREQ 1 IDLETIME 1');
    await client.expect('-ERR syntax error\r\n'.repeat(2));
  });
});

test('DEBUG SLEEP is one slow command, for as long as it slept', async () => {
  client.lines('CONFIG SET slowlog-log-slower-than 0 latency-monitor-threshold 10');
  client.lines('SLOWLOG RESET', 'DEBUG SLEEP 0.05', 'CONFIG SET slowlog-log-slower-than -1');
  await client.expect('+OK\r\n'.repeat(4));
  const kept = node.server.instruments.slowlog.latest(-1).filter(({ args }) => args[0] === 'DEBUG');
  expect(kept.map(({ args }) => args)).toEqual([['DEBUG', 'SLEEP', '0.05']]);
  expect(kept[0]!.value).toBe(50_000);
  expect(node.server.instruments.latency.events().map(({ event }) => event)).toEqual(['command']);
});

describe('CONFIG', () => {
  test('SET port accepts only the current value', async () => {
    client.lines('CONFIG SET port 6379 bind *', 'CONFIG SET port 1');
    const refusal = 'Unable to listen on this port: it is chosen at start';
    const failed = `-ERR CONFIG SET failed (possibly related to argument 'port') - ${refusal}`;
    await client.expect(`+OK\r\n${failed}\r\n`);
  });

  test('GET shows hidden parameters by name only', () => {
    expect(node.settings.matching('key-load-delay')).toEqual([['key-load-delay', '0']]);
    expect(node.settings.matching('key-load-dela?')).toEqual([]);
  });
});

test('COMMAND GETKEYSANDFLAGS of SET and BITFIELD depends on their options', async () => {
  const ask = 'COMMAND GETKEYSANDFLAGS';
  client.lines(`${ask} SET k v`, `${ask} SET k v EX 1 get`, `${ask} BITFIELD k GET u8 0`);
  const overwrites = '*2\r\n$1\r\nk\r\n*2\r\n+OW\r\n+update\r\n';
  const updates = '*2\r\n$1\r\nk\r\n*3\r\n+RW\r\n+access\r\n+update\r\n';
  const reads = '*2\r\n$1\r\nk\r\n*2\r\n+RO\r\n+access\r\n';
  await client.expect(`*1\r\n${overwrites}*1\r\n${updates}*1\r\n${reads}`);
});

test('DEBUG PROTOCOL attrib has attributes in RESP3 only', async () => {
  client.lines('DEBUG PROTOCOL attrib');
  const reply = '$39\r\nSome real reply following the attribute\r\n';
  await client.expect(reply);
  const modern = connect();
  modern.lines('HELLO 3');
  await until(() => modern.received.includes('modules'));
  await until(() => modern.received.endsWith('*0\r\n'));
  await modern.expect(modern.received);
  modern.lines('DEBUG PROTOCOL attrib');
  await modern.expect(`|1\r\n$14\r\nkey-popularity\r\n*2\r\n$7\r\nkey:123\r\n:90\r\n${reply}`);
});

describe('MONITOR', () => {
  /** Lines a watcher got, without time and address. */
  async function monitorLines(watcher: RawClient, count: number): Promise<string[]> {
    const lines = (): string[] => watcher.received.split('\r\n').slice(0, -1);
    await until(() => lines().length >= count);
    return lines().map((line) => line.replace(/^\+\d+\.\d{6} \[(\d+) [\d.:]+\] /, '$1 '));
  }

  async function startMonitor(): Promise<RawClient> {
    const watcher = connect();
    watcher.lines('MONITOR');
    await watcher.expect('+OK\r\n');
    return watcher;
  }

  test('shows commands, transactions when they run, but no passwords or administrative commands', async () => {
    const watcher = await startMonitor();
    client.lines('SELECT 3', 'SET a "\\x00\\"\\\\\\n~"', 'AUTH user secret', 'CONFIG GET port');
    client.lines('MULTI', 'GET a', 'SET b c', 'EXEC', 'MULTI', 'NONSENSE', 'EXEC');
    expect(await monitorLines(watcher, 9)).toEqual([
      '3 "SELECT" "3"',
      String.raw`3 "SET" "a" "\x00\"\\\n~"`,
      '3 "AUTH" "(redacted)" "(redacted)"',
      '3 "MULTI"',
      '3 "GET" "a"',
      '3 "SET" "b" "c"',
      '3 "EXEC"',
      '3 "MULTI"',
      '3 "EXEC"',
    ]);
  });

  test('ends with RESET or the connection', async () => {
    const first = await startMonitor();
    const second = await startMonitor();
    expect(await field('CLIENT LIST', /flags=(O) /)).toBe('O');
    first.lines('RESET');
    await until(() => first.received.endsWith('+RESET\r\n'));
    expect(await monitorLines(second, 2)).toContain('0 "RESET"');
    expect(first.received).not.toContain('"RESET"');
    second.destroy();
    await until(() => !node.server.monitor.isActive);
  });

  test('fails in a transaction', async () => {
    client.lines('MULTI', 'MONITOR', 'EXEC');
    const refusal = "-ERR MONITOR isn't allowed for DENY BLOCKING client\r\n";
    await client.expect(`+OK\r\n+QUEUED\r\n*1\r\n${refusal}`);
  });
});

test('commands inside EXEC are counted, and an aborted EXEC as failed', async () => {
  client.lines('MULTI', 'SET a b', 'LPUSH a x', 'EXEC', 'EXEC', 'MULTI', 'SET', 'EXEC');
  client.lines('MULTI', 'GET a', 'LLEN a', 'EXEC', 'DISCARD');
  await until(() => client.received.endsWith('-ERR DISCARD without MULTI\r\n'));
  const counts = (name: string): number[] => {
    const { calls, failed, rejected } = node.server.stats.commands.get(name)!;
    return [calls, failed, rejected];
  };
  expect(['set', 'lpush', 'get', 'llen'].map(counts)).toEqual([
    [1, 0, 1],
    [1, 1, 0],
    [1, 0, 0],
    [1, 1, 0],
  ]);
  expect(counts('exec')).toEqual([4, 2, 0]);
  expect(counts('discard')).toEqual([1, 1, 0]);
  expect(Object.fromEntries(node.server.stats.errors)).toEqual({
    WRONGTYPE: 2,
    ERR: 3,
    EXECABORT: 1,
  });
});

test('a new key starts with the LFU count of Redis, which grows with the next use', async () => {
  setConfig(node.settings, ['maxmemory-policy', 'allkeys-lfu']);
  new MemoryPolicy(node.server, new Rng(1));
  client.lines('SET k v', 'OBJECT FREQ k', 'GET k', 'OBJECT FREQ k');
  await client.expect('+OK\r\n:5\r\n$1\r\nv\r\n:6\r\n');
});

test('a reply beyond the output limit is not sent, but the transaction has run', async () => {
  setConfig(node.settings, ['client-output-buffer-limit', 'normal 100000 0 0']);
  client.send(resp('SET', 'big', 'x'.repeat(40_000)));
  await client.expect('+OK\r\n');
  client.lines('GET big', 'PING');
  await client.length(40_000 + 10 + 7);
  await client.expect(client.received);
  client.lines('MULTI', 'SET k v', 'GET big', 'GET big', 'GET big', 'EXEC');
  expect(await client.closed()).toBe(`+OK\r\n${'+QUEUED\r\n'.repeat(4)}`);
  const after = connect();
  after.lines('GET k');
  await after.expect('$1\r\nv\r\n');
});

test('BGSAVE and BGREWRITEAOF inside a transaction say that they are scheduled', async () => {
  client.lines('MULTI', 'BGSAVE', 'BGREWRITEAOF', 'EXEC');
  const rewriting = '+Background append only file rewriting scheduled\r\n';
  const replies = `*2\r\n+Background saving scheduled\r\n${rewriting}`;
  await client.expect(`+OK\r\n+QUEUED\r\n+QUEUED\r\n${replies}`);
});
