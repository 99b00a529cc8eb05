// What calls of Lua's libraries cost, and what a script finds at each feature level.

import { expect, it } from 'vitest';
import { LIBRARY_FUEL_LEVEL } from '../../../../src/base/feature-levels.js';
import { WORK_PER_MS } from '../../../../src/store/keyspace/work.js';
import { ErrorReply } from '../../../../src/store/resp/reply.js';
import { LoneMachine } from '../../../harness/lone-machine.js';

function machineAt(level: number): LoneMachine {
  const member = new LoneMachine();
  member.raise(level);
  return member;
}

function fuelOf(level: number, script: string): number {
  const member = machineAt(level);
  const before = member.machine.work;
  expect(member.write('EVAL', script, '0')).not.toBeInstanceOf(ErrorReply);
  return member.machine.work - before;
}

// The figures are those of 0.13.0, whose members must stop a script at the same step.
it.each([
  [
    "cjson.decode(cjson.encode({ id = 'a81f', at = 1767225600123, price = 19.99, tags = { 'a', 'b' }, url = 'https://a/b' }))",
    151850,
  ],
  ["cjson.encode({ i / 7, i / 7e300, '\\1' })", 18435],
  ['cjson.decode(\'[ 0x1f,    1.2345678901234567e-9, "\\\\u00e9"]\')', 40621],
  [
    "cmsgpack.unpack(cmsgpack.pack({ id = 'a81f', at = 1767225600123, price = 19.99, tags = { 'a', 'b' }, url = 'https://a/b' }, -2 ^ 40))",
    62872,
  ],
  ["struct.unpack('>I4ds', struct.pack('>I4ds', i, i / 7, i))", 44716],
  ['bit.tohex(bit.bor(i, 2 ^ 40, 0.5))', 4665],
  ["redis.sha1hex(i) pcall(error) pcall(cjson.decode, 'x')", 105080],
  ["redis.call('INCRBYFLOAT', 'float', i / 7)", 20497],
])('%s costs what it did in the last release', (statement, fuel) => {
  expect(fuelOf(LIBRARY_FUEL_LEVEL - 1, `for i = 1, 100 do ${statement} end`)).toBe(fuel);
});

it.each([
  ['cjson.decode(x)', "string.rep('1', 9999)", 9999],
  ['cjson.decode(x)', "string.rep(' ', 9999) .. 1", 2000],
  ['pcall(cjson.decode, x)', "'\"' .. string.rep('a', 9999)", 4000],
  ['cjson.encode(x)', "string.rep('\\1', 9999)", 40_000],
  ['cjson.encode(x)', '1e-300', 200],
  ["redis.call('ECHO', x)", '1e-300', 400],
  ["redis.call('INCRBYFLOAT', 'k', x)", "'1e-4000'", 10_000],
])('%s pays for the slow input %s', (statement, input, least) => {
  const script = (count: number) => `local x = ${input} for i = 1, ${count} do ${statement} end`;
  const [none, many] = [0, 100].map((count) => fuelOf(LIBRARY_FUEL_LEVEL, script(count)));
  expect((many - none) / 100).toBeGreaterThan(least);
});

it("gives scripts and stored functions Valkey's constants once the level has risen", () => {
  const member = machineAt(LIBRARY_FUEL_LEVEL - 1);
  const code = 'return {server.SERVER_NAME, server.VALKEY_VERSION, server.VALKEY_VERSION_NUM}';
  const load = (name: string, setUp: string) =>
    member.write(
      'FUNCTION',
      'LOAD',
      `#!lua name=${name}\n${setUp} server.register_function('${name}', function() ${code} end)`,
    );
  const replies = () => [member.write('EVAL', code, '0'), member.write('FCALL', 'old', '0')];
  expect(load('old', '')).toBe('old');
  expect(replies()).toEqual([[], []]);
  member.raise(LIBRARY_FUEL_LEVEL);
  expect(replies()).toEqual(Array(2).fill(['helios', '7.2.4', 0x070204]));
  expect(load('new', 'local _ = server.VALKEY_VERSION .. server.SERVER_NAME')).toBe('new');
});

it('has room for the three million calls of INCRBYFLOAT that Valkey makes in ten seconds', () => {
  const script = "for i = 1, 1000 do redis.call('INCRBYFLOAT', 'k', 0.1) end";
  expect(3000 * fuelOf(LIBRARY_FUEL_LEVEL, script)).toBeLessThan(15 * 5000 * WORK_PER_MS);
});
