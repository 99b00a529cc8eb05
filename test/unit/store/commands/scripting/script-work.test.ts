// Script work accounting. Commands are charged per element, so that a runaway script exhausts its
// budget while typical scripts finish. `npm run tool -- bench-scripts` compares the charges with
// real time.

import { beforeAll, describe, expect, it } from 'vitest';
import { FEATURE_LEVEL } from '../../../../../src/store/commands/spec.js';
import { WORK_PER_MS } from '../../../../../src/store/keyspace/work.js';
import type { ErrorReply, Reply } from '../../../../../src/store/resp/reply.js';
import { LoneMachine } from '../../../../harness/lone-machine.js';
import { sampleOf } from '../../../../harness/scale.js';

const SIZE = 50_000;
/** The default script budget. */
const BUDGET = 5000 * WORK_PER_MS;
const FILL = `
for i = 1, ${SIZE} do
  redis.call('RPUSH', 'list', 'element:' .. i)
  redis.call('SADD', 'set', 'member:' .. i)
  redis.call('HSET', 'hash', 'field:' .. i, i)
  redis.call('ZADD', 'zset', i, 'member:' .. i)
end
redis.call('SETRANGE', 'string', ${20 * SIZE}, 'x')
redis.call('SET', 'text', string.rep('ab', 400))
redis.call('SELECT', 1)
for i = 1, ${SIZE} do redis.call('SET', 'key:' .. i, i) end`;

const member = new LoneMachine();

/** Runs a script. Returns its reply and the work that was counted. */
function run(script: string): { reply: Reply; work: number } {
  const before = member.machine.work;
  const reply = member.write('eval', script, '0');
  return { reply, work: member.machine.work - before };
}

// CI runs this file at a low priority, and its --testTimeout does not apply to hooks.
beforeAll(() => {
  expect(run(FILL).reply).toBeNull();
}, 3_600_000);

/** Commands that traverse a whole collection but return a small reply. */
const TRAVERSING_COMMANDS: readonly string[] = [
  "'LPOS', 'list', 'nope'",
  "'LREM', 'list', 0, 'nope'",
  "'LREM', 'list', -1, 'nope'",
  "'LINSERT', 'list', 'BEFORE', 'nope', 'x'",
  "'COPY', 'list', 'a', 'REPLACE'",
  "'COPY', 'hash', 'a', 'REPLACE'",
  "'SORT', 'list', 'ALPHA', 'LIMIT', 0, 1",
  "'SORT', 'set', 'BY', 'nosort', 'STORE', 'a'",
  "'SUNIONSTORE', 'a', 'set'",
  "'SINTERSTORE', 'a', 'set', 'set'",
  "'SINTERCARD', 2, 'set', 'set'",
  "'SDIFFSTORE', 'a', 'set', 'b'",
  "'ZUNIONSTORE', 'a', 1, 'set'",
  "'ZINTERCARD', 2, 'zset', 'set'",
  "'ZDIFFSTORE', 'a', 2, 'zset', 'set'",
  "'ZRANGESTORE', 'a', 'zset', 0, -1",
  "'SSCAN', 'set', 0, 'COUNT', 1000000, 'MATCH', 'x*'",
  "'HSCAN', 'hash', 0, 'COUNT', 1000000, 'MATCH', 'x*'",
  "'ZSCAN', 'zset', 0, 'MATCH', 'x*'",
  "'BITCOUNT', 'string'",
  "'BITPOS', 'string', 1",
  "'BITOP', 'NOT', 'a', 'string'",
  "'LCS', 'text', 'text', 'LEN'",
  "'DUMP', 'set'",
];

describe('a command in a script', () => {
  it('is charged its real cost from feature level 3, and the legacy cost below it', () => {
    const keys = "redis.call('SELECT', 1) redis.call('KEYS', 'x*')";
    const copy = "redis.call('COPY', 'stream', 'a', 'REPLACE')";
    const fill = `for i = 1, 5000 do redis.call('XADD', 'stream', i, 'f', '') end
      redis.call('XGROUP', 'CREATE', 'stream', 'g', 0)
      redis.call('XREADGROUP', 'GROUP', 'g', 'c', 'COUNT', 5000, 'STREAMS', 'stream', '>')`;
    const other = new LoneMachine();
    const costOf = (script: string): number => {
      const before = other.machine.work;
      expect(other.write('eval', script, '0')).toBeNull();
      return other.machine.work - before;
    };
    costOf(`redis.call('SELECT', 1) for i = 1, 5000 do redis.call('SET', 'key:' .. i, i) end`);
    costOf(fill);
    const before = [keys, copy].map(costOf);
    other.raise(3);
    const after = [keys, copy].map(costOf);
    expect(before[0]).toBeLessThan(10 * 5000);
    expect(after[0]).toBeGreaterThan(40 * 5000);
    expect(after[1]).toBeGreaterThan(3 * before[1]!);
  });

  it.each(sampleOf(TRAVERSING_COMMANDS))('is charged for each element: %s', (words) => {
    expect(run(`redis.call(${words})`).work).toBeGreaterThanOrEqual(SIZE);
  });

  it.each(["'KEYS', 'x*'", "'SCAN', 0, 'MATCH', 'x*'", "'RANDOMKEY'"])(
    'is charged for each key: %s',
    (words) => {
      const { work } = run(`redis.call('SELECT', 1) redis.call(${words})`);
      expect(work).toBeGreaterThanOrEqual(SIZE);
    },
  );

  it('is charged for the elements before a position in a listpack', () => {
    member.write('config', 'set', 'list-max-listpack-size', '-5');
    run("for i = 1, 20000 do redis.call('RPUSH', 'packed', '') end");
    const [first, middle] = [0, 10_000].map((i) => run(`redis.call('LINDEX', 'packed', ${i})`));
    member.write('config', 'set', 'list-max-listpack-size', '-2');
    expect(middle!.work - first!.work).toBeGreaterThan(2000);
  });

  it('is not charged for elements that it does not read', () => {
    for (const words of [
      "'LPOS', 'list', 'element:9'",
      `'LPOS', 'list', 'element:${SIZE - 9}', 'RANK', -1`,
      "'LREM', 'list', 1, 'element:20'",
      `'LREM', 'list', -1, 'element:${SIZE - 20}'`,
      "'LINSERT', 'list', 'BEFORE', 'element:9', 'x'",
      "'SINTERCARD', 2, 'set', 'set', 'LIMIT', 5",
    ]) {
      expect(run(`redis.call(${words})`).work, words).toBeLessThan(SIZE / 2);
    }
  });
});

describe('a script', () => {
  it.each(sampleOf(TRAVERSING_COMMANDS))('is aborted when its budget runs out: %s', (words) => {
    member.write('config', 'set', 'busy-reply-threshold', '20');
    const one = run(`redis.call(${words})`).work;
    const { reply, work } = run(`while true do redis.call(${words}) end`);
    member.write('config', 'set', 'busy-reply-threshold', '5000');
    expect((reply as ErrorReply).text).toMatch(/busy-reply-threshold allows and was stopped/);
    expect(work).toBeGreaterThan(20 * WORK_PER_MS - 1);
    expect(work).toBeLessThan(20 * WORK_PER_MS + one + 10_000);
  });

  it('has enough budget for a million cheap commands', () => {
    const calls = [
      "redis.call('INCR', 'n')",
      "redis.call('SET', 'key:' .. i, 'value:' .. i)",
      "redis.call('HSET', 'h', 'field:' .. i, i)",
      "redis.call('ZADD', 'z', i, 'member:' .. i)",
      "redis.call('EXPIRE', 'key:' .. i, 100)",
    ];
    for (const call of calls) {
      const { reply, work } = run(`for i = 1000001, 1010000 do ${call} end return 'done'`);
      expect(reply).toBe('done');
      expect(100 * work, call).toBeLessThan(1.2 * BUDGET);
    }
  });

  it.each([
    ['while true do end', 15],
    ["while true do redis.call('GET', 'k') end", 15],
    ["while true do redis.call('INCR', 'n') end", 15.5],
    ["while true do pcall(error, 'x') end", 15],
    ["redis.call('INCR', 'n') while true do end", 15],
  ])('is stopped after its overtime, or later if it keeps writing: %s', (script, times) => {
    const current = new LoneMachine();
    current.raise(FEATURE_LEVEL);
    current.machine.settings.luaTimeLimitMin = 10;
    for (const [threshold, ms] of [
      [1, 10],
      [15, 15],
    ]) {
      current.write('config', 'set', 'busy-reply-threshold', String(threshold));
      const before = current.machine.work;
      const reply = current.write('eval', script, '0');
      expect((reply as ErrorReply).text).toMatch(/was stopped/);
      expect((current.machine.work - before) / WORK_PER_MS / ms!).toBeCloseTo(times, 1);
    }
  });

  it('is charged for raising Lua errors, which is slow', () => {
    const old = run("for i = 1, 1000 do pcall(error, 'x') end").work;
    const current = new LoneMachine();
    current.raise(FEATURE_LEVEL);
    current.write('eval', "for i = 1, 1000 do pcall(error, 'x') end", '0');
    expect(current.machine.work).toBeGreaterThan(2 * old);
  });

  it('has enough budget for KEYS and DEL over 300,000 keys', () => {
    const { reply, work } = run(
      `redis.call('SELECT', 1) local n = 0
       for _, key in ipairs(redis.call('KEYS', 'key:*')) do n = n + redis.call('DEL', key) end
       return n`,
    );
    expect(reply).toBe(SIZE);
    expect((300_000 / SIZE) * work).toBeLessThan(1.2 * BUDGET);
  });
});

it('emits longScript once for a long script and never for a short one', () => {
  let announced = 0;
  member.machine.on('longScript', () => announced++);
  run("redis.call('PING')");
  expect(announced).toBe(0);
  run("for i = 1, 200 do redis.call('LPOS', 'list', 'nope') end");
  expect(announced).toBe(1);
});

it('emits longScript while a script that calls no command still runs', () => {
  const sizes: number[] = [];
  const alone = new LoneMachine();
  alone.machine.on('longScript', () => sizes.push(alone.machine.keyspace.size));
  alone.write('EVAL', "for i = 1, 1e7 do end redis.call('SET', 'done', 1)", '0');
  expect([sizes, alone.machine.keyspace.size]).toEqual([[0], 1]);
});

it('array replies cost less from feature level 4, with unchanged results', () => {
  const script = `local cleared = {1, ok = 'x'}; cleared.ok = nil
    return {{}, {1, {2}}, {3, err = 'ERR no'}, {ok = 'yes', a = 1, b = 2}, {[1] = 4}, cleared}`;
  const [released, current] = [3, 4].map((level) => {
    const one = new LoneMachine();
    one.raise(level);
    const before = one.machine.work;
    return { reply: one.write('eval', script, '0'), work: one.machine.work - before };
  });
  expect(current!.reply).toEqual([[], [1, [2]], { text: 'ERR no' }, { text: 'yes' }, [4], [1]]);
  expect(current!.reply).toStrictEqual(released!.reply);
  expect(current!.work).toBeLessThan(released!.work);
});
