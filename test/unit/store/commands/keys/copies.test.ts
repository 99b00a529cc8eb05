// COPY of a large value is copy-on-write. Copies must behave like independently built values.

import { describe, expect, it } from 'vitest';
import { FEATURE_LEVEL } from '../../../../../src/store/commands/spec.js';
import { liveMemory } from '../../../../harness/live-memory.js';
import { LoneMachine } from '../../../../harness/lone-machine.js';
import { sampleOf } from '../../../../harness/scale.js';

/** Large enough for the index to be split into several parts. */
const SIZE = 17_000;

/**
 * Per type, Lua snippets that add an element and modify the value, given a key `k` and a number
 * `i`.
 */
const TYPES: Readonly<Record<string, readonly [add: string, change: string]>> = {
  hash: [
    "call('HSET', k, 'f' .. i, i)",
    "call('HDEL', k, 'f' .. i) + call('HSET', k, 'f' .. i + 9, 'new', 'g' .. i, i)",
  ],
  'hash with expiries': [
    "call('HSETEX', k, 'EX', 1000 + i % 977, 'FIELDS', 1, 'f' .. i, i)",
    "call('HDEL', k, 'f' .. i) + call('HEXPIRE', k, 1 + i % 7, 'FIELDS', 1, 'f' .. i + 9)[1]",
  ],
  set: ["call('SADD', k, 'm' .. i)", "call('SREM', k, 'm' .. i) + call('SADD', k, 'm' .. i * 2)"],
  'sorted set': [
    "call('ZADD', k, i, 'm' .. i)",
    "call('ZREM', k, 'm' .. i) + call('ZINCRBY', k, -i, 'm' .. i + 9) + call('ZCOUNT', k, 0, i)",
  ],
  list: [
    "call('RPUSH', k, 'e' .. i)",
    "#call('LPOP', k) + call('RPUSH', k, i) + #call('LSET', k, i, 'new').ok",
  ],
};

function filledMember(add: string, ...keys: string[]): LoneMachine {
  const member = new LoneMachine();
  member.raise(FEATURE_LEVEL);
  for (const key of keys) expect(sumOverLoop(member, key, `1, ${SIZE}`, add)).toBeGreaterThan(0);
  return member;
}

/** The sum of the results of `step` for the numbers of a loop. */
function sumOverLoop(member: LoneMachine, key: string, numbers: string, step: string): unknown {
  const script = `local call, k, sum = redis.call, KEYS[1], 0
    for i = ${numbers} do sum = sum + ${step} end
    return sum`;
  return member.write('eval', script, '1', key);
}

describe.each(sampleOf(Object.entries(TYPES)))('copies of a large %s', (_, [add, change]) => {
  it('can be modified independently', () => {
    const copying = filledMember(add, 'a');
    const separate = filledMember(add, 'a', 'b', 'c');
    const edit = (key: string, numbers: string): void => {
      const sum = sumOverLoop(separate, key, numbers, change);
      expect(sum).toBeTypeOf('number');
      expect(sumOverLoop(copying, key, numbers, change)).toBe(sum);
    };
    copying.write('copy', 'a', 'b');
    edit('a', `1, ${SIZE}, 37`);
    copying.write('copy', 'b', 'c');
    edit('b', `1, ${SIZE}, 41`);
    edit('c', `1, ${SIZE}, 43`);
    edit('a', `1, ${SIZE}, 41`);
    for (const member of [copying, separate]) member.time += 4000;
    for (const key of ['a', 'b', 'c']) {
      edit(key, `1, ${SIZE}, 47`);
      const usage = ['memory', 'usage', key];
      expect(copying.read(...usage)).toBe(separate.read(...usage));
    }
    expect(copying.digest).toEqual(separate.digest);
  });

  it('share the memory of unchanged elements', () => {
    const member = filledMember(add, 'a');
    const before = liveMemory().total;
    for (let n = 0; n < 200; n++) expect(member.write('copy', 'a', `copy:${n}`)).toBe(1);
    // The queue of field TTLs is copied, at up to 10 bytes per field.
    const times = add.includes('HSETEX') ? 10 : 0;
    expect(liveMemory().total - before).toBeLessThan(200 * SIZE * (times + 2));
    expect(member.read('dbsize')).toBe(201);
  });
});
