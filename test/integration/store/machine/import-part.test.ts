// The import of a part owns its keys, and no others.

import { join } from 'node:path';
import { expect, it } from 'vitest';
import {
  ATOMIC_IMPORT_REFUSAL_LEVEL,
  PARTIAL_IMPORT_LEVEL,
} from '../../../../src/base/feature-levels.js';
import { ErrorReply, OK, type Reply } from '../../../../src/store/resp/reply.js';
import { LoneMachine } from '../../../harness/lone-machine.js';
import { temporaryDirectory } from '../../../harness/temporary-directory.js';

const PART = 'IMPORT PART i old:1 0 jobs: lock:';
const APPLY = 'IMPORT APPLY i 0 1 0';

class Target extends LoneMachine {
  constructor(...setup: string[]) {
    super();
    this.raise(PARTIAL_IMPORT_LEVEL);
    for (const line of setup) expect(this.run(line)).toBe(OK);
  }

  /** Returns an error reply as its text. */
  run(line: string, db = 0): Reply {
    const reply = this.writeOwn(db, ...line.split(' '));
    return reply instanceof ErrorReply ? reply.text : reply;
  }

  keys(db = 0): string[] {
    return [...this.machine.keyspace.database(db).unorderedKeys(0)].sort();
  }
}

it('does not begin over an existing key, or beside another import', () => {
  const target = new Target('SET lock:a 1');
  expect(target.run(PART)).toMatch(/"lock:a" exists/);
  expect(target.run('IMPORT PART i old:1 0')).toMatch(/"lock:a" exists/);
  expect(target.run('IMPORT PART i old:1 0 jobs:')).toBe(OK);
  for (const other of [PART, 'IMPORT PART i old:1 0', 'IMPORT BEGIN i old:1']) {
    expect(target.run(other)).toMatch(/under way/);
  }
  expect(target.keys()).toEqual(['lock:a']);
});

it('keeps clients from creating a key in the part, and lets them write all others', () => {
  const target = new Target('SET page 1', PART);
  target.run('SET jobs:1 other', 1);
  for (const line of ['SET jobs:1 x', 'RENAME page lock:a', 'FLUSHDB', 'FLUSHALL', 'SWAPDB 1 0']) {
    expect(target.run(line), line).toMatch(/^READONLY/);
  }
  for (const line of ['MOVE jobs:1 0', 'COPY jobs:1 jobs:2 DB 0']) {
    expect(target.run(line, 1), line).toMatch(/^READONLY/);
  }
  expect(target.write('EVAL', "return redis.call('INCR', 'jobs:n')", '0')).toBeInstanceOf(
    ErrorReply,
  );
  expect(target.run('COPY jobs:1 jobs DB 0', 1)).toBe(1);
  expect(target.run('SET page jobs:1')).toBe(OK);
  expect(target.run('FLUSHDB', 1)).toBe(OK);
  expect(target.keys()).toEqual(['jobs', 'page']);
});

it.each([
  '0 3 SET page 2',
  '0 3 RENAME jobs:1 page',
  '0 1 FLUSHDB',
  '0 2 FUNCTION FLUSH',
  '1 2 INCR jobs:n',
])('refuses to apply "%s"', (carried) => {
  const target = new Target('SET page 1', PART);
  expect(target.run(`${APPLY} 0 3 SET jobs:1 a ${carried}`)).toMatch(/has to begin anew/);
  expect(target.run('IMPORT CANCEL')).toBe(OK);
  expect([target.keys(), target.run('GET page')]).toEqual([['page'], '1']);
});

it('deletes only its own keys, in several steps', () => {
  const target = new Target(PART);
  const pairs = (prefix: string): string =>
    Array.from({ length: 3000 }, (_, i) => `${prefix}${i} x`).join(' ');
  target.run(`MSET ${pairs('page:')}`);
  expect(target.run(`${APPLY} 0 6001 MSET ${pairs('jobs:')}`)).toBe(OK);
  const cursor = target.run('IMPORT PURGE i 0');
  expect(target.keys().length).toBeGreaterThan(3000);
  expect(target.run(`IMPORT PURGE other ${cursor}`)).toMatch(/^IMPORTGONE/);
  expect(target.run(`IMPORT PURGE i ${cursor}`)).toBe(0);
  expect(target.keys().length).toBe(3000);
  expect(target.keys()[0]).toBe('page:0');
});

it('lets only the source expire its keys, also after a restart', async () => {
  const target = new Target('SET page 1 PX 10', PART);
  const at = target.time + 5;
  const hash = `0 4 HSET jobs:h f 1 0 6 HPEXPIREAT jobs:h ${at} FIELDS 1 f`;
  expect(
    target.run(`${APPLY} 0 5 SET lock:a 1 PXAT ${at} 0 5 SET lock:b 1 PXAT ${at} ${hash}`),
  ).toBe(OK);
  await target.reload(join(temporaryDirectory(), 'dump.rdb'));
  target.time += 20;
  expect(target.run('EVICT lock:a')).toBe(0);
  expect(target.keys()).toEqual(['jobs:h', 'lock:a', 'lock:b']);
  expect(target.run('IMPORT APPLY i 1 2 0 0 2 PERSIST lock:a')).toBe(OK);
  target.run('IMPORT FOLLOW i stream 2');
  expect(target.run('IMPORT END i 2')).toBe(OK);
  expect(target.run('INCR lock:a')).toBe(2);
  expect(target.keys()).toEqual(['lock:a']);
});

it('reserves no other database for a whole one', () => {
  const target = new Target('IMPORT PART i old:1 2');
  expect(target.run('SET a 1', 2)).toMatch(/^READONLY/);
  expect(target.run('SET a 1', 3)).toBe(OK);
  expect(target.run(`${APPLY} 2 1 FLUSHDB 2 2 INCR n`)).toBe(OK);
  expect(target.run('IMPORT CANCEL')).toBe(OK);
  expect([target.keys(2), target.keys(3)]).toEqual([[], ['a']]);
});

const SCRIPT_START = "redis.call('SET', 'page', 1)";
const MIXED_WRITES: Readonly<Record<string, (target: Target) => Reply>> = {
  transaction: (target) =>
    target.transaction([
      ['SET', 'page', '1'],
      ['RPUSH', 'jobs:1', 'x'],
    ]),
  'transaction with FLUSHDB': (target) => target.transaction([['SET', 'page', '1'], ['FLUSHDB']]),
  'transaction with a script': (target) =>
    target.transaction([
      ['SET', 'page', '1'],
      ['EVAL', "redis.call('INCR', 'jobs:n')", '0'],
    ]),
  script: (target) => target.write('EVAL', `${SCRIPT_START} redis.call('INCR', 'jobs:n')`, '0'),
  'script that catches the error': (target) =>
    target.write('EVAL', `${SCRIPT_START} redis.pcall('INCR', 'jobs:n') return 1`, '0'),
};

it.each(Object.entries(MIXED_WRITES))('undoes a %s that writes into the part', (name, write) => {
  const released = new Target(PART);
  const target = new Target(PART);
  target.raise(ATOMIC_IMPORT_REFUSAL_LEVEL);
  write(released);
  expect(released.keys()).toEqual(['page']);
  const { text } = write(target) as ErrorReply;
  expect(text).toMatch(name.startsWith('script') ? /^READONLY/ : /^EXECABORT.*READONLY/);
  expect(target.keys()).toEqual([]);
});

it('runs scripts and transactions that only read the part', () => {
  const target = new Target(PART, `${APPLY} 0 3 SET jobs:n 7`);
  target.raise(ATOMIC_IMPORT_REFUSAL_LEVEL);
  MIXED_WRITES.script!(target);
  const copy = ['EVAL', "return redis.call('SET', 'page', redis.call('GET', 'jobs:n'))", '0'];
  expect(target.transaction([copy, ['GET', 'jobs:n'], ['INCR', 'page']])).toMatchObject([
    OK,
    '7',
    8,
  ]);
});
