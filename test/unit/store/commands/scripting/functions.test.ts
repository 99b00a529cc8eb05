// Function libraries in the state machine: failed changes are atomic, and loading a snapshot gives
// the same state as applying the log.

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe, expect, it } from 'vitest';
import { WORK_PER_MS } from '../../../../../src/store/keyspace/work.js';
import { ImportedLibraries } from '../../../../../src/store/offline/imported-libraries.js';
import { ErrorReply, OK, type Reply } from '../../../../../src/store/resp/reply.js';
import { dumpLibraries } from '../../../../../src/store/storage/rdb/dump.js';
import { LoneMachine } from '../../../../harness/lone-machine.js';
import { temporaryDirectory } from '../../../../harness/temporary-directory.js';

const COUNTS = ['libraries_count', 3, 'functions_count', 3];
const FUNCTIONS_PART = 'helios-level-3-functions';

function errorOf(reply: Reply): string {
  return reply instanceof ErrorReply ? reply.text : `not an error: ${JSON.stringify(reply)}`;
}

function library(name: string, ...functions: readonly string[]): string {
  const registered = functions.map(
    (each) => `redis.register_function('${each}', function() return '${name}.${each}' end)`,
  );
  return `#!lua name=${name}\n${registered.join('\n')}`;
}

let member: LoneMachine;

beforeEach(() => {
  member = new LoneMachine();
  member.raise(3);
});

const librarySources = (): unknown => member.machine.dumpState().parts[FUNCTIONS_PART];

describe('a library', () => {
  it('that fails to load leaves the existing libraries unchanged', () => {
    const first = library('a', 'f', 'g');
    expect(member.write('function', 'load', first)).toBe('a');
    const bad = `${library('a', 'h')} error()`;
    const loop = `${library('a', 'h')} while true do end`;
    const exhaustsMemory = `${library('a', 'h')} local s = 'x' while true do s = s .. s end`;
    const setsGlobal = `${library('a', 'h')} t = {}`;
    for (const code of [bad, loop, exhaustsMemory, setsGlobal, library('a'), library('b', 'F')]) {
      const replaced = member.write('function', 'load', 'replace', code!);
      expect(errorOf(replaced)).toMatch(
        /^ERR (Error registering functions|No functions|Function F)/,
      );
    }
    expect(librarySources()).toEqual([first]);
    expect(member.write('fcall', 'G', '0')).toBe('a.g');
    expect(errorOf(member.write('fcall', 'h', '0'))).toBe('ERR Function not found');
  });

  it('is restored atomically with the rest of a FUNCTION RESTORE payload', () => {
    const other = new LoneMachine();
    other.raise(3);
    for (const name of ['a', 'b', 'c']) other.write('function', 'load', library(name, `f${name}`));
    const payload = other.read('function', 'dump') as string;
    const mine = library('mine', 'fc');
    member.write('function', 'load', mine);
    for (const policy of ['append', 'replace']) {
      const text = errorOf(member.write('function', 'restore', payload, policy));
      expect(text).toBe('ERR Function fc already exists');
      expect(librarySources()).toEqual([mine]);
    }
    const damaged = `${payload.slice(0, 9)}x${payload.slice(10)}`;
    expect(errorOf(member.write('function', 'restore', damaged, 'flush'))).toMatch(/checksum/);
    expect(member.write('function', 'restore', payload, 'flush')).toBe(OK);
    expect(librarySources()).toHaveLength(3);
    expect(member.write('fcall', 'fb', '0')).toBe('b.fb');
  });

  it('has its variables reset between calls', () => {
    const code = `#!lua name=a
      local n, t = 5, {}
      redis.register_function('f', function() n = n + 1 t[n] = n return {n, #t} end)`;
    member.write('function', 'load', code);
    const once = member.write('fcall', 'f', '0');
    expect(once).toEqual([6, 0]);
    expect(member.write('fcall', 'f', '0')).toEqual(once);
  });

  it('requires feature level 3', () => {
    const row = member.machine.scripting!;
    expect(row.functions.since).toBe(3);
    const old = new LoneMachine();
    expect(old.machine.fieldsAt(2)).not.toContain(FUNCTIONS_PART);
    expect(old.machine.fieldsAt(3)).toContain(FUNCTIONS_PART);
  });
});

describe('a function', () => {
  it('can be loaded after another function has used a lot of memory', () => {
    const code = "redis.register_function('f', function() return #('x'):rep(2e7) end)";
    member.write('function', 'load', `#!lua name=a\n${code}`);
    expect(member.write('fcall', 'f', '0')).toBe(2e7);
    expect(member.write('function', 'load', library('b', 'g'))).toBe('b');
    expect(member.write('fcall', 'g', '0')).toBe('b.g');
  });

  it('is aborted when its budget runs out, and its earlier writes are kept', () => {
    const code = `#!lua name=a
      redis.register_function('f', function(keys)
        redis.call('incr', keys[1])
        while true do end
      end)`;
    member.write('function', 'load', code);
    member.write('config', 'set', 'busy-reply-threshold', '20');
    const before = member.machine.work;
    const text = errorOf(member.write('fcall', 'f', '1', 'n'));
    expect(text).toMatch(/busy-reply-threshold allows and was stopped.*script: f$/);
    expect(member.machine.work - before).toBeGreaterThan(20 * WORK_PER_MS - 1);
    expect(member.read('get', 'n')).toBe('1');
  });

  it('costs more when its library keeps more in memory', () => {
    const libraryOfSize = (name: string, size: number): string => `#!lua name=${name}
      local t = {}
      for i = 1, ${size} do t[i] = i end
      redis.register_function('${name}', function() return #t end)`;
    const cost = (name: string, size: number): number => {
      member.write('function', 'load', libraryOfSize(name, size));
      const before = member.machine.work;
      expect(member.write('fcall', name, '0')).toBe(size);
      return member.machine.work - before;
    };
    expect(cost('large', 100_000)).toBeGreaterThan(cost('small', 1) + 10_000);
  });

  it('obeys memory limits, flags and read-only calls', () => {
    const registration = (name: string, flags: string): string => `redis.register_function{
      function_name='${name}', callback=function(k) return redis.call('set', k[1], '1') end,
      flags={${flags}}}`;
    const all = [
      registration('plain', ''),
      registration('oom', "'allow-oom'"),
      registration('ro', "'no-writes'"),
    ];
    member.write('function', 'load', `#!lua name=a\n${all.join('\n')}`);
    member.outOfMemory = true;
    expect(errorOf(member.write('fcall', 'plain', '1', 'a'))).toMatch(/^OOM /);
    expect(member.write('fcall', 'oom', '1', 'a')).toMatchObject({ text: 'OK' });
    expect(errorOf(member.write('fcall', 'ro', '1', 'a'))).toMatch(/^ERR Write commands are not/);
    expect(errorOf(member.write('function', 'load', library('b', 'f')))).toMatch(/^OOM /);
    expect(errorOf(member.read('fcall_ro', 'plain', '1', 'a'))).toMatch(/^ERR Can not execute a/);
    expect(member.write('function', 'flush')).toBe(OK);
  });
});

describe('a function that FUNCTION RESTORE moves to another library', () => {
  const payload = dumpLibraries([library('a', 'f', 'g'), library('b', 'h')]);
  const restore = ['function', 'restore', payload, 'replace'];

  beforeEach(() => {
    member.write('function', 'load', library('a', 'g'));
    member.write('function', 'load', library('b', 'f', 'h'));
  });

  it('can be called, and keeps its name reserved', () => {
    member.raise(4);
    expect(member.write(...restore)).toBe(OK);
    expect(member.write('fcall', 'f', '0')).toBe('a.f');
    expect(errorOf(member.write('function', 'load', library('c', 'f')))).toMatch(/already exists/);
  });

  it('is not found at feature level 3, as in 0.3.0, and is callable again at level 4', () => {
    member.write(...restore);
    expect(errorOf(member.write('fcall', 'f', '0'))).toBe('ERR Function not found');
    member.raise(4);
    expect(member.write('fcall', 'f', '0')).toBe('a.f');
  });

  it.each([
    [['delete', 'a'], 'c.f'],
    [['delete', 'c'], 'a.f'],
    [['load', 'replace', library('a', 'g')], 'c.f'],
  ])(
    'can be loaded from a snapshot that defines it twice, and stays callable after FUNCTION %j',
    async (change, result) => {
      member.write(...restore);
      expect(member.write('function', 'load', library('c', 'f'))).toBe('c');
      const directory = temporaryDirectory();
      await member.reload(join(directory, 'snapshot.rdb'));
      rmSync(directory, { recursive: true });
      expect(member.write('fcall', 'f', '0')).toBe('c.f');
      member.raise(4);
      member.write('function', ...change);
      expect(member.write('fcall', 'f', '0')).toBe(result);
    },
  );

  it('is kept when the append-only file of a Redis server is loaded', () => {
    const imported = new ImportedLibraries(member.machine.scripting!.functions);
    imported.run(restore);
    expect(imported.skipped).toEqual([]);
    expect(member.write('fcall', 'f', '0')).toBe('a.f');
  });
});

describe('a snapshot', () => {
  it('preserves libraries in order, byte for byte', async () => {
    const bytes = Array.from({ length: 256 }, (_, i) => String.fromCharCode(i)).join('');
    const first = `${library('z', 'f')} --[==[${bytes}]==]`;
    member.write('function', 'load', first);
    for (const name of ['b', 'a']) member.write('function', 'load', library(name, `f${name}`));
    const before = member.machine.dumpState();
    const directory = temporaryDirectory();
    const path = join(directory, 'snapshot.rdb');
    await member.reload(path);
    expect(member.machine.dumpState()).toEqual(before);
    expect(librarySources()).toEqual([first, library('b', 'fb'), library('a', 'fa')]);
    expect(member.read('function', 'stats')).toMatchObject({
      items: ['running_script', null, 'engines', { items: ['LUA', { items: COUNTS }] }],
    });
    expect(member.write('fcall', 'f', '0')).toBe('z.f');
    member.write('function', 'flush');
    await member.reload(path);
    rmSync(directory, { recursive: true });
    expect(librarySources()).toEqual([]);
  });
});
