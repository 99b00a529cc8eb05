// Fair scheduling: slow commands and disconnected clients do not delay other clients.

import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { systemClock } from '../../../../../../src/platform/time/clock.js';
import {
  CHEAP_COMMAND_MICROS,
  type SlicedConnection,
  TimeSlices,
} from '../../../../../../src/store/server/connection/io/time-slices.js';
import { RawClient, resp } from '../../../../../harness/raw-client.js';
import { until } from '../../../../../harness/waiting.js';
import { startServer, type TestServer } from '../../test-server.js';

/** Longer than a slice. */
const LONG_MS = 12;
const SMALL_MS = 0.2;
const CLIENTS = 24;
const MIB = 1024 * 1024;
/** Maximum number of other clients' slow commands between a fast command and its reply. */
const LONG_AHEAD_MAX = 4;

function spin(ms = LONG_MS): void {
  const end = performance.now() + ms;
  while (performance.now() < end);
}

let node: TestServer;
const open: RawClient[] = [];

beforeEach(async () => {
  node = await startServer();
  const { machine } = node.group;
  const read = machine.read.bind(machine);
  machine.read = (command, ...rest) => {
    if (command.name === 'hgetall') spin();
    if (command.name === 'strlen') spin(SMALL_MS);
    if (command.name === 'keys') for (let i = 0; i < 3; i++) spin();
    return read(command, ...rest);
  };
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

/** Long commands that have run. */
function slowReadCount(): number {
  return node.server.stats.commands.get('hgetall')?.calls ?? 0;
}

async function busyClients(lines: readonly string[]): Promise<RawClient[]> {
  const clients = Array.from({ length: CLIENTS }, () => client());
  for (const each of clients) await each.lines('PING').expect('+PONG\r\n');
  for (const each of clients) each.lines(...lines);
  await until(() => slowReadCount() > 0);
  return clients;
}

describe.each([
  ['reads that run as they arrive', true],
  ['reads that wait for Raft confirmation', false],
])('%s', (_, canReadNow) => {
  beforeEach(() => {
    node.group.canReadNow = canReadNow;
  });

  test("fast commands do not wait behind other clients' slow commands", async () => {
    const small = client();
    await small.lines('SET a 1').expect('+OK\r\n');
    const others = await busyClients(['HGETALL h', 'HGETALL h']);
    for (const [line, reply] of [
      ['GET a', '$1\r\n1\r\n'],
      ['INCR a', ':2\r\n'],
      ['LRANGE l 0 9', '*0\r\n'],
    ] as const) {
      const before = slowReadCount();
      await small.lines(line).expect(reply);
      expect(slowReadCount() - before).toBeLessThanOrEqual(LONG_AHEAD_MAX);
    }
    await Promise.all(others.map((each) => each.expect('*0\r\n*0\r\n')));
  });

  test.each([
    ['another command', 'GET a', '$-1\r\n', 200],
    ['the same command, which is usually long', 'STRLEN a', ':0\r\n', 5000],
  ])(
    'a new client does not wait behind pipelines, with %s',
    async (_, line, reply, usualMicros) => {
      const others = Array.from({ length: CLIENTS }, () => client());
      for (const each of others) await each.lines('STRLEN a').expect(':0\r\n');
      const stats = node.server.stats.commands.get('strlen')!;
      Object.assign(stats, { micros: 1e6 * usualMicros, calls: 1e6 });
      const runs = (): number => stats.calls - 1e6;
      for (const each of others) each.send(resp('STRLEN', 'a').repeat(2000));
      await until(() => runs() > CLIENTS * 20);
      const before = runs();
      await client().lines(line).expect(reply);
      expect(runs() - before).toBeLessThan(CLIENTS * 100);
    },
  );

  test('slow reads still yield to other clients when a write is pipelined behind them', async () => {
    const small = client();
    await small.lines('SET a 1').expect('+OK\r\n');
    const others = await busyClients(['HGETALL h']);
    await Promise.all(others.map((each) => each.expect('*0\r\n')));
    for (const each of others) each.lines('HGETALL h', 'SET b 1');
    const start = slowReadCount();
    await until(() => slowReadCount() > start);
    const before = slowReadCount();
    await small.lines('GET a').expect('$1\r\n1\r\n');
    expect(slowReadCount() - before).toBeLessThanOrEqual(LONG_AHEAD_MAX);
    await Promise.all(others.map((each) => each.expect('*0\r\n+OK\r\n')));
  });

  test('the slowest command is not starved', async () => {
    const slow = client();
    for (let i = 0; i < 4; i++) await slow.lines('KEYS *').expect('*0\r\n');
    let isRunning = true;
    const repeat = async (each: RawClient): Promise<void> => {
      while (isRunning) await each.lines('HGETALL h').expect('*0\r\n');
    };
    const others = Promise.all(Array.from({ length: 5 }, () => repeat(client())));
    await until(() => slowReadCount() > 20);
    slow.lines('KEYS *');
    const before = slowReadCount();
    await until(() => slow.received !== '' || slowReadCount() > before + 60);
    isRunning = false;
    await others;
    expect(slowReadCount()).toBeLessThan(before + 60);
  });

  test('drops the reads of disconnected clients, but runs their writes', async () => {
    const others = await busyClients(['HGETALL h']);
    await Promise.all(others.map((each) => each.expect('*0\r\n')));
    const before = slowReadCount();
    const lines = ['HGETALL h', 'SELECT 1', 'INCR n', 'MULTI', 'INCR none', 'NONE', 'EXEC'];
    for (const each of others) each.socket.end(`${lines.join('\r\n')}\r\nHGETALL h\r\n`);
    await until(() => node.server.clients.size === 0);
    expect(slowReadCount() - before).toBeLessThan(CLIENTS / 2);
    const reader = client().lines('SELECT 1', 'GET n', 'GET none');
    await reader.expect(`+OK\r\n$2\r\n${CLIENTS}\r\n$-1\r\n`);
  });

  test('a half-closed client that is not blocked gets its replies', async () => {
    const one = client();
    one.socket.end(resp('HGETALL', 'h').repeat(5));
    expect(await one.closed()).toBe('*0\r\n'.repeat(5));
  });
});

test('a write does not make all long reads of a new connection run at once', async () => {
  const { group } = node;
  group.canReadNow = false;
  const applyNext = group.applyNext.bind(group);
  let peakRuns = 0;
  group.applyNext = () => {
    const before = slowReadCount();
    applyNext();
    peakRuns = Math.max(peakRuns, slowReadCount() - before);
  };
  const one = client();
  one.send(resp('HGETALL', 'h').repeat(CLIENTS) + resp('INCR', 'a'));
  await one.expect(`${'*0\r\n'.repeat(CLIENTS)}:1\r\n`);
  expect(peakRuns).toBeLessThan(CLIENTS / 4);
});

test('large replies count toward the average command cost by which a client is scheduled', async () => {
  const value = 'x'.repeat(2 * MIB);
  const one = client();
  await one.send(resp('SET', 'a', value)).expect('+OK\r\n');
  for (let i = 0; i < 8; i++) await one.lines('GET a').expect(`$${value.length}\r\n${value}\r\n`);
  const [session] = node.server.clients.values();
  expect(session!.activity.meanMicros).toBeGreaterThan(CHEAP_COMMAND_MICROS);
});

test('newly arriving slow commands do not starve fast commands', async () => {
  const small = client();
  await small.lines('SET a 1').expect('+OK\r\n');
  const size = 8 * MIB;
  const others = Array.from({ length: CLIENTS }, () => client());
  for (const each of others) await each.lines('PING').expect('+PONG\r\n');
  const head = `*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$${size}\r\n`;
  for (const each of others) each.send(head, Buffer.alloc(size));
  const { stats } = node.server;
  await until(() => stats.bytesIn > CLIENTS * MIB);
  const before = stats.bytesIn;
  await small.lines('GET a').expect('$1\r\n1\r\n');
  expect(stats.bytesIn - before).toBeLessThan((CLIENTS * MIB) / 2);
});

test('a fast write is not logged behind all slow writes of other clients', async () => {
  const { machine } = node.group;
  const apply = machine.apply.bind(machine);
  let longWrites = 0;
  machine.apply = (record, sink) =>
    apply(record, {
      beforeApply: (seq) => sink.beforeApply(seq),
      applied(seq, reply) {
        if (reply === 0) {
          spin();
          longWrites++;
        }
        sink.applied(seq, reply);
      },
    });
  const small = client();
  await small.lines('SET a 1').expect('+OK\r\n');
  const others = Array.from({ length: CLIENTS }, () => client());
  // After two slow commands, a connection is classified as slow.
  const twice = ['SUNIONSTORE t s', 'SUNIONSTORE t s'];
  for (const each of others) await each.lines(...twice).expect(':0\r\n:0\r\n');
  for (const each of others) each.lines('SUNIONSTORE t s');
  await until(() => longWrites > 2 * CLIENTS);
  await small.lines('INCR a').expect(':2\r\n');
  expect(longWrites - 2 * CLIENTS).toBeLessThanOrEqual(CLIENTS / 2);
});

test('the writes of a slow client share a commit within their budget', async () => {
  const one = client();
  await one.lines('PING').expect('+PONG\r\n');
  const [session] = node.server.clients.values();
  Object.assign(session!.activity, { meanMicros: 5_000 });
  node.group.automatic = false;
  one.send(resp('INCR', 'a').repeat(20));
  await until(() => node.group.writes.length > 0);
  expect(node.group.writes).toHaveLength(6);
});

test('a burst of connections is not limited to two accepts per slice', async () => {
  const runs = (): number => node.server.stats.commands.get('strlen')?.calls ?? 0;
  client().send(resp('STRLEN', 'a').repeat(5000));
  await until(() => runs() > 0);
  const before = runs();
  const last = Array.from({ length: 64 }, () => client()).at(-1)!;
  await last.lines('GET a').expect('$-1\r\n');
  // At most 80 STRLEN commands fit in one time slice.
  expect(runs() - before).toBeLessThan(8 * 80);
});

test('a steady stream of new connections does not postpone the next time slice forever', () => {
  const due: (() => void)[] = [];
  let begun = 0;
  const clock = { ...systemClock, endOfTurn: (run: () => void) => void due.push(run) };
  const slices = new TimeSlices(clock, () => begun++);
  slices.chargeBytes(100 * MIB);
  for (let turn = 0; turn < 100; turn++) {
    slices.noteConnection();
    for (const run of due.splice(0)) run();
  }
  expect(begun).toBe(1);
});

test('the slowest write is not starved', () => {
  const due: (() => void)[] = [];
  const slices = new TimeSlices(
    { ...systemClock, endOfTurn: (run) => void due.push(run) },
    () => {},
  );
  type Writer = SlicedConnection & { meanMicros: number };
  const log: { from: Writer; expected: number }[] = [];
  const write = (from: Writer): void => {
    if (slices.admitsWrite(from)) log.push({ from, expected: slices.beginWrite(from) });
    else slices.wait(from, from.meanMicros, true);
  };
  const createWriter = (meanMicros: number): Writer => {
    const connection = { meanMicros, closed: false, inputEnded: false } as Writer;
    connection.resume = () => write(connection);
    return connection;
  };
  for (let i = 0; i < 5; i++) write(createWriter(10_000));
  const slow = createWriter(100_000);
  write(slow);
  let turns = 0;
  for (; turns < 100 && log.every(({ from }) => from !== slow); turns++) {
    const { from, expected } = log.shift()!;
    slices.endWrite(expected);
    write(from);
    for (let i = 0; i < 2; i++) for (const run of due.splice(0)) run();
  }
  expect(turns).toBeLessThan(100);
});
