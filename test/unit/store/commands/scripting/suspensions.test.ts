// Scripts that repeatedly exhaust their budget are suspended.

import { afterAll, describe, expect, test, vi } from 'vitest';
import {
  KEYED_SUSPENSION_LEVEL,
  SCRIPT_SUSPENSION_LEVEL,
} from '../../../../../src/base/feature-levels.js';
import { LuaVm } from '../../../../../src/store/lua/lua-vm.js';
import { ErrorReply, type Reply } from '../../../../../src/store/resp/reply.js';
import { LoneMachine } from '../../../../harness/lone-machine.js';
import { removeTemporaryDirectories, temporaryDirectory } from '../../storage/store-fixture.js';

const LOOP = 'while true do end';
const ENDLESS = ['EVAL', LOOP, '0'];
const HARMLESS = ['EVAL', 'return 1', '0'];
/** With a budget of 1 ms. */
const FIRST_SUSPENSION_MS = 24;

afterAll(removeTemporaryDirectories);

function withTinyBudget(level = KEYED_SUSPENSION_LEVEL): LoneMachine {
  const member = new LoneMachine();
  member.raise(level);
  member.write('config', 'set', 'busy-reply-threshold', '1');
  member.machine.settings.luaTimeLimitMin = 1;
  return member;
}

function outcomeOf(reply: Reply): Reply {
  return reply instanceof ErrorReply ? (/stopped|suspended/.exec(reply.text)?.[0] ?? reply) : reply;
}

/** Applies ten calls as one entry, and counts those that used up a budget. */
function countRuns(member: LoneMachine, call: (i: number) => string[] = () => ENDLESS): number {
  const replies = member.pipeline(Array.from({ length: 10 }, (_, i) => call(i)));
  return replies.filter((reply) => outcomeOf(reply) === 'stopped').length;
}

test('a suspension covers the rest of its entry, and no other script', () => {
  const replies = withTinyBudget().pipeline([ENDLESS, ENDLESS, ENDLESS, HARMLESS]);
  expect(replies.map(outcomeOf)).toEqual(['stopped', 'stopped', 'suspended', 1]);
});

test('each repeat doubles the suspension up to a limit, and a quiet period resets it', () => {
  const member = withTinyBudget();
  countRuns(member);
  for (const factor of [1, 2, 4, 8, 8]) {
    member.time += factor * FIRST_SUSPENSION_MS - 1;
    expect(countRuns(member)).toBe(0);
    member.time++;
    expect(countRuns(member)).toBe(1);
    expect(member.write(...HARMLESS)).toBe(1);
  }
  member.time += 9 * FIRST_SUSPENSION_MS;
  expect(countRuns(member)).toBe(2);
});

test('a suspension survives a snapshot, and a higher budget lifts it', async () => {
  const member = withTinyBudget();
  countRuns(member);
  await member.reload(`${temporaryDirectory()}/dump.rdb`);
  member.machine.settings.luaTimeLimitMin = 1;
  expect(countRuns(member)).toBe(0);
  member.write('config', 'set', 'busy-reply-threshold', '2');
  expect(countRuns(member)).toBe(2);
});

test('new code lifts the suspension of a function', () => {
  const member = withTinyBudget();
  const load = (body: string) =>
    member.write(
      'FUNCTION',
      'LOAD',
      'REPLACE',
      `#!lua name=l\nredis.register_function('f', function() ${body} end)`,
    );
  load(LOOP);
  expect(countRuns(member, () => ['FCALL', 'f', '0'])).toBe(2);
  load('return 1');
  expect(member.write('FCALL', 'f', '0')).toBe(1);
});

test('ever-new scripts are suspended together, while cached scripts keep running', () => {
  const member = withTinyBudget();
  member.write(...HARMLESS);
  expect(countRuns(member, (i) => ['EVAL', `${LOOP} -- ${i}`, '0'])).toBe(3);
  expect(member.write(...HARMLESS)).toBe(1);
});

test('many cached endless scripts suspend all scripts except those of queues', () => {
  const member = withTinyBudget();
  const call = (i: number) => [
    'EVALSHA',
    member.write('SCRIPT', 'LOAD', `${LOOP} -- ${i}`) as string,
    '0',
  ];
  expect(countRuns(member, call)).toBe(4);
  expect(member.write('EVAL', 'return 1', '1', 'app:{mail}:seq')).toBe(1);
});

test.each([
  ['app:{mail}:seq', 10],
  ['app:{cluster}:lock:a', 10],
  ['mail:{l}:step:smtp-1.0', 10],
  ['{order}:lock', 2],
])('with the first key %s, an endless script runs %i times', (key, runs) => {
  expect(countRuns(withTinyBudget(), () => ['EVAL', LOOP, '1', key])).toBe(runs);
});

test('a script is not blamed for the budget that its transaction has used', () => {
  const member = withTinyBudget();
  const calls = Array<string[]>(100).fill(['EVAL', 'for i = 1, 5000 do end return 1', '0']);
  for (let i = 0; i < 3; i++)
    expect((member.transaction(calls) as Reply[]).map(outcomeOf)).toContain('stopped');
  expect(member.write(...calls[0]!)).toBe(1);
});

test('read-only calls are suspended on their node, without affecting `apply`', () => {
  const member = withTinyBudget();
  const { stateDigest } = member;
  const outcomes = [1, 2, 3].map(() => outcomeOf(member.read('EVAL_RO', LOOP, '0')));
  expect(outcomes).toEqual(['stopped', 'stopped', 'suspended']);
  expect(member.stateDigest).toBe(stateDigest);
  expect(countRuns(member)).toBe(2);
});

test('at an earlier level every logged call runs', () => {
  const member = withTinyBudget(SCRIPT_SUSPENSION_LEVEL - 1);
  expect(countRuns(member)).toBe(10);
});

test('a library that loops while it loads runs only once', () => {
  const member = withTinyBudget();
  const load = () => member.write('FUNCTION', 'LOAD', `#!lua name=l\n${LOOP}`);
  const first = load();
  expect(first).toMatchObject({ text: expect.stringContaining('FUNCTION LOAD timeout') });
  const runs = vi.spyOn(LuaVm.prototype, 'restore');
  expect(load()).toEqual(first);
  expect(runs).not.toHaveBeenCalled();
  runs.mockRestore();
});

describe('one script for many queues', () => {
  const SCRIPT = 'while ARGV[1] do end return 1';
  const healthy = (key: string, script = SCRIPT) => ['EVAL', script, '1', key];
  const stuck = (key: string, script = SCRIPT) => [...healthy(key, script), 'forever'];
  const outcomes = (member: LoneMachine, ...calls: string[][]) =>
    member.pipeline(calls).map(outcomeOf);

  function withCachedScript(level?: number): LoneMachine {
    const member = withTinyBudget(level);
    member.write('SCRIPT', 'LOAD', SCRIPT);
    return member;
  }

  test.each([
    ['short', ''],
    ['long and binary', '\xff\0"'.repeat(100)],
  ])('is suspended only for the key that exhausts it: %s keys', async (_kind, prefix) => {
    const member = withCachedScript();
    expect(countRuns(member, () => stuck(`${prefix}a`))).toBe(2);
    const { stateDigest } = member;
    await member.reload(`${temporaryDirectory()}/dump.rdb`);
    member.machine.settings.luaTimeLimitMin = 1;
    expect(member.stateDigest).toBe(stateDigest);
    const calls = [healthy(`${prefix}a`), healthy(`${prefix}b`)];
    expect(outcomes(member, ...calls)).toEqual(['suspended', 1]);
    expect(member.writeOwn(3, ...healthy(`${prefix}a`))).toBe(1);
  });

  test('one key does not suspend the others, however often it is stopped', () => {
    const member = withCachedScript();
    for (const factor of [1, 2, 4, 8, 8, 8]) {
      expect(countRuns(member, () => stuck('a'))).toBeGreaterThan(0);
      expect(member.write(...healthy(`new-${member.time}`))).toBe(1);
      member.time += factor * FIRST_SUSPENSION_MS;
    }
  });

  test('ever-new keys suspend it, except for keys on which it has completed', async () => {
    const member = withCachedScript();
    member.write(...healthy('known'));
    await member.reload(`${temporaryDirectory()}/dump.rdb`);
    member.machine.settings.luaTimeLimitMin = 1;
    expect(countRuns(member, (i) => stuck(`key-${i}`))).toBe(4);
    expect(outcomes(member, healthy('known'), healthy('new'), HARMLESS)).toEqual([
      1,
      'suspended',
      1,
    ]);
  });

  test('keys on which it has completed cannot keep the shard busy either', () => {
    const member = withCachedScript();
    for (let i = 0; i < 20; i++) member.write(...healthy(`key-${i}`));
    expect(countRuns(member, (i) => stuck(`key-${i}`))).toBe(8);
    expect(outcomes(member, healthy('key-19'))).toEqual(['suspended']);
  });

  test('several scripts that are stopped on one queue spare the other queues', () => {
    const member = withCachedScript();
    const scripts = [0, 1, 2, 3].map((i) => `${SCRIPT} -- ${i}`);
    for (const script of scripts) member.write('SCRIPT', 'LOAD', script);
    member.write(...healthy('known'));
    member.pipeline(scripts.map((script) => stuck('backlog', script)));
    expect(outcomes(member, healthy('known'), healthy('new'))).toEqual([1, 'suspended']);
  });

  test('the list of completions is bounded, and reads do not change it', () => {
    const member = withCachedScript();
    member.pipeline(Array.from({ length: 1000 }, (_, i) => healthy(`key-${i}`)));
    for (let i = 0; i < 200; i++) member.pipeline([0, 1].map(() => healthy('a', `return ${i}`)));
    member.pipeline(Array.from({ length: 1000 }, (_, i) => healthy(`key-${i}`)));
    const scripts = member.machine.scripting!.running.completions.dump();
    expect(scripts).toHaveLength(128);
    expect(scripts.at(-1)!.flat().length).toBeLessThanOrEqual(256);
    const { stateDigest } = member;
    expect(member.read('EVAL_RO', SCRIPT, '1', 'other')).toBe(1);
    expect(member.stateDigest).toBe(stateDigest);
  });

  test('a suspension of the earlier level covers all keys, even after the level rises', () => {
    const member = withCachedScript(SCRIPT_SUSPENSION_LEVEL);
    member.write(...healthy('known'));
    expect(countRuns(member, (i) => stuck(`key-${i}`))).toBe(2);
    member.raise(KEYED_SUSPENSION_LEVEL);
    expect(outcomes(member, healthy('known'))).toEqual(['suspended']);
  });
});
