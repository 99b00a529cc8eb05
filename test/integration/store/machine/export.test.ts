// An export keeps its part read-only and whole, and the store remembers finished transfers.

import { join } from 'node:path';
import { expect, it } from 'vitest';
import { EXPORT_LEVEL } from '../../../../src/base/feature-levels.js';
import { ErrorReply, OK, type Reply } from '../../../../src/store/resp/reply.js';
import { LoneMachine } from '../../../harness/lone-machine.js';
import { temporaryDirectory } from '../../../harness/temporary-directory.js';

const BEGIN = 'EXPORT BEGIN e new:1/0 0 jobs:';

class Store extends LoneMachine {
  constructor(level: number, ...setup: string[]) {
    super();
    this.raise(level);
    for (const line of setup) expect(String(this.run(line)), line).not.toMatch(/^ERR/);
  }

  /** Returns an error reply as its text. */
  run(line: string, db = 0): Reply {
    const reply = this.writeOwn(db, ...line.split(' '));
    return reply instanceof ErrorReply ? reply.text : reply;
  }

  keys(): string[] {
    return [...this.machine.keyspace.database(0).unorderedKeys(0)].sort();
  }

  importPart(prefix: string): void {
    this.run(`IMPORT PART i old:1/0 0 ${prefix}`);
    this.run('IMPORT FOLLOW i stream 0');
    expect(this.run('IMPORT END i 0')).toBe(OK);
  }

  get history(): string[] {
    return this.machine.transfers.records.map(({ kind, prefixes }) => `${kind} ${prefixes}`);
  }
}

it('refuses every write into the part, also after a restart, and no other', async () => {
  const store = new Store(EXPORT_LEVEL, 'MSET jobs:1 a page 1', BEGIN);
  await store.reload(join(temporaryDirectory(), 'dump.rdb'));
  store.run('SET jobs:2 other', 1);
  for (const line of ['DEL jobs:1', 'RENAME page jobs:3', 'FLUSHDB', 'FLUSHALL', 'SWAPDB 1 0']) {
    expect(store.run(line), line).toMatch(/^READONLY/);
  }
  for (const line of ['MOVE jobs:2 0', 'COPY jobs:2 jobs:2 DB 0']) {
    expect(store.run(line, 1), line).toMatch(/^READONLY/);
  }
  store.write('EVAL', "redis.call('SET', 'half', 1) redis.pcall('DEL', 'jobs:1')", '0');
  expect([store.run('SET jobs 1'), store.run('FLUSHDB', 1)]).toEqual([OK, OK]);
  expect(store.keys()).toEqual(['jobs', 'jobs:1', 'page']);
  store.run('EXPORT END e');
  expect(store.run('DEL jobs:1')).toBe(1);
});

it('lets the keys expire, and lets a full store evict them', () => {
  const store = new Store(EXPORT_LEVEL, 'SET jobs:1 a PX 10', 'MSET jobs:2 b jobs:3 c', BEGIN);
  store.time += 20;
  expect(store.run('EVICT jobs:2')).toBe(1);
  expect(store.keys()).toEqual(['jobs:3']);
});

it('shares no key with an import, another export or a change feed', () => {
  const store = new Store(EXPORT_LEVEL, BEGIN, 'FEED CREATE events PREFIX page');
  for (const line of ['PART i old:1 0 jobs:a', 'PART i old:1 0', 'BEGIN i old:1 0']) {
    expect(store.run(`IMPORT ${line}`), line).toMatch(/an export keeps keys/);
  }
  expect(store.run('IMPORT PART i old:1 0 lock:')).toBe(OK);
  expect(store.run('EXPORT BEGIN f new:1 0 lock:a')).toMatch(/an import into this part/);
  expect(store.run('EXPORT BEGIN f new:1 0 job')).toMatch(/the export to new:1\/0 has keys/);
  expect(store.run('EXPORT BEGIN f new:1 0 event')).toMatch(/change feed 'events'/);
  expect(store.run('EXPORT BEGIN f new:1 0 page')).toBe(16_384);
});

it('is not touched by the cancelled import of a whole server', () => {
  const store = new Store(EXPORT_LEVEL, 'SET jobs:1 a', BEGIN, 'IMPORT BEGIN i old:1 3');
  expect(store.run('IMPORT CANCEL')).toBe(OK);
  expect([store.keys(), store.run('DEL jobs:1')]).toEqual([
    ['jobs:1'],
    expect.stringMatching(/^READONLY/),
  ]);
});

it('deletes only the part, and only after its latest export has finished', () => {
  const store = new Store(EXPORT_LEVEL, 'MSET jobs:1 a page 1', BEGIN, 'EXPORT FINISH e');
  store.run('EXPORT BEGIN f new:1/0 0 jobs:');
  expect(store.run('EXPORT FINISH e')).toMatch(/no such export/);
  expect(store.run('EXPORT PURGE f 0')).toMatch(/has not finished/);
  store.run('EXPORT FINISH f');
  expect([store.run('EXPORT PURGE f 0'), store.keys()]).toEqual([0, ['page']]);
  expect(store.run(BEGIN)).toMatch(/release or delete it/);
});

it('is refused to a user who may not write every key', () => {
  const store = new Store(EXPORT_LEVEL, BEGIN, 'EXPORT FINISH e');
  store.write('ACL', 'SETUSER', 'default', 'resetkeys', '~page');
  for (const line of [BEGIN, 'EXPORT PURGE e 0', 'EXPORT END e']) {
    expect((store.write(...line.split(' ')) as ErrorReply).text).toMatch(/^NOPERM EXPORT/);
  }
});

it('waits for a popped element that may return to the part', () => {
  const store = new Store(EXPORT_LEVEL, 'RPUSH jobs:1 a');
  const { keptPops, keyspace } = store.machine;
  const popped = { place: 'left', elements: ['b'] } as const;
  const pop = keptPops.keep(
    { node: 'x', incarnation: 1 },
    1,
    keyspace.database(0),
    'jobs:1',
    popped,
  );
  expect(store.run(BEGIN)).toMatch(/^TRYAGAIN/);
  expect(store.run('EXPORT BEGIN f new:1 0 page')).toBe(16_384);
  keptPops.remove(pop);
  expect(store.run(BEGIN)).toBe(16_384);
});

it('remembers an import across a restart, until a flush that is not undone', async () => {
  const store = new Store(EXPORT_LEVEL);
  store.importPart('jobs:');
  await store.reload(join(temporaryDirectory(), 'dump.rdb'));
  store.run('FLUSHDB', 1);
  store.run('EXPORT BEGIN e new:1/0 1');
  store.write('EVAL', "redis.call('FLUSHDB') redis.call('SELECT', 1) redis.call('DEL', 'a')", '0');
  expect(store.history).toEqual(['import jobs:']);
  store.run('FLUSHDB');
  expect(store.history).toEqual([]);
});

it('still remembers an import after an export to its source was released', () => {
  const store = new Store(EXPORT_LEVEL);
  store.importPart('jobs:');
  const { peer, db } = store.machine.transfers.records[0]!;
  for (const line of [`BEGIN e ${peer} ${db} jobs:`, 'FINISH e']) store.run(`EXPORT ${line}`);
  expect(store.history).toContain('export jobs:');
  store.run('EXPORT END e');
  expect(store.history).toEqual(['import jobs:']);
});

it('keeps one record for a part, and a bounded number in all', () => {
  const store = new Store(EXPORT_LEVEL);
  for (const _ of [1, 2]) store.importPart('jobs:');
  expect(store.history).toEqual(['import jobs:']);
  for (let i = 0; i < 300; i++) store.importPart(`app${i}:`);
  expect([store.history.length, store.history.at(-1)]).toEqual([256, 'import app299:']);
});

it('records no import while members of 0.13.0 may run', () => {
  const store = new Store(EXPORT_LEVEL - 1);
  store.importPart('jobs:');
  expect(store.history).toEqual([]);
});
