// The state machine: entries in, state and replies out; origins, WATCH, databases, replicated time.

import { describe, expect, it } from 'vitest';
import type { LogRecord, OriginRun } from '../../../../src/store/base/log-entry.js';
import { dataCommands } from '../../../../src/store/commands/registry.js';
import { Machine } from '../../../../src/store/machine/machine.js';
import { originName } from '../../../../src/store/machine/origins.js';
import { checkPayload } from '../../../../src/store/machine/payload.js';
import { NULL_ARRAY, type Reply } from '../../../../src/store/resp/reply.js';
import { encodeCommand } from '../../../../src/store/resp/request.js';
import { allCommands } from '../../../../src/store/server/commands/registry.js';
import { spanOf } from '../../../harness/span.js';

const SELF = { node: 'node-1', incarnation: 3 };

function payload(...commands: string[]): Buffer {
  return Buffer.concat(commands.map((command) => encodeCommand(command.split(' '))));
}

function originRun(firstSeq: number, count: number, extra: Partial<OriginRun> = {}): OriginRun {
  return { ...SELF, firstSeq, count, watchIndex: 0, user: 0, ...extra };
}

class Driver {
  readonly machine: Machine;
  readonly replies = new Map<number, Reply>();
  readonly before: number[] = [];
  outOfMemory = false;

  constructor(commands = dataCommands, levelMax = 1) {
    this.machine = new Machine(SELF, null, commands, levelMax);
  }

  /** Applies a config entry. */
  configure(json: Buffer): void {
    const { appliedIndex: index } = this.machine;
    const head = { index: index + 1, term: 1, kind: 'config' as const, time: 1, seed: 1 };
    const sink = { beforeApply: () => {}, applied: () => {} };
    this.machine.apply({ ...head, outOfMemory: false, runs: [], payload: json }, sink);
  }

  apply(runs: OriginRun[], bytes: Buffer, time = 1000): Map<number, Reply> {
    this.replies.clear();
    const record: LogRecord = {
      index: this.machine.appliedIndex + 1,
      term: 1,
      kind: runs.length > 0 ? 'batch' : 'tick',
      time,
      seed: 42,
      outOfMemory: this.outOfMemory,
      runs,
      payload: bytes,
    };
    expect(runs.length === 0 ? null : checkPayload(bytes, runs)).toBeNull();
    this.machine.apply(record, {
      beforeApply: (seq) => this.before.push(seq),
      applied: (seq, reply) => this.replies.set(seq, reply),
    });
    return this.replies;
  }

  get(key: string, db = 0): Reply {
    return (this.machine.keyspace.database(db).peek(key, this.machine.time) as Reply) ?? null;
  }
}

describe('the machine', () => {
  it('applies the writes of a node that lost its disk and restarted its incarnation count', () => {
    const d = new Driver();
    const before = { node: originName('node-2', '11111111-aaaa'), incarnation: 7 };
    const after = { node: originName('node-2', '22222222-bbbb'), incarnation: 1 };
    d.apply([originRun(1, 1, before)], payload('INCR n'));
    d.apply([originRun(1, 1, after)], payload('INCR n'));
    expect(String(d.get('n'))).toBe('2');
  });

  it('applies writes in order and answers the origin only', () => {
    const d = new Driver();
    const replies = d.apply(
      [originRun(1, 2), originRun(1, 1, { node: 'node-2', incarnation: 1 })],
      payload('SET a 1', 'INCR a', 'SET b x'),
    );
    expect([...replies.keys()]).toEqual([1, 2]);
    expect(replies.get(2)).toBe(2);
    expect(d.get('b')).toBe('x');
    expect(d.before).toEqual([1, 2]);
  });

  it('applies a duplicate write once and drops a write after a sequence gap', () => {
    const d = new Driver();
    d.apply([originRun(1, 1)], payload('INCR n'));
    expect(d.apply([originRun(1, 2)], payload('INCR n', 'INCR n')).size).toBe(1);
    expect(d.get('n')).toBe(2);
    expect(d.apply([originRun(5, 1)], payload('INCR n')).size).toBe(0);
    expect(d.get('n')).toBe(2);
    expect(d.apply([originRun(3, 1)], payload('INCR n')).get(3)).toBe(3);
  });

  it("accepts a node's new incarnation from sequence 1 and ignores the old one", () => {
    const d = new Driver();
    const other = { node: 'node-2', incarnation: 1 };
    d.apply([originRun(1, 1, other)], payload('INCR n'));
    d.apply([originRun(1, 1, { node: 'node-2', incarnation: 2 })], payload('INCR n'));
    d.apply([originRun(2, 1, other)], payload('INCR n'));
    expect(d.get('n')).toBe(2);
  });

  it('applies each write to the database selected within the entry', () => {
    const d = new Driver();
    d.apply(
      [originRun(1, 3)],
      payload('SELECT 3', 'SET a x', 'SELECT 0', 'SET a y', 'SELECT 5', 'SET a z', 'SELECT 0'),
    );
    expect([d.get('a', 3), d.get('a', 0), d.get('a', 5)]).toEqual(['x', 'y', 'z']);
  });

  it('runs a transaction as one write, SELECT inside included', () => {
    const d = new Driver();
    const replies = d.apply(
      [originRun(1, 2)],
      payload('MULTI', 'SET a 1', 'SELECT 2', 'INCR a', 'NOSUCH x', 'EXEC', 'SELECT 0', 'GET a'),
    );
    const list = replies.get(1) as Reply[];
    expect(list).toHaveLength(4);
    expect(list[2]).toBe(1);
    expect(replies.get(2)).toBe('1');
    expect(d.get('a', 2)).toBe(1);
  });

  it("evaluates WATCH at the transaction's position in the log", () => {
    const d = new Driver();
    d.apply([originRun(1, 1)], payload('SET a 1'));
    const watched = d.machine.appliedIndex;
    const guarded = payload('WATCH a', 'MULTI', 'SET a 2', 'EXEC');
    expect(d.apply([originRun(2, 1, { watchIndex: watched })], guarded).get(2)).toHaveLength(1);
    expect(d.apply([originRun(3, 1, { watchIndex: watched })], guarded).get(3)).toBe(NULL_ARRAY);
    expect(d.get('a')).toBe('2');
  });

  it('replies NOPERM for an unknown user and still advances the sequence number', () => {
    const d = new Driver();
    const replies = d.apply(
      [originRun(1, 1, { user: 7 }), originRun(2, 1)],
      payload('SET a 1', 'INCR n'),
    );
    expect(replies.get(1)).toMatchObject({ code: 'NOPERM' });
    expect(replies.get(2)).toBe(1);
    expect(d.get('a')).toBeNull();
  });

  it('rejects allocating commands but allows deletes in an entry flagged out of memory', () => {
    const d = new Driver();
    d.apply([originRun(1, 2)], payload('SET a 1', 'SET b 1'));
    d.outOfMemory = true;
    const writes = ['SET c 1', 'UNLINK a', 'MULTI', 'DEL b', 'SELECT 3', 'SET c 1', 'EXEC'];
    const replies = d.apply(
      [originRun(3, 4)],
      payload(...writes, 'SELECT 0', 'MULTI', 'DEL b', 'EXEC'),
    );
    expect(replies.get(3)).toMatchObject({ code: 'OOM' });
    expect(replies.get(4)).toBe(1);
    expect(replies.get(5)).toMatchObject({
      code: 'EXECABORT',
      text: expect.stringMatching(/: OOM command not allowed/),
    });
    expect(replies.get(6)).toEqual([1]);
    expect(d.machine.keyspace.size).toBe(0);
    d.outOfMemory = false;
    expect(d.apply([originRun(7, 1)], payload('SET c 1')).get(7)).toMatchObject({ text: 'OK' });
  });

  it('reports evictions to listeners as evicted rather than deleted', () => {
    const d = new Driver();
    const events: string[] = [];
    d.apply([originRun(1, 1)], payload('SET a 1'));
    d.machine.keyspace.addListener({
      keyChanged: (_db, key, event) => events.push(`${event} ${key}`),
      databaseChanged: () => {},
    });
    const replies = d.apply([originRun(2, 2)], payload('EVICT a', 'EVICT a'));
    expect([...replies.values()]).toEqual([1, 0]);
    expect(events).toEqual(['evicted a']);
  });

  it('expires keys by replicated time only', () => {
    const d = new Driver();
    d.apply([originRun(1, 1)], payload('SET a 1 PX 100'), 1000);
    expect(d.machine.read(getCommand(), ['GET', 'a'], 0, 99_999)).toBe('1');
    d.apply([], Buffer.alloc(0), 1100);
    expect(d.get('a')).toBeNull();
    expect(d.machine.keyspace.size).toBe(0);
  });

  it('preserves origins and WATCH state across a snapshot', () => {
    const d = new Driver();
    d.apply([originRun(1, 1)], payload('SET a 1'));
    const state = JSON.parse(JSON.stringify(d.machine.dumpState()));
    const copy = new Driver();
    copy.machine.loadState(state);
    copy.machine.keyspace.database(0).load(spanOf('a'), '1', 0);
    for (const driver of [d, copy]) {
      expect(driver.apply([originRun(1, 1)], payload('SET a 9')).size).toBe(0);
      expect(driver.apply([originRun(2, 1, { watchIndex: 0 })], payload('GET a')).get(2)).toBe('1');
    }
    expect(copy.machine.dumpState()).toEqual(d.machine.dumpState());
  });
});

describe('the configuration of the cluster', () => {
  const INITIAL_SETTINGS = ['maxmemory', '1000', 'maxmemory-policy', 'allkeys-lru'];
  const entry = (level: number, settings?: string[]): Buffer =>
    Buffer.from(JSON.stringify({ roster: { level }, settings }));

  /** A machine that also knows CONFIG SET and has applied the first entry of a log. */
  function initializedDriver(): Driver {
    const driver = new Driver(allCommands);
    driver.configure(entry(1, INITIAL_SETTINGS));
    return driver;
  }

  it('is initialized by the first entry and changed atomically by CONFIG SET', () => {
    const d = initializedDriver();
    expect(d.machine.settings.text('maxmemory')).toBe('1000');
    expect(d.machine.settings.text('maxmemory-samples')).toBe('5');
    const good = 'CONFIG SET maxmemory 7 lfu-decay-time 3';
    const bad = ['maxmemory 8 maxmemory-policy nosuch', 'maxmemory 8 timeout 1', 'maxmemory'];
    const replies = d.apply(
      [originRun(1, 4)],
      payload(good, ...bad.map((text) => `CONFIG SET ${text}`)),
    );
    expect(replies.get(1)).toMatchObject({ text: 'OK' });
    for (const seq of [2, 3, 4]) expect(replies.get(seq)).toMatchObject({ code: 'ERR' });
    expect(d.machine.settings.text('maxmemory')).toBe('7');
    const copy = new Driver(allCommands);
    copy.machine.loadState(d.machine.dumpState());
    expect(copy.machine.settings.text('lfu-decay-time')).toBe('3');
    expect(copy.machine.dumpState()).toEqual(d.machine.dumpState());
  });

  it('lets a node set only the initial password, while a client can always change it', () => {
    const d = initializedDriver();
    const first = 'a'.repeat(64);
    const other = 'b'.repeat(64);
    let seq = 0;
    const set = (...rules: string[]): string | null => {
      d.apply([originRun(++seq, 1)], payload(`ACL SETUSER default ${rules.join(' ')}`));
      return d.machine.users.default.rules.passwords.join();
    };
    expect(d.machine.users.default.passwordSince).toBe(0);
    expect(set('', 'resetpass', `#${first}`)).toBe(first);
    expect(set('', 'resetpass', `#${other}`)).toBe(first);
    expect(set('resetpass', `#${other}`)).toBe(other);
    expect(set('resetpass', 'nopass', '>clear')).toBe(other);
    expect(set('resetpass', 'nopass')).toBe('');
    expect(set('', 'resetpass', `#${first}`)).toBe('');
    const copy = new Driver(allCommands);
    copy.machine.loadState(d.machine.dumpState());
    expect(copy.machine.dumpState()).toEqual(d.machine.dumpState());
  });

  it('causes a fatal error if its feature level is unsupported', () => {
    const d = initializedDriver();
    expect(() => d.configure(entry(2))).toThrow(
      /cluster uses feature level 2.*supports 1: upgrade/,
    );
    const newer = new Driver(allCommands, 2);
    newer.configure(entry(2, []));
    expect(newer.machine.level).toBe(2);
    expect(() => d.machine.loadState(newer.machine.dumpState())).toThrow(/feature level 2/);
  });
});

describe('payload check', () => {
  const singleWriteRuns = [{ count: 1, watchIndex: 0, user: 0 }];
  it.each([
    ['too few writes', payload('SET a 1'), [{ count: 2, watchIndex: 0, user: 0 }]],
    ['too many writes', payload('SET a 1', 'SET b 1'), singleWriteRuns],
    ['not ending in database 0', payload('SELECT 3', 'SET a 1'), singleWriteRuns],
    ['database out of range', payload('SELECT 16', 'SET a 1', 'SELECT 0'), singleWriteRuns],
    ['EXEC without MULTI', payload('EXEC'), singleWriteRuns],
    ['open transaction', payload('MULTI', 'SET a 1'), singleWriteRuns],
    ['guard without WATCH', payload('SET a 1'), [{ count: 1, watchIndex: 4, user: 0 }]],
    ['cut short', payload('SET a 1').subarray(0, 20), singleWriteRuns],
    ['not RESP', Buffer.from('SET a 1\r\n'), singleWriteRuns],
  ])('refuses %s', (_, bytes, runs) => {
    expect(checkPayload(Buffer.from(bytes), runs)).toEqual(expect.any(String));
  });
});

function getCommand() {
  return {
    name: 'get',
    arity: 2,
    flags: [],
    keys: { first: 1, last: 1, step: 1 },
    group: 'string',
    since: '1.0.0',
    summary: '',
    run: (
      context: { db: { lookup(key: string, now: number): unknown }; now: number },
      args: readonly string[],
    ) => context.db.lookup(args[1]!, context.now) ?? null,
  } as never;
}
