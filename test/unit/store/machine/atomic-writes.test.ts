// What stops a script or transaction, what it costs, and which writes must not be stopped.

import { describe, expect, test } from 'vitest';
import { ATOMIC_SCRIPTS_LEVEL } from '../../../../src/base/feature-levels.js';
import { WORK_PER_MS } from '../../../../src/store/keyspace/work.js';
import { OK } from '../../../../src/store/resp/reply.js';
import { LoneMachine } from '../../../harness/lone-machine.js';

const MB = 2 ** 20;
const BUDGET_MS = 2;
const SET = "redis.call('SET', 'a', 'new')";

function errorLike(pattern: RegExp) {
  return { text: expect.stringMatching(pattern) };
}

function newMember(hard = 1024 * MB, level = ATOMIC_SCRIPTS_LEVEL): LoneMachine {
  const member = new LoneMachine();
  member.raise(level);
  member.memoryLimits = { refuseAbove: hard, hard };
  member.write('SET', 'a', 'old');
  return member;
}

function withTinyBudget(level = ATOMIC_SCRIPTS_LEVEL): LoneMachine {
  const member = newMember(1024 * MB, level);
  member.write('CONFIG', 'SET', 'busy-reply-threshold', String(BUDGET_MS));
  member.machine.settings.luaTimeLimitMin = 1;
  return member;
}

describe('a script', () => {
  test('keeps its writes if it fails by its own error', () => {
    const member = newMember();
    expect(member.write('EVAL', `${SET} error('own')`, '0')).toEqual(errorLike(/own/));
    expect(member.read('GET', 'a')).toBe('new');
  });

  test.each([
    [ATOMIC_SCRIPTS_LEVEL, 'old'],
    [ATOMIC_SCRIPTS_LEVEL - 1, 'new'],
  ])('that is stopped at level %i leaves the %s value', (level, value) => {
    const member = withTinyBudget(level);
    const reply = member.write('EVAL', `${SET} while true do end`, '0');
    expect([reply, member.read('GET', 'a')]).toEqual([errorLike(/was stopped/), value]);
  });

  test.each([
    ['fills the store', "for i = 1, 99 do redis.call('SETRANGE', i, 2^20, 'x') end"],
    ['calls a command that is refused', "redis.call('SETRANGE', 'b', 2^28, 'x')"],
    ["fills Lua's memory", "local s = ('x'):rep(2^20) while true do s = s .. s end"],
    [
      'publishes without end',
      "local s = ('x'):rep(2^20) while true do redis.call('PUBLISH', 'c', s) end",
    ],
  ])('is undone if it %s', (_what, body) => {
    const member = newMember(8 * MB);
    const { bytes } = member.machine.keyspace;
    expect(member.write('EVAL', `${SET} ${body}`, '0')).toEqual(errorLike(/^OOM /));
    expect([member.read('GET', 'a'), member.machine.keyspace.bytes]).toEqual(['old', bytes]);
  });

  test('may delete all data of a full store, but not keep two copies of it', () => {
    const member = newMember(160 * MB);
    const each = (call: string): string => `for i = 1, 159 do redis.call(${call}) end return 1`;
    const setAll = `local s = ARGV[1]:rep(2^20) ${each("'SET', i, s")}`;
    expect(member.write('EVAL', setAll, '0', 'x')).toBe(1);
    expect(member.write('EVAL', setAll, '0', 'y')).toEqual(errorLike(/^OOM .*changed nothing/));
    expect(member.read('GETRANGE', '1', '0', '0')).toBe('x');
    expect(member.write('EVAL', each("'DEL', i"), '0')).toBe(1);
  });

  test('that edits two equal long strings restores each of them', () => {
    const member = withTinyBudget();
    const text = 'x'.repeat(20_000);
    member.write('MSET', 'b', text, 'c', text);
    const touch = "redis.call('PERSIST', 'b') redis.call('PERSIST', 'c')";
    const edit = "redis.call('SETRANGE', 'b', 0, 'y') redis.call('APPEND', 'c', 'y')";
    member.write('EVAL', `${touch} ${edit} while true do end`, '0');
    member.write('SETRANGE', 'c', '1', 'z');
    const starts = ['b', 'c'].map((key) => member.write('GET', key));
    expect(starts.map(String)).toEqual([text, `xz${text.slice(2)}`]);
  });

  test.each([
    ['completes', '', ['resync']],
    ['is stopped', "redis.call('SETRANGE', 'b', 2^28, 'x')", []],
  ])('with more effects than Redis replicas can be sent %s', (_what, end, expected) => {
    const member = newMember(8 * MB);
    const seen: string[] = [];
    member.machine.setEffectsListener({
      deletionFor: () => 'DEL',
      changed: () => seen.push('commands'),
      lost: () => seen.push('resync'),
    });
    const rewrite = "local s = ('x'):rep(2^20) for i = 1, 70 do redis.call('SET', 'a', s) end";
    member.write('EVAL', `${rewrite} ${end}`, '0');
    expect(seen).toEqual(expected);
  });

  test('that publishes sends its messages after it has completed', () => {
    const member = newMember();
    const seen: unknown[] = [];
    member.machine.on('publish', () => seen.push(member.read('GET', 'a')));
    member.write('EVAL', `redis.call('PUBLISH', 'c', 'm') ${SET}`, '0');
    expect(seen).toEqual(['new']);
  });
});

describe('a transaction', () => {
  test('is undone if it exceeds its memory reserve', () => {
    const member = newMember(8 * MB);
    const grow = ['b', 'c', 'd'].map((key) => ['SETRANGE', key, String(30 * MB), 'x']);
    expect(member.transaction([['DEL', 'a'], ...grow])).toEqual(errorLike(/^EXECABORT .*OOM/));
    expect(member.read('KEYS', '*')).toEqual(member.read('KEYS', 'a'));
    expect(member.read('GET', 'a')).toBe('old');
  });

  test('goes on after ordinary errors, and PUBLISH counts its receivers', () => {
    const member = newMember();
    member.machine.on('publish', () => 7);
    const commands = [
      ['INCR', 'a'],
      ['PUBLISH', 'c', 'm'],
      ['EVAL', "error('own')", '0'],
      ['SET', 'a', 'new'],
    ];
    expect(member.transaction(commands)).toEqual([errorLike(/integer/), 7, errorLike(/own/), OK]);
  });
});

describe('overtime', () => {
  const FINITE = `for i = 1, ${10 * BUDGET_MS * WORK_PER_MS} do end return 1`;

  function budgetsUsed(member: LoneMachine, script: string, key: string): number {
    const before = member.machine.work;
    member.write('EVAL', script, '1', key);
    return Math.round((member.machine.work - before) / (BUDGET_MS * WORK_PER_MS));
  }

  test.each([
    ['key', [15, 1, 0]],
    ['{cluster}:never-suspended', [15, 1, 1]],
  ])('is given once to an endless script on %s, and still to others', (key, expected) => {
    const member = withTinyBudget();
    expect([1, 2, 3].map(() => budgetsUsed(member, 'while true do end', key))).toEqual(expected);
    expect(member.write('EVAL', FINITE, '0')).toBe(1);
  });

  test('ends for a client that varies the text of its endless script', () => {
    const member = withTinyBudget();
    const used = [1, 2, 3, 4].map((n) => budgetsUsed(member, `while ${n} do end`, 'key'));
    expect(used).toEqual([15, 15, 1, 0]);
  });

  test('a script that is repeatedly stopped for memory is suspended', () => {
    const member = newMember(200 * MB);
    const script = "local i = 0 while true do i = i + 1 redis.call('SETRANGE', i, 2^20, 'x') end";
    const replies = [1, 2, 3].map(() => member.write('EVAL', script, '0'));
    expect(replies).toEqual([/^OOM/, /^OOM/, /^OOM .*is suspended.*out of memory/].map(errorLike));
  });
});
