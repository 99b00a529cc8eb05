// All Lua code of one transaction shares one budget.

import { expect, test } from 'vitest';
import { WORK_PER_MS } from '../../../../../src/store/keyspace/work.js';
import { OK } from '../../../../../src/store/resp/reply.js';
import { LoneMachine } from '../../../../harness/lone-machine.js';

const ENDLESS = ['EVAL', 'while true do end', '0'];
const STOPPED = { text: expect.stringMatching(/busy-reply-threshold allows and was stopped/) };
const NOT_RUN = { text: expect.stringMatching(/busy-reply-threshold allows; .* not executed/) };

/** A member whose script budget is one millisecond of work. */
function withTinyBudget(level = 4): LoneMachine {
  const member = new LoneMachine();
  member.raise(level);
  member.write('config', 'set', 'busy-reply-threshold', '1');
  member.machine.settings.luaTimeLimitMin = 1;
  return member;
}

function loadSlowLibrary(name: string): string[] {
  const code = `for i = 1, 200000 do end redis.register_function('${name}', function() return 1 end)`;
  return ['FUNCTION', 'LOAD', `#!lua name=${name}\n${code}`];
}

test('endless scripts in a transaction cost as much as one', () => {
  const member = withTinyBudget();
  const replies = member.transaction([ENDLESS, ENDLESS, ENDLESS, ['SET', 'a', '1']]);
  expect(replies).toMatchObject([STOPPED, NOT_RUN, NOT_RUN, OK]);
  expect(member.machine.work).toBeLessThan(2 * WORK_PER_MS);
});

test('each script of a pipeline has its own budget', () => {
  expect(withTinyBudget().pipeline([ENDLESS, ['EVAL', 'return 1', '0']])).toMatchObject([
    STOPPED,
    1,
  ]);
});

test('read-only scripts of a transaction share a budget', () => {
  const member = withTinyBudget();
  const read = () => member.read('EVAL_RO', 'while true do end', '0');
  expect(member.machine.readTogether(() => [read(), read()])).toMatchObject([STOPPED, NOT_RUN]);
  expect(read()).toMatchObject(STOPPED);
});

test('loading a library uses the budget', () => {
  const member = withTinyBudget();
  expect(member.transaction(['a', 'b'].map(loadSlowLibrary))).toMatchObject(['a', NOT_RUN]);
  expect(member.machine.work).toBeGreaterThan(WORK_PER_MS);
});

test('FUNCTION RESTORE has one budget, and loading a snapshot has none', () => {
  const member = withTinyBudget();
  member.pipeline(['a', 'b'].map(loadSlowLibrary));
  const dump = member.read('FUNCTION', 'DUMP') as string;
  expect(member.write('FUNCTION', 'RESTORE', dump, 'FLUSH')).toMatchObject(NOT_RUN);
  member.machine.loadState(member.machine.dumpState());
  expect(member.write('FCALL', 'b', '0')).toBe(1);
});

test('a transaction is charged for switching between libraries', () => {
  const member = withTinyBudget();
  member.pipeline(['a', 'b'].map(loadSlowLibrary));
  const calls = ['a', 'a', 'b'].map((name) => ['FCALL', name, '0']);
  expect(member.transaction(calls)).toMatchObject([1, 1, NOT_RUN]);
});

test('below feature level 4 each script has its own budget, and loading is free', () => {
  const member = withTinyBudget(3);
  expect(member.transaction(['a', 'b'].map(loadSlowLibrary))).toEqual(['a', 'b']);
  expect(member.machine.work).toBe(0);
  expect(member.transaction([ENDLESS, ENDLESS])).toMatchObject([STOPPED, STOPPED]);
});
