// The replicated side of `reliable_pops`. The simulator's profile `pop-rules` covers the faults.

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { RELIABLE_POPS_LEVEL, UNSENT_POPS_LEVEL } from '../../../../../src/base/feature-levels.js';
import { abandonCommand, settleCommand } from '../../../../../src/store/machine/pops/settlement.js';
import { ErrorReply, OK, type Reply } from '../../../../../src/store/resp/reply.js';
import { KEPT_POPS } from '../../../../../src/store/storage/rdb/format.js';
import { LoneMachine } from '../../../../harness/lone-machine.js';
import { temporaryDirectory } from '../../../../harness/temporary-directory.js';

class Store extends LoneMachine {
  constructor(level = RELIABLE_POPS_LEVEL, setting = 'yes') {
    super();
    this.raise(level);
    this.run(`CONFIG SET reliable-pops ${setting}`, 'RPUSH q a b c');
  }

  run(...lines: string[]): Reply {
    return lines.map((line) => this.write(...line.split(' '))).at(-1) ?? null;
  }

  get kept(): number[] {
    return this.machine.keptPops.all().map(({ seq }) => seq);
  }

  settle(confirmed: readonly number[], returned: readonly number[]): Reply {
    return this.writeOwn(0, ...settleCommand(confirmed, returned));
  }

  list(key = 'q', db = 0): string {
    const list = this.machine.keyspace.database(db).peek(key, this.machine.time);
    const isList = typeof list === 'object' && list.type === 'list';
    return isList ? list.slice(0, list.length).join(' ') : '';
  }
}

describe('kept pops', () => {
  it.each([
    'LPOP q',
    'RPOP q',
    'LPOP q 2',
    'RPOP q 5',
    'BLPOP none q 0',
    'BRPOP q 0',
    'LMPOP 2 none q RIGHT COUNT 2',
    'BLMPOP 0 1 q LEFT COUNT 3',
  ])('return once, in their order, after %s', (pop) => {
    const store = new Store();
    const { bytes } = store.machine.keyspace;
    store.run(pop, pop);
    const { kept } = store;
    const popped = store.machine.keptPops.size;
    expect(popped).toBeGreaterThan(1);
    store.settle([], [...kept, ...kept]);
    store.settle([], kept);
    expect(store.list()).toBe('a b c');
    expect(store.machine.keyspace.bytes).toBe(bytes);
    expect(store.machine.keptPops.stats).toEqual({ returned: popped, dropped: 0 });
  });

  it('leave the same data and memory use as plain pops once they are confirmed', () => {
    const store = new Store();
    const plain = new Store(RELIABLE_POPS_LEVEL, 'no');
    expect(store.run('LPOP q 2')).toEqual(plain.run('LPOP q 2'));
    expect(plain.kept).toEqual([]);
    const { kept } = store;
    store.settle(kept, []);
    store.settle([], kept);
    expect(store.digest).toEqual(plain.digest);
    expect(store.machine.keyspace.bytes).toBe(plain.machine.keyspace.bytes);
  });

  it('exclude moves, scripts and transactions', () => {
    const store = new Store();
    store.run('LMOVE q r LEFT LEFT', "EVAL return(redis.call('LPOP','q')) 0");
    store.transaction([['LPOP', 'q']]);
    expect([store.list(), store.kept]).toEqual(['', []]);
  });

  it('are abandoned only up to the pop that the leader saw', () => {
    const store = new Store();
    store.run('LPOP q');
    const abandon = abandonCommand(store.machine.keptPops.origins[0]!);
    store.run('LPOP q');
    store.writeOwn(0, ...abandon);
    expect([store.list(), store.kept.length]).toEqual(['a c', 1]);
  });

  it('cannot be settled by a client', () => {
    const store = new Store();
    store.run('LPOP q');
    expect(store.write(...settleCommand(store.kept, []))).toBeInstanceOf(ErrorReply);
    expect(store.kept).toHaveLength(1);
  });

  it.each([
    ['DEL q', ''],
    ['SET q text|DEL q', ''],
    ['SORT none STORE q', ''],
    ['RPUSH r x|COPY r q REPLACE', 'x'],
    ['FLUSHALL', ''],
    ['DEL other|SWAPDB 1 2', 'a b c'],
    ['RPUSH q x|LREM q 0 x', 'a b c'],
    ['RPUSH q x|RENAME q r', 'a b c'],
    ['CONFIG SET reliable-pops no', 'a b c'],
  ])('of an emptied list, after %s, leave "%s"', (lines, expected) => {
    const store = new Store();
    store.run('LPOP q 3');
    const { kept } = store;
    store.run(...lines.split('|'));
    store.settle([], kept);
    expect([store.list(), store.kept]).toEqual([expected, []]);
  });

  it('follow their database in a swap', () => {
    const store = new Store();
    store.run('LPOP q', 'SWAPDB 0 5');
    store.settle([], store.kept);
    expect([store.list('q', 0), store.list('q', 5)]).toEqual(['', 'a b c']);
  });

  it.each([
    ['LLEN q', ''],
    ['PERSIST q', 'a b c'],
    ['PEXPIRE q 9000', 'a b c'],
  ])('expire with their list, after %s', (line, expected) => {
    const store = new Store();
    store.run('PEXPIRE q 1000', 'LPOP q', line, 'LPOP q 2');
    store.time += 2000;
    store.settle([], store.kept);
    expect(store.list()).toBe(expected);
  });

  it('survive a snapshot with any bytes and lengths', async () => {
    const directory = temporaryDirectory();
    onTestFinished(() => rmSync(directory, { recursive: true }));
    const elements = ['', '"\\\0\xff', 'x'.repeat(2 ** 20), 'y'.repeat(2 ** 20 + 1)];
    const store = new Store();
    store.write('RPUSH', '\xfe"', ...elements);
    const before = store.stateDigest;
    store.run('PEXPIRE \xfe" 5000', 'RPOP \xfe" 4', 'LPOP q');
    const { stateDigest } = store;
    const { bytes } = store.machine.keyspace;
    expect(stateDigest).not.toBe(before);
    await store.reload(join(directory, 'dump.rdb'));
    expect([store.stateDigest, store.machine.keyspace.bytes]).toEqual([stateDigest, bytes]);
    store.machine.returnKeptPops();
    expect(store.list('\xfe"') === elements.join(' ')).toBe(true);
    expect([store.list(), store.read('PTTL', '\xfe"')]).toEqual(['a b c', 5000]);
  });
});

describe('pops that a node hands in', () => {
  const keep = (store: Store, line: string): Reply =>
    store.writeOwn(0, 'POPS', 'keep', ...line.split(' '));

  it('survive a snapshot, whatever their type', async () => {
    const directory = temporaryDirectory();
    onTestFinished(() => rmSync(directory, { recursive: true }));
    const store = new Store(UNSENT_POPS_LEVEL, 'no');
    keep(store, `z ${store.machine.time + 5000} zset   -inf m`);
    keep(store, 's 0 set   m');
    keep(store, 'waiting 0 right q left a');
    const { stateDigest } = store;
    await store.reload(join(directory, 'dump.rdb'));
    expect([store.stateDigest, store.machine.keptPops.size]).toEqual([stateDigest, 3]);
    store.machine.returnKeptPops();
    expect([store.list('waiting'), store.list()]).toEqual(['a', 'b c']);
    expect([store.read('ZCARD', 'z'), store.read('SCARD', 's')]).toEqual([1, 1]);
    expect(store.read('PTTL', 'z')).toBeGreaterThan(0);
  });

  it('are ignored below their feature level, as in 0.11.0', () => {
    const store = new Store(UNSENT_POPS_LEVEL - 1, 'no');
    expect([keep(store, 's 0 set   m'), store.kept]).toEqual([OK, []]);
  });
});

describe('below its feature level, reliable_pops', () => {
  it('is refused together with the other parameters of the command', () => {
    const store = new Store(RELIABLE_POPS_LEVEL - 1);
    const reply = store.run('CONFIG SET maxmemory 123456 reliable-pops yes');
    expect((reply as ErrorReply).text).toContain('needs feature level 8');
    expect(store.machine.settings.dump()).toEqual([]);
    store.raise(RELIABLE_POPS_LEVEL);
    expect(store.run('CONFIG SET reliable-pops yes')).toBe(OK);
  });

  it('has no effect even if another shard has sent it', () => {
    const store = new Store(RELIABLE_POPS_LEVEL - 1);
    store.machine.settings.load([['reliable-pops', 'yes']]);
    store.run('LPOP q');
    expect(store.kept).toEqual([]);
    expect(store.settle([], [])).toBeInstanceOf(ErrorReply);
    expect(store.machine.dumpState().parts).not.toHaveProperty(KEPT_POPS);
  });
});
