// What a full store admits: the calls of consumers, but not those of producers.

import { describe, expect, test } from 'vitest';
import { DECLARED_MOVES_LEVEL, FULL_STORE_LEVEL } from '../../../../src/base/feature-levels.js';
import { OUT_OF_MEMORY } from '../../../../src/store/commands/errors.js';
import { declareCommand } from '../../../../src/store/machine/key-rules.js';
import { OK } from '../../../../src/store/resp/reply.js';
import { LoneMachine } from '../../../harness/lone-machine.js';

const MB = 2 ** 20;
const REFUSED = { text: expect.stringMatching(/OOM/) };

/** A store with a limit of 1 MB, whose data exceeds that by a little more than `excess`. */
function fullStore(excess = 0, level = FULL_STORE_LEVEL): LoneMachine {
  const store = new LoneMachine();
  store.raise(level);
  store.pipeline([
    ['RPUSH', 'waiting', 'a', 'b'],
    ['HSET', 'job', 'name', 'report'],
    ['SET', 'lock', 'token', 'PX', '1000'],
    ['XADD', 'stream', '1-1', 'field', 'value'],
    ['SETRANGE', 'filler', String(MB + excess), 'x'],
  ]);
  store.memoryLimits = { refuseAbove: MB, hard: MB };
  return store;
}

function script(...calls: string[]): string[] {
  const lines = calls.map((call) => `redis.call('${call.split(' ').join("', '")}')`);
  return ['EVAL', `${lines.join(' ')} return 1`, '0'];
}

describe('a consumer', () => {
  test.each([
    ['LMOVE waiting active RIGHT LEFT', 'b'],
    ['RPOPLPUSH waiting active', 'b'],
    ['BLMOVE waiting active RIGHT LEFT 1', 'b'],
    ['BRPOPLPUSH waiting active 1', 'b'],
    ['XGROUP CREATE stream group 0 MKSTREAM', OK],
  ])('may run %s, from the feature level on', (line, reply) => {
    const args = line.split(' ');
    expect(fullStore().write(...args)).toEqual(reply);
    expect(fullStore().transaction([args])).toEqual([reply]);
    expect(fullStore(0, FULL_STORE_LEVEL - 1).write(...args)).toBe(OUT_OF_MEMORY);
    expect(fullStore(0, FULL_STORE_LEVEL - 1).transaction([args])).toMatchObject(REFUSED);
  });

  test.each([[['RPOPLPUSH waiting active', 'HSET started b now']], [['SET lock token PX 5000']]])(
    'may run the script %j far above the limit',
    (calls) => {
      expect(fullStore(8 * MB).write(...script(...calls))).toBe(1);
      expect(fullStore(0, FULL_STORE_LEVEL - 1).write(...script(...calls))).toMatchObject(REFUSED);
    },
  );

  test.each([
    [['HSET job progress 50', 'XADD stream * event progress']],
    [['SET checked now PX 1000', 'DEL suspects', 'SADD suspects a']],
  ])('may keep records with %j, but only near the limit', (calls) => {
    expect(fullStore().write(...script(...calls))).toBe(1);
    expect(fullStore(MB / 8).write(...script(...calls))).toMatchObject(REFUSED);
  });
});

test.each([
  'RPOPLPUSH waiting active',
  'LMOVE waiting active RIGHT LEFT',
  'BRPOPLPUSH waiting active 1',
  'BLMOVE waiting active RIGHT LEFT 1',
])('a script may run %s only under a rule `queue`, and a client always', (move) => {
  const store = fullStore(8 * MB, DECLARED_MOVES_LEVEL);
  const fetch = script(move, 'HSET started b now');
  store.writeOwn(0, ...declareCommand([['kept', 'wait']], 1));
  expect(store.write(...fetch)).toMatchObject(REFUSED);
  expect(store.write(...move.split(' '))).toBe('b');
  store.writeOwn(0, ...declareCommand([['queue', 'wait']], 1));
  expect(store.write(...fetch)).toBe(1);
  expect(store.write('LLEN', 'active')).toBe(2);
});

test.each([
  ['a script that creates a job', script('HINCRBY job last 1', 'HSET other name report')],
  ['a script that stores a payload', script(`RPUSH waiting ${'x'.repeat(2000)}`)],
  ['a plain push', ['RPUSH', 'waiting', 'c']],
  ['a group on a new stream', ['XGROUP', 'CREATE', 'other', 'group', '0', 'MKSTREAM']],
])('%s is refused and changes nothing', (_, args) => {
  const store = fullStore();
  const { digest } = store;
  expect(store.write(...args)).toMatchObject(REFUSED);
  expect(
    store.transaction([
      ['DEL', 'lock'],
      ['XGROUP', 'CREATE', 'new', 'g', '0', 'MKSTREAM'],
    ]),
  ).toMatchObject(REFUSED);
  expect(store.digest).toEqual(digest);
});

test('far above the hard limit, a script may shrink the data, but nothing may grow it', () => {
  const store = fullStore(49 * MB);
  const { digest } = store;
  expect(store.write('RPOPLPUSH', 'waiting', 'active')).toBe(OUT_OF_MEMORY);
  expect(store.write(...script('DEL missing', 'SET new value'))).toBe(OUT_OF_MEMORY);
  expect(store.digest).toEqual(digest);
  expect(store.write(...script('DEL job', 'XADD stream * e cleaned'))).toBe(1);
});
