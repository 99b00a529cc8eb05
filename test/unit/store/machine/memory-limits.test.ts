// The memory limits of an entry, as applied to commands, transactions and scripts.

import { describe, expect, test } from 'vitest';
import { OUT_OF_MEMORY } from '../../../../src/store/commands/errors.js';
import { RESERVE_BYTES } from '../../../../src/store/commands/memory-budget.js';
import { OK } from '../../../../src/store/resp/reply.js';
import { LoneMachine } from '../../../harness/lone-machine.js';

const MB = 2 ** 20;
const LIMIT = 4 * MB;
const STOPPED = { text: expect.stringMatching(/^OOM script exceeded its memory reserve/) };
const ALLOCATING_SCRIPT =
  "for i = 1, 100 do redis.pcall('SETRANGE', ARGV[1] .. i, 2^20, 'x') end return 1";

function limitedMember(level = 4, hard = LIMIT): LoneMachine {
  const member = new LoneMachine();
  member.raise(level);
  member.memoryLimits = { refuseAbove: LIMIT, hard };
  return member;
}

/** Each command creates a value of 1 MB. */
function allocations(count: number): string[][] {
  return Array.from({ length: count }, (_, i) => ['SETRANGE', `k${i}`, String(MB - 1), 'x']);
}

describe('commands', () => {
  test('are checked one by one, and a delete makes room within the entry', () => {
    const replies = limitedMember().pipeline([...allocations(5), ['DEL', 'k0'], ['SET', 'a', '1']]);
    expect(replies).toEqual([MB, MB, MB, MB, OUT_OF_MEMORY, 1, OK]);
  });

  test.each(['SETRANGE k 500000000 x', 'SETBIT k 4000000000 1', 'BITFIELD k SET u8 4000000000 1'])(
    '%s is refused if it does not fit',
    (line) => {
      const member = limitedMember();
      expect(member.write(...line.split(' '))).toBe(OUT_OF_MEMORY);
      expect(member.machine.keyspace.size).toBe(0);
    },
  );

  test('a large value may exceed maxmemory, but a copy may not exceed the hard limit', () => {
    const member = limitedMember(4, 45 * MB);
    expect(member.write('SETRANGE', 'k', String(40 * MB), 'x')).toBe(40 * MB + 1);
    member.memoryLimits = { refuseAbove: 45 * MB, hard: 45 * MB };
    expect(member.write('COPY', 'k', 'copy')).toBe(OUT_OF_MEMORY);
  });
});

describe('a transaction', () => {
  test('that crosses the limit completes, and the next one is refused as a whole', () => {
    const member = limitedMember();
    expect(member.transaction(allocations(10))).toEqual(Array(10).fill(MB));
    expect(member.transaction([['DEL', 'k0'], ...allocations(1)])).toMatchObject({
      text: expect.stringMatching(/^EXECABORT .*OOM/),
    });
    expect(member.machine.keyspace.size).toBe(10);
  });

  test.each([
    ['commands', allocations(100)],
    ['scripts', ['a', 'b', 'c'].map((prefix) => ['EVAL', ALLOCATING_SCRIPT, '0', prefix])],
  ])('has one reserve for all its %s', (_name, commands) => {
    const member = limitedMember();
    member.transaction(commands);
    expect(member.machine.keyspace.bytes).toBeGreaterThan(LIMIT + RESERVE_BYTES);
    expect(member.machine.keyspace.bytes).toBeLessThan(LIMIT + RESERVE_BYTES + 2 * MB);
  });
});

describe('a script', () => {
  test('is stopped past the reserve, even under pcall', () => {
    const member = limitedMember();
    expect(
      member.write('EVAL', `pcall(function() ${ALLOCATING_SCRIPT} end)`, '0', 'k'),
    ).toMatchObject(STOPPED);
    expect(member.machine.keyspace.size).toBe(36);
    expect(member.write('EVAL', 'return 7', '0')).toBe(7);
  });

  test('that deletes first cannot grow the data indefinitely, but queue scripts still run', () => {
    const member = limitedMember();
    for (const prefix of 'abcd')
      member.write('EVAL', `redis.call('DEL', 'x') ${ALLOCATING_SCRIPT}`, '0', prefix);
    expect(member.machine.keyspace.bytes).toBeLessThan(LIMIT + 2 * RESERVE_BYTES + 3 * MB);
    const step = "redis.call('DEL', 'x') return redis.call('INCR', KEYS[1])";
    expect(member.write('EVAL', step, '1', 'helios:{mail}:seq')).toBe(1);
    expect(member.write('DEL', 'a1')).toBe(1);
  });

  test('may store arguments that are larger than the reserve', () => {
    const script = "for i = 1, #ARGV do redis.call('SET', i, ARGV[i]) end return #ARGV";
    expect(limitedMember().write('EVAL', script, '0', ...Array(39).fill('x'.repeat(MB)))).toBe(39);
  });

  test.each(['t', "redis.call('RPUSH', 'k', unpack(t))", 'cjson.encode(t)', 'cmsgpack.pack(t)'])(
    'cannot bypass the limit by repeating one string: return %s',
    (result) => {
      const table = 'local t = {} for i = 1, 5000 do t[i] = ARGV[1] end';
      const reply = limitedMember().write('EVAL', `${table} return ${result}`, '0', 'x'.repeat(MB));
      expect(reply).toMatchObject(STOPPED);
    },
  );

  test('may pass more data than the limit to commands across separate calls', () => {
    const script = "for i = 1, 100 do redis.call('SET', 'k', ARGV[1]) end return 1";
    expect(limitedMember().write('EVAL', script, '0', 'x'.repeat(MB))).toBe(1);
  });
});

test('no limit applies below feature level 4', () => {
  const member = limitedMember(3);
  expect(member.pipeline(allocations(6))).toEqual(Array(6).fill(MB));
  expect(member.write('EVAL', ALLOCATING_SCRIPT, '0', 'k')).toBe(1);
});

test.each([
  { limitMb: 8, cacheMb: 12 },
  { limitMb: 384, cacheMb: 24 },
])('compiled scripts take $cacheMb MB with a limit of $limitMb MB', ({ limitMb, cacheMb }) => {
  const member = new LoneMachine();
  member.raise(5);
  member.memoryLimits = { refuseAbove: limitMb * MB, hard: limitMb * MB };
  for (let i = 0; i < 1000; i++) expect(member.write('EVAL', `return ${i}`, '0')).toBe(i);
  expect(member.machine.scripting!.codeBytes / MB).toBeCloseTo(cacheMb, 0);
});
