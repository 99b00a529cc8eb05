// Commands of one connection take effect in order, and reads are linearizable, whatever the delays
// of the group. The property uses a counter: connections of this node and another node increment
// it, and the connections read it.

import * as fc from 'fast-check';
import { afterEach, describe, expect, test } from 'vitest';
import { type Clock, systemClock } from '../../../../../src/platform/time/clock.js';
import { Rng } from '../../../../../src/store/base/rng.js';
import { ErrorReply } from '../../../../../src/store/resp/reply.js';
import { RawClient, resp } from '../../../../harness/raw-client.js';
import { tries } from '../../../../harness/scale.js';
import { sleep } from '../../../../harness/waiting.js';
import { FakeConnection } from '../../../../unit/store/server/wire.js';
import { makeServer, startServer, type TestServer } from '../test-server.js';

type Step =
  | { readonly do: 'send'; readonly who: number; readonly what: readonly Op[] }
  | { readonly do: 'finish'; readonly who: number }
  | { readonly do: 'commit'; readonly count: number }
  | { readonly do: 'foreign' | 'apply' | 'early' | 'admit' | 'flip' | 'turn' };
type Op = 'incr' | 'get' | 'getrange' | 'ping' | 'select' | 'multi' | 'multiget' | 'watch' | 'skip';

const ops = fc.array(
  fc.oneof(
    fc.constantFrom<Op>('incr', 'get', 'getrange'),
    fc.constantFrom<Op>('ping', 'select', 'multi', 'multiget', 'watch', 'skip'),
  ),
  { minLength: 1, maxLength: 6 },
);
const steps: fc.Arbitrary<Step[]> = fc.array(
  fc.oneof(
    fc.record({ do: fc.constant('send' as const), who: fc.nat(2), what: ops }),
    fc.record({ do: fc.constant('finish' as const), who: fc.nat(20) }),
    fc.record({ do: fc.constant('commit' as const), count: fc.integer({ min: 1, max: 4 }) }),
    fc.record({ do: fc.constantFrom('foreign' as const, 'apply' as const, 'apply' as const) }),
    fc.record({ do: fc.constantFrom('admit' as const, 'flip' as const, 'turn' as const) }),
    fc.record({ do: fc.constant('early' as const) }),
  ),
  { maxLength: 60 },
);

const REQUESTS: Readonly<Record<Op, string>> = {
  incr: resp('INCR', 'n'),
  get: resp('GET', 'n'),
  getrange: resp('GETRANGE', 'n', '0', '-1'),
  ping: resp('PING'),
  select: resp('SELECT', '0'),
  multi: resp('MULTI') + resp('INCR', 'n') + resp('EXEC'),
  multiget: resp('MULTI') + resp('GET', 'n') + resp('EXEC'),
  watch: resp('WATCH', 'other') + resp('MULTI') + resp('INCR', 'n') + resp('EXEC'),
  skip: resp('CLIENT', 'REPLY', 'SKIP') + resp('GET', 'n'),
};
/** Number of replies per operation. The last reply carries the counter value. */
const REPLY_COUNTS: Readonly<Record<Op, number>> = {
  incr: 1,
  get: 1,
  getrange: 1,
  ping: 1,
  select: 1,
  multi: 3,
  multiget: 3,
  watch: 4,
  skip: 0,
};
const FIXED_REPLIES: Readonly<Partial<Record<Op, string>>> = { ping: 'PONG', select: 'OK' };
const WRITES: ReadonlySet<Op> = new Set<Op>(['incr', 'multi', 'watch']);

/** By this point every command must have its reply, however slow other commands are. */
const TURNS_MAX = 5000;

interface SentOp {
  readonly op: Op;
  /** Increments known to be complete when it was sent. */
  readonly floor: number;
}

describe('in any schedule', () => {
  test('commands keep their order, and reads see all previously completed writes', async () => {
    await fc.assert(
      fc.property(steps, fc.option(fc.nat()), (schedule, seed) => run(schedule, seed)),
      { numRuns: tries(400) },
    );
  });
});

/** Time passes only as the test says: `turn` ends a turn of the event loop. */
class TestClock implements Clock {
  readonly now = systemClock.now;
  readonly soon = systemClock.soon;
  readonly #rng: Rng | null;
  #time = 1;
  #due: (() => void)[] = [];

  /** With a seed some commands take long, so that others have to wait. */
  constructor(seed: number | null) {
    this.#rng = seed === null ? null : new Rng(seed);
  }

  monotonic(): number {
    if (this.#rng !== null) this.#time += this.#rng.below(4) === 0 ? this.#rng.below(30) : 0.001;
    return this.#time;
  }
  endOfTurn(run: () => void): void {
    this.#due.push(run);
  }
  after(_ms: number, run: () => void): { cancel: () => void } {
    this.#due.push(run);
    return { cancel: () => {} };
  }
  every(): { cancel: () => void } {
    return { cancel: () => {} };
  }
  turn(): void {
    for (const run of this.#due.splice(0)) run();
  }
}

function run(schedule: readonly Step[], seed: number | null): void {
  const clock = new TestClock(seed);
  const { group, server } = makeServer([], clock);
  group.automatic = false;
  group.canReadNow = false;
  const wires = [new FakeConnection(), new FakeConnection(), new FakeConnection()];
  const sent: SentOp[][] = [[], [], []];
  const checked = [0, 0, 0];
  const finished = new Set<number>();
  let known = 0;
  let committed = 0;
  for (const wire of wires) server.accept(wire);
  const settle = (): void => {
    server.flushOutputs();
    for (let who = 0; who < wires.length; who++) {
      const done = checkReplies(wires[who]!, sent[who]!, checked[who]!, finished.has(who));
      checked[who] = done.checked;
      known = Math.max(known, done.highest);
    }
  };
  for (const step of schedule) {
    if (step.do === 'send') {
      if (finished.has(step.who)) continue;
      for (const op of step.what) sent[step.who]!.push({ op, floor: known });
      wires[step.who]!.send(step.what.map((op) => REQUESTS[op]).join(''));
    } else if (step.do === 'finish') {
      finished.add(step.who);
      wires[step.who]?.finish();
    } else if (step.do === 'commit') {
      committed += Math.min(step.count, group.writes.length);
      group.commit(step.count);
    } else if (step.do === 'foreign') {
      // Committed, so the other node may have replied to its client with the number of all
      // increments in the log.
      group.foreign('INCR', 'n');
      known = ++committed;
    } else if (step.do === 'apply') group.applyNext();
    else if (step.do === 'early') group.runEarly();
    else if (step.do === 'admit') group.admitReads();
    else if (step.do === 'turn') clock.turn();
    else group.canReadNow = group.commitIndex === group.appliedIndex && !group.canReadNow;
    // A lease only holds on a node that has applied everything committed.
    if (group.commitIndex > group.appliedIndex) group.canReadNow = false;
    settle();
  }
  group.canReadNow = false;
  const turnsUntil = (done: () => boolean): void => {
    for (let i = 0; i < TURNS_MAX && !done(); i++) {
      group.step(Number.POSITIVE_INFINITY);
      group.admitReads();
      clock.turn();
      settle();
    }
  };
  turnsUntil(() => checked.every((count, who) => count === sent[who]!.length));
  for (let who = 0; who < wires.length; who++) expect(checked[who]).toBe(sent[who]!.length);
  for (const wire of wires) wire.finish();
  turnsUntil(() => server.clients.size === 0);
  expect(server.clients.size).toBe(0);
  server.close();
}

/**
 * Checks that a connection's counter values never decrease, and that each INCR increases them.
 * `finished` means that the client has half-closed, so its reads may be refused.
 */
function checkReplies(
  wire: FakeConnection,
  sent: readonly SentOp[],
  from: number,
  finished: boolean,
): { checked: number; highest: number } {
  let at = 0;
  let last = 0;
  let checked = 0;
  for (const { op, floor } of sent) {
    const end = at + REPLY_COUNTS[op];
    if (wire.replies.length < end) break;
    const reply = wire.replies[end - 1];
    const refused = finished && !WRITES.has(op) && /not executed/.test(String(reply));
    if (op in FIXED_REPLIES) expect(reply).toBe(FIXED_REPLIES[op]);
    else if (op !== 'skip' && !refused) {
      const value = Number(Array.isArray(reply) ? reply[0] : reply);
      if (WRITES.has(op)) expect(value).toBeGreaterThan(last);
      else expect(value).toBeGreaterThanOrEqual(last);
      expect(value).toBeGreaterThanOrEqual(floor);
      last = value;
    }
    at = end;
    checked++;
  }
  expect(checked).toBeGreaterThanOrEqual(from);
  return { checked, highest: last };
}

describe('one connection', () => {
  let node: TestServer;
  afterEach(() => node.close());

  async function startManualServer(): Promise<RawClient> {
    node = await startServer();
    node.group.automatic = false;
    node.group.canReadNow = false;
    return new RawClient(node.port);
  }

  async function waitForWrites(count: number): Promise<void> {
    const { group } = node;
    while (group.writes.length < count) {
      await new Promise<void>((resolve) => {
        group.onWrite = resolve;
      });
    }
  }

  test('writes do not wait for replies; a read between two writes sees the first only', async () => {
    const client = await startManualServer();
    client.lines('SET a 1', 'GET a', 'SET a 2', 'GET a', 'GET a', 'SET a 3', 'PING');
    await waitForWrites(3);
    expect(client.received).toBe('');
    node.group.step(1);
    await client.expect('+OK\r\n$1\r\n1\r\n');
    node.group.step(1);
    await client.expect('+OK\r\n$1\r\n2\r\n$1\r\n2\r\n');
    expect(client.received).toBe('');
    node.group.step(1);
    await client.expect('+OK\r\n+PONG\r\n');
    expect(node.group.reads).toHaveLength(0);
  });

  test('a push that a write causes comes right after its reply', async () => {
    const client = await startManualServer();
    client.lines('GET a', 'SET a 1', 'GET a');
    await waitForWrites(1);
    const [session] = node.server.clients.values();
    const push = (): void => session!.push('changed');
    node.group.keyspace.addListener({ keyChanged: push, databaseChanged: push });
    node.group.foreign('APPEND', 'a', 'x');
    node.group.step(1);
    await client.expect('$7\r\nchanged\r\n'.repeat(2));
    await client.expect('$1\r\nx\r\n+OK\r\n$7\r\nchanged\r\n$1\r\n1\r\n');
  });

  test('a read that arrives after a write was sent makes its own read request', async () => {
    const client = await startManualServer();
    client.lines('SET mine 1');
    await waitForWrites(1);
    node.group.commit();
    node.group.foreign('SET', 'theirs', '2');
    client.lines('GET theirs', 'PING');
    while (node.group.reads.length === 0) await new Promise(setImmediate);
    node.group.applyNext();
    await client.expect('+OK\r\n');
    node.group.admitReads();
    expect(client.received).toBe('');
    node.group.applyNext();
    node.group.admitReads();
    await client.expect('$1\r\n2\r\n+PONG\r\n');
  });

  test('a server command waits for the replies to commands before it', async () => {
    const client = await startManualServer();
    client.lines('SET a 1', 'HELLO 3', 'GET nothing');
    await waitForWrites(1);
    node.group.step(1);
    await client.expect('+OK\r\n%7\r\n');
    while (node.group.reads.length === 0) await new Promise(setImmediate);
    node.group.admitReads();
    await client.length(10);
    while (!client.received.endsWith('_\r\n')) await new Promise(setImmediate);
  });

  test('a write that fails gets its error, and later commands go on', async () => {
    const client = await startManualServer();
    client.lines('SET a 1', 'GET a', 'SET a 2');
    await waitForWrites(2);
    node.group.failWrite(new ErrorReply('UNKNOWN outcome'));
    await client.expect('-UNKNOWN outcome\r\n');
    while (node.group.reads.length === 0) await new Promise(setImmediate);
    node.group.failRead(new ErrorReply('CLUSTERDOWN no leader'));
    await client.expect('-CLUSTERDOWN no leader\r\n');
    node.group.step(1);
    await client.expect('+OK\r\n');
  });

  test('local reads make no read request, but keep their order', async () => {
    const client = await startManualServer();
    client.lines('READONLY', 'GET a', 'SET a 1', 'GET a');
    await client.expect('+OK\r\n$-1\r\n');
    await waitForWrites(1);
    expect(node.group.reads).toHaveLength(0);
    node.group.step(1);
    await client.expect('+OK\r\n$1\r\n1\r\n');
  });

  test('a client may disconnect while its writes are in progress', async () => {
    const client = await startManualServer();
    client.lines('SET a 1', 'GET a', 'SET a 2', 'MULTI', 'SET a 3', 'EXEC');
    await waitForWrites(3);
    client.socket.resetAndDestroy();
    while (node.server.clients.size > 0) await new Promise(setImmediate);
    node.group.step(3);
    node.group.canReadNow = true;
    const other = new RawClient(node.port);
    other.lines('GET a');
    await other.expect('$1\r\n3\r\n');
    other.destroy();
  });

  test('a rejected write is answered in order', async () => {
    const client = await startManualServer();
    client.lines('SET a 1');
    await waitForWrites(1);
    node.group.refused = new ErrorReply('CLUSTERDOWN no leader');
    client.lines('SET a 2', 'MULTI', 'SET a 3', 'EXEC');
    await sleep(20);
    expect(client.received).toBe('');
    node.group.step(1);
    await client.expect('+OK\r\n-CLUSTERDOWN no leader\r\n+OK\r\n+QUEUED\r\n');
    await client.expect('-EXECABORT Transaction discarded because of: CLUSTERDOWN no leader\r\n');
  });
});
