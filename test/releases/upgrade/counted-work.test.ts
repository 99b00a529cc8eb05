// A replay must stop a script at the step at which the release that logged it did. These tests
// compare replies and counted work with the recordings of each release.

import { describe, expect, it } from 'vitest';
import { featureLevelOf } from '../../../src/base/feature-levels.js';
import { Rng } from '../../../src/store/base/rng.js';
import { dataRows } from '../../../src/store/commands/registry.js';
import { fixtureFor, randomCall } from '../../harness/every-write.js';
import { FLUSH_WORK, RecordedMember } from './recorded-member.js';
import { recordedReleases } from './recording.js';

/** The last of `levels` is the highest feature level that the release supports. */
const RELEASES = recordedReleases('0.3.0').map((release) => ({
  release,
  levels: release === '0.3.0' ? [2, 3] : [featureLevelOf(release)!],
}));
const CALLS_PER_COMMAND = 8;

/** Syntax of level 4. Both versions refuse it at level 3, which other tests check. */
const LEVEL_4_OPTION = /^(?:KEEPREF|DELREF|ACKED|IFNE|IFDEQ|IFDNE)$/;

/** By command group, a call that adds element `i` to the key. */
const ADD_ELEMENT: Record<string, string> = {
  string: "'APPEND', key, 'some text'",
  bitmap: "'SETBIT', key, 100 * i, 1",
  generic: "'RPUSH', key, i",
  list: "'RPUSH', key, i",
  set: "'SADD', key, 'm' .. i",
  hash: "'HSET', key, 'f' .. i, i",
  'sorted-set': "'ZADD', key, i % 3, 'm' .. i",
  hyperloglog: "'PFADD', key, i",
  geo: "'GEOADD', key, i / 1000, 0, 'm' .. i",
  stream: "'XADD', key, '3-' .. i, 'f', i",
};

const PROGRAMS = [
  'local sum = 0; for i = 1, 2000 do sum = sum + i % 7 end; return sum',
  "return {1, 'a', {2.5, {}}, {ok = 'fine'}, {err = 'ERR no'}, {double = 1.5}, {3, other = 4}}",
  'return {map = {a = 1, b = {set = {c = true}}}}',
  "local t = {}; for i = 1, 3000 do t[{}] = ('x'):rep(i) end; return #select(2, next(t))",
  "return {tostring({}), collectgarbage('count'), string.format('%5.2f %q', 1 / 3, 'a\\n')}",
  "return {pcall(error, {1}), pcall(redis.call, 'nope'), pcall(redis.call, {})}",
  'return nothing.here',
  `local all = {}; for i = 1, 500 do
    getmetatable(newproxy(true)).__gc = function() cjson.encode(1) end
    all[i] = cjson.encode(('a'):rep(i))
  end; return redis.sha1hex(table.concat(all))`,
  "return ('ab'):rep(50000):gsub('b', 'cc')",
  "return #redis.call('ECHO', ('x'):rep(2 ^ 10):rep(2 ^ 13))",
  "return cmsgpack.unpack(cmsgpack.pack({1, 'a', {b = 2}})), struct.pack('>i2', bit.bxor(1, 2))",
  'cjson.encode_number_precision(3); return cjson.encode({1234, 999, 1 / 3})',
  "return cjson.encode({1234, {a = 'b/\\n', [2] = false}, cjson.null})",
  "local s = ('a'):rep(70000); return #cjson.decode(cjson.encode({s, s .. '/', s:sub(-2000)}))",
  "return cjson.encode(cjson.decode(' [ 1 ,\\r\\n{ } ] ')), cjson.decode(12), pcall(cjson.decode, '')",
  'return coroutine.wrap(function() coroutine.yield(redis.call("ECHO", 12.5)) end)()',
];

const CALLS_WITH_GARBAGE = [
  "cjson.encode({['k' .. i] = i})",
  "cjson.encode({{'v' .. i}, {[i + 0.5] = {}}})",
  `cjson.decode('{"k' .. i .. '":["a",{"b":"c' .. i .. '"}]}')`,
  "cmsgpack.unpack(cmsgpack.pack({['k' .. i] = {i}}))",
  "redis.call('MGET', 'k' .. i, i)",
  "redis.pcall('ECHO', 'k' .. i, {})",
];

const JSON_PIECES = [
  ...'{ } [ ] : , , " " \\ \\n \\u00e9 0 007 12 -3 1.5 e2 x true null \0 \t \v \xff'.split(' '),
  '999999999999999',
  '9007199254740993',
  'a'.repeat(31),
];

/** For each data command of a level, some random calls and the commands that create their keys. */
function drawRounds(level: number): { setup: string[][]; call: string[] }[] {
  const rng = new Rng(1);
  const commands = dataRows.filter((row) => row.level <= level && !row.flags.includes('noscript'));
  const rounds = commands.flatMap((command) =>
    Array.from({ length: CALLS_PER_COMMAND }, (_, round) => {
      const setup = fixtureFor(command, 't');
      const grow = ADD_ELEMENT[command.group];
      if (round % 4 === 0 && grow !== undefined) {
        const script = `local key = KEYS[1]; for i = 1, 150 do redis.call(${grow}) end`;
        setup.push(['EVAL', script, '1', setup[0]![1]!]);
      }
      return { setup, call: randomCall(command, 't', rng) };
    }),
  );
  return rounds.filter(({ call }) => level >= 4 || !call.some((word) => LEVEL_4_OPTION.test(word)));
}

describe.each(RELEASES)(
  'replies and counted work equal those of $release',
  ({ release, levels }) => {
    it('for every data command that a script can call, on small and large values', () => {
      const { run, runInScript, recording, level } = new RecordedMember(release, 'commands');
      const rounds = recording.value('rounds', () => drawRounds(level));
      expect(rounds.length).toBeGreaterThan(180 * (CALLS_PER_COMMAND - 1));
      for (const { setup, call } of rounds) {
        run('FLUSHDB');
        for (const args of setup) run(...args);
        runInScript(...call);
        if (level >= 4) runInScript('INFO');
      }
    });

    it.each(levels)('for the interpreter and its libraries at level %i', (level) => {
      const { run } = new RecordedMember(release, `interpreter at ${level}`, level);
      for (const program of PROGRAMS) {
        const script = `local result = (function() ${program} end)(); ${FLUSH_WORK}; return result`;
        const first = run('EVAL', script, '0');
        expect(first.work).toBeGreaterThan(0);
        expect(run('EVAL', script, '0')).toEqual(first);
      }
    });

    it.each(['', "redis.call('INCR', 'n')", 'pcall(error)', 'cjson.encode({{}})'])(
      'for an endless loop with the body "%s"',
      (body) => {
        const { run } = new RecordedMember(release, `loop of ${body}`, 2);
        run('CONFIG', 'SET', 'busy-reply-threshold', '1');
        const { reply } = run('EVAL', `while true do ${body} end`, '0');
        expect(reply).toContain('was stopped');
        run('GET', 'n');
      },
    );

    // Lua's collector also marks what a library function has left above the top of the stack.
    it.each(levels)('when garbage is collected after library calls at level %i', (level) => {
      const { run } = new RecordedMember(release, `garbage at ${level}`, level);
      for (const call of CALLS_WITH_GARBAGE) {
        for (const count of [100, 300, 1000]) {
          const script = `
          for i = 1, ${count} do local result = ${call}; local garbage = {} end
          local largeFrame = {1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12}
          ${FLUSH_WORK}; return tostring({}) .. collectgarbage('count')`;
          expect(run('EVAL', script, '0').reply).toContain('table');
        }
      }
    });

    it.each([600, 5000])('for searches in a list of %i elements', (length) => {
      const { run, runInScript } = new RecordedMember(release, `searches in ${length}`);
      const rng = new Rng(3);
      const number = (below: number): string => String(rng.below(below));
      run('EVAL', `for i = 1, ${length} do redis.call('RPUSH', 'list', i % 290) end`, '0');
      for (let round = 0; round < 100; round++) {
        const rank = String(rng.below(7) - 3);
        const options = ['RANK', rank, 'COUNT', number(3), 'MAXLEN', number(2 * length)];
        runInScript('LPOS', 'list', number(320), ...options);
        runInScript('LINSERT', 'list', 'AFTER', number(320), '');
        runInScript('LREM', 'list', rank, number(320));
      }
    });

    it('for functions', () => {
      const { run } = new RecordedMember(release, 'functions');
      for (const program of PROGRAMS) {
        const code = `#!lua name=lib\nredis.register_function('f', function() ${program} end)`;
        expect(run('FUNCTION', 'LOAD', 'REPLACE', code).reply).toContain('lib');
        run('FCALL', 'f', '1', 'key', 'argument');
      }
    });

    it('for valid and invalid JSON', () => {
      const { run } = new RecordedMember(release, 'JSON');
      const rng = new Rng(2);
      const script = `local ok, value = pcall(cjson.decode, ARGV[1]); ${FLUSH_WORK}
      return {cjson.encode(value), ok and value}`;
      const piece = () => JSON_PIECES[rng.below(JSON_PIECES.length)];
      for (let round = 0; round < 300; round++) {
        const text = Array.from({ length: 1 + rng.below(4) }, piece).join('');
        for (const json of [text, `[${text}]`, `{"${text}":1}`]) run('EVAL', script, '0', json);
      }
    });
  },
);

it.each(recordedReleases('0.4.0'))('snapshots and digests equal those of %s', (release) => {
  const member = new RecordedMember(release, 'snapshot of scripts');
  for (const program of PROGRAMS) member.run('SCRIPT', 'LOAD', program);
  member.run('EVAL', `redis.call('MSET', 1, 1, 2, 2) --${'"\xff'.repeat(20_000)}`, '0');
  member.run('EVAL', PROGRAMS[0]!, '0');
  member.run('FUNCTION', 'LOAD', "#!lua name=l\nredis.register_function('f', function() end)");
  member.run('DEL', '1');
  member.snapshot();
});
