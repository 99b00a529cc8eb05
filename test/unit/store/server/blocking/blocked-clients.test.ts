// What a blocked client gets in each of its states, with explicit times and commits.

import { beforeEach, describe, expect, test, vi } from 'vitest';
import { Rng } from '../../../../../src/store/base/rng.js';
import type { Command } from '../../../../../src/store/commands/spec.js';
import { CLUSTER_DOWN, UNKNOWN_OUTCOME } from '../../../../../src/store/replica/errors.js';
import { encodeReply } from '../../../../../src/store/resp/encoder.js';
import { ErrorReply, NULL_ARRAY } from '../../../../../src/store/resp/reply.js';
import { BlockedClients } from '../../../../../src/store/server/blocking/blocked-clients.js';
import { PopReturns } from '../../../../../src/store/server/blocking/pop-returns.js';
import { ReadMode } from '../../../../../src/store/server/client-state.js';
import { SHUTDOWN_GATE } from '../../../../../src/store/server/gates.js';
import { InternalWrite } from '../../../../../src/store/server/internal-write.js';
import type { Server } from '../../../../../src/store/server/server.js';
import { type FakeClient, FakeServer } from '../fake-server.js';

let fake: FakeServer;
let server: Server;
let blocked: BlockedClients;
let returns: PopReturns;

beforeEach(() => {
  server = fake = new FakeServer();
  returns = new PopReturns(server.group);
  blocked = new BlockedClients(server, new Rng(1), returns);
  const { ownPops } = server.group.machine;
  ownPops.onWrite = (pops) => (server.writer === null ? returns.add(pops) : ownPops.release(pops));
  fake.group.onBatch = () => {
    blocked.serve();
    returns.send();
  };
});

function block(line: string, client = fake.connect()): FakeClient {
  const args = line.split(' ');
  blocked.block(client, server.commands.find(args) as Command, args);
  return client;
}

/** Applies a write of another node. */
function apply(line: string): void {
  fake.group.foreign(...line.split(' '));
  fake.group.applyNext();
}

/** Proposes a push to `k` through this node, which an early pop follows. */
function push(...elements: string[]): void {
  const onEnd = blocked.pushes.add(fake.connect(), 0, 'k', 'list', elements.length);
  const args = ['RPUSH', 'k', ...elements];
  fake.group.write(new InternalWrite(args, 0, 0, (_, applied) => onEnd?.(applied)));
  blocked.serveEarly();
}

function commit(): void {
  while (fake.group.writes.length > 0) fake.group.step(fake.group.writes.length);
}

function refuseWrites(error: ErrorReply | null): void {
  fake.group.refused = error;
  blocked.tick();
}

function repliesOf({ resolved }: FakeClient): string {
  const texts = resolved.map((reply) => {
    if (reply instanceof ErrorReply) return reply.code;
    return reply === NULL_ARRAY
      ? 'nil'
      : encodeReply(reply, 2)
          .match(/^\w\S*/gm)!
          .join();
  });
  return texts.join(' ');
}

function returnAfter(ms: number): void {
  fake.clock.advance(ms);
  blocked.cancelOverdue();
}

describe.each<[string, (client: FakeClient) => void, string]>([
  ['a timeout', () => fake.clock.advance(1000), 'nil'],
  ['a timeout during an absence', () => returnAfter(1000), 'nil'],
  ['CLIENT UNBLOCK', (client) => client.unblock('timeout'), 'nil'],
  ['CLIENT UNBLOCK ERROR', (client) => client.unblock('error'), 'UNBLOCKED'],
])('%s', (_, interrupt, reply) => {
  test.each([
    ['an early pop', () => push('1', '2')],
    ['an ordinary pop', () => apply('RPUSH k 1 2')],
  ])('waits for %s through a stall, so the list keeps its order', (_, supply) => {
    const worker = block('BLPOP k 1');
    supply();
    interrupt(worker);
    blocked.tick();
    fake.clock.advance(60_000);
    commit();
    block('BLPOP k 1', worker);
    commit();
    expect(repliesOf(worker)).toBe('k,1 k,2');
  });

  test('takes effect once the pop has found nothing', () => {
    const worker = block('BLPOP k 1');
    apply('RPUSH k 1');
    interrupt(worker);
    apply('DEL k');
    commit();
    expect(repliesOf(worker)).toBe(reply);
  });
});

test('a timeout starts after the first check, and a pop without a result does not restart it', () => {
  fake.group.canReadNow = false;
  const worker = block('BLPOP k 1');
  fake.clock.advance(5000);
  fake.group.admitReads();
  fake.clock.advance(999);
  apply('RPUSH k 1');
  apply('DEL k');
  commit();
  expect(repliesOf(worker)).toBe('');
  fake.clock.advance(1);
  expect(repliesOf(worker)).toBe('nil');
});

test('a served client leaves no timer behind, and WAIT covers its pop', () => {
  const timers = fake.clock.timers.size;
  const worker = block('BLPOP k 1000');
  apply('RPUSH k 1');
  commit();
  fake.clock.advance(0);
  expect(fake.clock.timers.size).toBe(timers);
  expect([worker.activity.lastWriteIndex, server.writer]).toEqual([fake.group.appliedIndex, null]);
});

test('only the pops of clients that have left, or may have during an absence, are cancelled', () => {
  fake.clock.advance(5000);
  const workers = [0, 1, 1.5, 0].map((timeout) => block(`BLPOP k ${timeout}`));
  apply('RPUSH k 1 2 3 4');
  blocked.forget(workers[0]!);
  returnAfter(1000);
  for (const worker of workers) worker.unblock('timeout');
  expect(fake.group.writes.map((pop) => pop.isCancelled)).toEqual([true, true, false, false]);
});

describe('a node without a quorum', () => {
  test.each([0, 1])(
    'unblocks BLPOP k %i during an early pop, and returns the element',
    (timeout) => {
      const worker = block(`BLPOP k ${timeout}`);
      push('1');
      fake.clock.advance(10_000);
      refuseWrites(CLUSTER_DOWN);
      fake.clock.advance(500);
      expect(repliesOf(worker)).toBe('UNBLOCKED');
      fake.group.step(2);
      fake.group.failWrite(CLUSTER_DOWN);
      returns.retryRefused();
      expect(fake.group.writes).toEqual([]);
      refuseWrites(null);
      returns.retryRefused();
      commit();
      block('BLPOP k 0', worker);
      commit();
      expect(repliesOf(worker)).toBe('UNBLOCKED k,1');
    },
  );

  test.each([
    ['an early pop that commits soon', () => push('1'), 100],
    ['a pop that it cannot undo', () => apply('RPUSH k 1'), 60_000],
  ])('delivers the result of %s', (_, supply, ms) => {
    const worker = block('BLPOP k 0');
    supply();
    refuseWrites(CLUSTER_DOWN);
    fake.clock.advance(ms);
    commit();
    fake.clock.advance(500);
    expect(repliesOf(worker)).toBe('k,1');
  });
});

test.each([
  [CLUSTER_DOWN, 'k,1'],
  [UNKNOWN_OUTCOME, 'UNKNOWN'],
])(
  'a failed pop is retried only if its client has waited, and it never ran: %#',
  (error, reply) => {
    const worker = block('BLPOP k 0');
    apply('RPUSH k 1 2');
    const newcomer = block('BLPOP k 0');
    fake.group.failWrite(error);
    fake.group.failWrite(error);
    commit();
    expect([worker, newcomer].map(repliesOf)).toEqual([reply, error.code]);
  },
);

test.each([
  ['k', ''],
  ['taken', 'WRONGTYPE'],
])('if %s becomes a string during the pop, BLMOVE k taken gets "%s"', (key, reply) => {
  const worker = block('BLMOVE k taken LEFT LEFT 0');
  apply('RPUSH k 1');
  apply(`SET ${key} text`);
  commit();
  expect(repliesOf(worker)).toBe(reply);
});

describe('the first check', () => {
  beforeEach(() => {
    fake.group.canReadNow = false;
  });

  test('needs a read index unless it pops, or a READONLY client reads', () => {
    apply('XADD s 1-1 f old');
    apply('RPUSH k 1');
    const readOnly = () => Object.assign(fake.connect(), { readMode: new ReadMode('local') });
    const clients = [
      block('BLPOP k 0'),
      block('XREAD BLOCK 0 STREAMS s 0', readOnly()),
      block('XREAD BLOCK 0 STREAMS s 0'),
      block('BLPOP empty 0', readOnly()),
    ];
    commit();
    while (fake.group.reads.length > 0) fake.group.failRead(CLUSTER_DOWN);
    expect(clients.map(repliesOf)).toEqual(['k,1', 's,1-1,f,old', 'CLUSTERDOWN', 'CLUSTERDOWN']);
  });

  test('resolves $ in the confirmed data', () => {
    const reader = block('XREAD BLOCK 0 STREAMS s $');
    apply('XADD s 1-1 f old');
    fake.group.admitReads();
    apply('XADD s 2-1 f new');
    expect(repliesOf(reader)).toBe('s,2-1,f,new');
  });

  test('pops nothing for clients that have left or were unblocked meanwhile', () => {
    const workers = [block('BLPOP k 0'), block('BLPOP k 0')];
    blocked.forget(workers[0]!);
    workers[1]!.unblock('timeout');
    push('1', '2');
    fake.group.admitReads();
    commit();
    expect(workers.map(repliesOf)).toEqual(['', 'nil']);
  });

  test.each([0, 1, 2])('of many keys ends if the client leaves after %i turns', (turns) => {
    apply('RPUSH k1499 1');
    const endOfTurn = vi.spyOn(fake.clock, 'endOfTurn').mockImplementation(() => {});
    const worker = block(`BLPOP ${Array.from({ length: 2500 }, (_, i) => `k${i}`).join(' ')} 0`);
    for (const [turn, [run]] of endOfTurn.mock.calls.entries()) {
      if (turn === turns) blocked.forget(worker);
      run();
    }
    expect([blocked.counts.keys, fake.group.writes, fake.group.reads]).toEqual([0, [], []]);
  });
});

test.each([
  ['an overloaded node', () => refuseWrites(new ErrorReply('BUSY Too many writes')), []],
  ['a closed gate', () => fake.gates.close(SHUTDOWN_GATE), ['BLPOP k 0']],
])('%s starts no pop, and keeps its clients waiting', (_, hold, newCommands) => {
  const worker = block('BLPOP k 0');
  hold();
  push('1', '2');
  commit();
  for (const line of newCommands) block(line);
  expect([repliesOf(worker), fake.group.writes]).toEqual(['', []]);
  refuseWrites(null);
  fake.gates.open('shutdown');
  blocked.serve();
  commit();
  expect(repliesOf(worker)).toBe('k,1');
});

test('a client whose pop finds nothing gets what its other key has gained meanwhile', () => {
  const worker = block('BLPOP a b 0');
  for (const line of ['RPUSH a 1', 'RPUSH b 2', 'DEL a']) apply(line);
  commit();
  expect(repliesOf(worker)).toBe('b,2');
});

test.each([[[0, 1]], [[1, 2]], [[3, 2]]])('clients keep their order when %j leave', (leaving) => {
  const workers = [0, 1, 2, 3].map(() => block('BLPOP k k 0'));
  for (const at of leaving) blocked.forget(workers[at]!);
  apply('RPUSH k 1');
  workers.push(block('BLPOP k 0'));
  apply('RPUSH k 2');
  expect(fake.group.writes).toHaveLength(2);
  commit();
  apply('RPUSH k 3');
  commit();
  const staying = workers.filter((_, at) => !leaving.includes(at));
  expect(staying.map(repliesOf)).toEqual(['k,1', 'k,2', 'k,3']);
});

test.each([
  [[0, 1, 2, 3], '1/1 1/1 1/0 0/0'],
  [[3, 2, 1, 0], '1/1 1/1 1/0 0/0'],
  [[1, 2, 0, 3], '1/1 1/0 1/0 0/0'],
])('INFO counts a key once while its kinds of waiters leave in the order %j', (order, expected) => {
  const workers = [block('BLPOP s 0')];
  for (const name of ['g', 'h']) {
    apply(`XGROUP CREATE s ${name} $ MKSTREAM`);
    workers.push(block(`XREADGROUP GROUP ${name} c BLOCK 0 STREAMS s >`));
  }
  workers.push(block('XREAD BLOCK 0 STREAMS s $'));
  const counts = order.map((at) => {
    blocked.forget(workers[at]!);
    return `${blocked.counts.keys}/${blocked.counts.groupKeys}`;
  });
  expect(counts.join(' ')).toBe(expected);
});

test('a change of very many keys is served over several turns', () => {
  const keys = Array.from({ length: 2500 }, (_, i) => `k${i}`);
  for (const key of keys) block(`BLPOP ${key} 0`);
  fake.group.onBatch = () => {};
  for (const key of keys) apply(`RPUSH ${key} 1`);
  blocked.serve();
  expect(fake.group.writes.length).toBeLessThan(keys.length);
  fake.clock.advance(4);
  expect(fake.group.writes).toHaveLength(keys.length);
});

test('when other nodes compete, most pops are delayed once, and reads never', () => {
  let delayed = 0;
  for (let round = 0; round < 40; round++) {
    const clients = [block('BLPOP k 0'), block('XREAD BLOCK 0 STREAMS s $')];
    for (const line of ['BLPOP k 0', 'RPUSH k 1', 'LSET k 0 2', 'LSET k 0 3']) apply(line);
    apply('XADD s * f v');
    expect(repliesOf(clients[1]!)).toContain('f,v');
    if (fake.group.writes.length === 0) delayed++;
    fake.clock.advance(4);
    commit();
    expect(repliesOf(clients[0]!)).toBe('k,3');
  }
  expect(delayed).toBeGreaterThan(24);
});
