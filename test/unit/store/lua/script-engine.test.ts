// The script engine alone: runs do not affect each other, the same run always has the same result,
// and no script can make it hang or fail.

import { describe, expect, it } from 'vitest';
import { COMPACT_IMAGE_LEVEL, STRICT_LUA_LEVEL } from '../../../../src/base/feature-levels.js';
import { sha1Hex } from '../../../../src/store/base/sha1.js';
import { FEATURE_LEVEL } from '../../../../src/store/commands/spec.js';
import type { RunHandlers } from '../../../../src/store/lua/lua-engine.js';
import { DATA_START } from '../../../../src/store/lua/lua-vm.js';
import { ScriptEngine } from '../../../../src/store/lua/script-engine.js';
import { sampleOf } from '../../../harness/scale.js';
import { interpreter } from './interpreter.js';

interface Outcome {
  readonly kind: string;
  readonly text: string;
  /** Fuel left at the end of the run. */
  readonly fuel: number;
}

/** About a second, and enough to use up the memory. */
const FUEL = 50_000_000;

class ScriptRunner {
  readonly engine: ScriptEngine;

  constructor(level = FEATURE_LEVEL) {
    this.engine = new ScriptEngine(interpreter, [], level);
  }

  run(
    script: string,
    keys: readonly string[] = [],
    args: readonly string[] = [],
    fuel = FUEL,
  ): Outcome {
    const image = this.engine.compile(sha1Hex(script), script);
    if (typeof image === 'string') return { kind: 'compile', text: image, fuel: 0 };
    const { vm } = this.engine;
    this.engine.random.startFrom(() => 7);
    const outcome = (kind: string, state: number): Outcome => {
      if (kind === 'failure') vm.rawGetField(state, -1, 'err');
      return { kind, text: vm.toText(state, -1) ?? '', fuel: vm.fuel };
    };
    const handlers: RunHandlers<Outcome> = {
      value: (state) => outcome('value', state),
      failure: (state) => {
        const plain = vm.toText(state, -1);
        return plain === null
          ? outcome('failure', state)
          : { kind: 'plain', text: plain, fuel: vm.fuel };
      },
      stopped: (reason) => ({ kind: reason, text: '', fuel: 0 }),
    };
    return this.engine.run(image, { keys, args, fuel }, handlers);
  }
}

describe('a run', () => {
  it('of a script leaves the constants in Lua VM memory (below DATA_START) unchanged', () => {
    const bench = new ScriptRunner();
    const constants = () => bench.engine.vm.memory.bytes.toString('hex', 0, DATA_START);
    const before = constants();
    const script = `
      for _, name in ipairs({'sin', 'log', 'exp', 'sqrt', 'frexp'}) do math[name](-1e300) end
      pcall(loadstring('error({})')); collectgarbage()
      return ('%g %s'):format(tonumber('1e999'), tostring('a' < 'b')):upper()`;
    expect(bench.run(script).text).toBe('INF TRUE');
    expect(constants()).toBe(before);
  });

  it('keeps all 256 bytes in keys, arguments, literals and results', () => {
    const bench = new ScriptRunner();
    const bytes = Array.from({ length: 256 }, (_, i) => String.fromCharCode(i)).join('');
    expect(bench.run('return KEYS[1] .. ARGV[1]', [bytes], [bytes]).text).toBe(bytes + bytes);
    const built = 'local t = {} for i = 0, 255 do t[#t + 1] = string.char(i) end ';
    expect(bench.run(`${built} return table.concat(t)`).text).toBe(bytes);
    const long = bytes.repeat(1000);
    expect(bench.run('return ARGV[1]', [], [long]).text).toBe(long);
  });

  it('does not affect the next run', () => {
    const bench = new ScriptRunner();
    const probe = 'return leak';
    const before = bench.run('return ("x"):rep(2) .. tostring(rawget(getfenv(0), "leak"))');
    bench.run('getmetatable("").__index = { rep = function() return "stolen" end }');
    bench.run('setfenv(0, { leak = 1 }) getmetatable("").__index.rep = nil');
    bench.run('local g = getfenv(pcall) g.leak = "yes" g.tostring = nil');
    bench.run('while true do end');
    expect(bench.run('return ("x"):rep(2) .. tostring(rawget(getfenv(0), "leak"))')).toEqual(
      before,
    );
    expect(bench.run(probe).kind).toBe('failure');
  });

  it('does not depend on earlier runs: addresses, table order, memory and fuel are the same', () => {
    const fresh = new ScriptRunner();
    const used = new ScriptRunner();
    for (let i = 0; i < 50; i++) {
      used.run(`local t = {} for i = 1, ${i * 97} do t[i] = {} end return #t`);
    }
    used.run('local t = {} while true do t[#t + 1] = {} end');
    used.run('return string.rep("x", 1e7)');
    const scripts = [
      'return tostring({}) .. tostring(function() end) .. tostring(coroutine.create(print0 or type))',
      'local t, r = {}, {} for i = 1, 100 do t[{}] = i end for _, v in pairs(t) do r[#r + 1] = v end ' +
        'return table.concat(r, ",")',
      'local t = {} for i = 1, 1000 do t[i] = {i} end return collectgarbage("count") .. gcinfo()',
      'return math.random() .. math.random(100)',
      'local n = 0 local ok, e = pcall(function() local t = {} while true do n = n + 1 ' +
        't[n] = string.rep("x", 1000) .. n end end) return n .. tostring(e)',
    ];
    for (const script of scripts) expect(used.run(script), script).toEqual(fresh.run(script));
  });

  it('costs the same fuel for the same steps, and more for more steps', () => {
    const bench = new ScriptRunner();
    const loop = (count: number): number =>
      bench.run(`local s = 0 for i = 1, ${count} do s = s + i end return s`).fuel;
    expect(loop(1000)).toBe(loop(1000));
    expect(loop(1000)).toBeGreaterThan(loop(2000));
  });
});

it('the metatables of read-only tables are writable only below feature level 3', () => {
  const runner = new ScriptRunner();
  const script = 'getmetatable(_G).__index = {} return "changed"';
  expect(runner.run(script).text).toMatch(/Attempt to modify a readonly table/);
  expect(runner.run('getmetatable(string).__index = {}').text).toMatch(/readonly table/);
  expect(new ScriptRunner(STRICT_LUA_LEVEL - 1).run(script).text).toBe('changed');
});

describe('hostile scripts', () => {
  const endlessScripts: readonly string[] = [
    'while true do end',
    'while true do pcall(function() while true do end end) end',
    'return string.rep("a", 100):find(string.rep("a?", 100) .. "b")',
    'return string.rep("a", 30000):find(".-.-.-.-b")',
    'local co = coroutine.wrap(function() while true do end end) co()',
    'local p = newproxy(true) getmetatable(p).__gc = function() while true do end end p = nil ' +
      'collectgarbage()',
    'local t = {} for i = 1, 1e5 do t[i] = i end while true do table.insert(t, 1, 0) end',
    'local a = string.rep("x", 1e6) local b, c = a .. "y", a .. "z" while b < c do end',
    'while true do cjson.encode({1, 2, 3}) end',
    'while true do pcall(cjson.decode, string.rep("[", 1000)) end',
    'while true do cmsgpack.pack({1, 2, 3}) end',
    'while true do struct.pack("i", 1) end',
    'while true do math.random() end',
    'while true do struct.pack("c" .. 2 ^ 30, "x") end',
    'return string.rep("x", 1e9)',
  ];
  it.each(sampleOf(endlessScripts))('are stopped: %s', (script) => {
    const outcome = new ScriptRunner().run(script, [], [], FUEL / 10);
    expect(outcome).toEqual({ kind: 'fuel', text: '', fuel: 0 });
  });

  it('are stopped if they keep catching out-of-memory errors', () => {
    const exhaustMemory = 'for i = 1, 1e9 do t[#t + 1] = {} end';
    const { kind } = new ScriptRunner().run(
      `local t = {} while true do pcall(function() ${exhaustMemory} end) end`,
    );
    expect(kind).toBe('fuel');
  });

  it('can catch the error when memory runs out, and continue', () => {
    const bench = new ScriptRunner();
    const exhaustMemory = 'local s = "x" for i = 1, 40 do s = s .. s end';
    expect(bench.run(exhaustMemory)).toMatchObject({ kind: 'plain', text: 'not enough memory' });
    const caught = `return tostring(select(2, pcall(function() ${exhaustMemory} end)))`;
    expect(bench.run(caught)).toMatchObject({ kind: 'value', text: 'not enough memory' });
    expect(bench.run('return "fine"').text).toBe('fine');
  });

  it('get an error for deep recursion, always at the same depth', () => {
    const bench = new ScriptRunner();
    const depths = [
      'local d = 0 local function f() d = d + 1 pcall(f) end f() return d',
      'local d = 0 local function f() d = d + 1 coroutine.resume(coroutine.create(f)) end f() return d',
      'local d = 0 local function f() d = d + 1 string.gsub("a", "a", f) end pcall(f) return d',
      'local d = 0 local function f() d = d + 1 return 1 + f() end pcall(f) return d',
    ];
    const results = depths.map((script) => Number(bench.run(script).text));
    expect(results).toEqual(depths.map((script) => Number(new ScriptRunner().run(script).text)));
    expect(results.every((depth) => depth > 150)).toBe(true);
    expect(bench.run('return string.rep("a", 400):find(string.rep("a?", 400))').kind).toBe('value');
    const deep = 'return pcall(string.find, string.rep("a", 9000), string.rep("a?", 9000))';
    expect(bench.run(deep).kind).toBe('depth');
    expect(bench.run('return "fine"').text).toBe('fine');
  });

  it('have their pattern depth reset after an invalid pattern', () => {
    const script =
      'for i = 1, 5000 do pcall(string.find, "aaaa", "a?a?a?[") end return string.find("aa", "a?a?")';
    expect(new ScriptRunner().run(script).kind).toBe('value');
  });

  it('cannot load precompiled code', () => {
    const script = 'return select(2, loadstring(string.dump(function() end)))';
    expect(new ScriptRunner().run(script).text).toContain('unexpected symbol');
    expect(new ScriptRunner().run('\x1bLua').kind).toBe('compile');
  });
});

describe('a compact image', () => {
  const plain = new ScriptRunner(COMPACT_IMAGE_LEVEL - 1);
  const compact = new ScriptRunner(COMPACT_IMAGE_LEVEL);

  it('of Lua VM memory is at least 20 percent smaller than the plain image', () => {
    for (const bench of [plain, compact]) bench.run('return 1');
    expect(compact.engine.imageBytes).toBeLessThan(0.8 * plain.engine.imageBytes);
  });

  it.each([
    ['names and lines in errors', 'local up\nreturn (function()\nreturn up.x end)()', /:3: .*'up'/],
    [
      'empty input that an earlier run changed',
      'ARGV[#ARGV + 1] = 1 return #KEYS .. #ARGV',
      /^01$/,
    ],
    ['read-only globals', 'x = 1', /readonly table/],
    ['a long constant', `return #'${'x'.repeat(70_000)}'`, /^70000$/],
    ['a long constructor', `return #{${'1,'.repeat(60_000)}}`, /^60000$/],
    [
      'nested functions',
      `return ${'(function() return '.repeat(60)}7${' end)()'.repeat(60)}`,
      /^7$/,
    ],
  ])(
    'of Lua VM memory gives the same script result as the plain image for %s',
    (_, script, expected) => {
      expect(compact.run(script).text).toMatch(expected);
      expect(compact.run(script).text).toBe(plain.run(script).text);
    },
  );
});

it('reuses the memory of evicted scripts, and compiles them again when needed', () => {
  const runner = new ScriptRunner();
  const buffers = new Set<ArrayBufferLike>();
  for (let i = 0; i < 2000; i++) {
    const script = `return ${i}`;
    const image = runner.engine.compile(sha1Hex(script), script);
    if (typeof image === 'string') throw new Error(image);
    buffers.add(image.heap.buffer);
  }
  expect(buffers.size).toBeLessThan(600);
  for (let i = 1999; i >= 0; i -= 7) expect(runner.run(`return ${i}`).text).toBe(String(i));
});
