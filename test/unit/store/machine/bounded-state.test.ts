// Scripts, functions and users have limits from level 5. What an earlier version stored stays.

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { MARKERS_MAX, markerScript } from '../../../../src/base/protocol/marker-scripts.js';
import { sha1Hex } from '../../../../src/store/base/sha1.js';
import { Digest } from '../../../../src/store/keyspace/digest.js';
import { Keyspace } from '../../../../src/store/keyspace/keyspace.js';
import { OK } from '../../../../src/store/resp/reply.js';
import { dumpLibraries } from '../../../../src/store/storage/rdb/dump.js';
import { SCRIPTS } from '../../../../src/store/storage/rdb/format.js';
import { SnapshotWriter } from '../../../../src/store/storage/rdb/snapshot-writer.js';
import { LoneMachine } from '../../../harness/lone-machine.js';
import { temporaryDirectory } from '../../../harness/temporary-directory.js';

const directory = temporaryDirectory();
const SNAPSHOT = join(directory, 'snapshot.rdb');
afterAll(() => rmSync(directory, { recursive: true }));

function memberAt(level: number): LoneMachine {
  const member = new LoneMachine();
  member.raise(level);
  return member;
}

const errorContaining = (text: string) => ({ text: expect.stringContaining(text) });
/** EVAL keeps three scripts of this size, and SCRIPT LOAD seven. */
const PADDING = ` --${'x'.repeat(4 * 2 ** 20)}`;
const script = (number: number): string => `return ${number}${PADDING}`;
const sha = (number: number): string => sha1Hex(script(number));

function cachedScripts(member: LoneMachine, ...numbers: number[]): number[] {
  return numbers.filter((number) => String(member.read('script', 'exists', sha(number))) === '1');
}

describe('the script cache', () => {
  it('evicts the least recently used EVAL script, even after a restart', async () => {
    const member = memberAt(4);
    member.write('eval', script(0), '0');
    member.raise(5);
    for (const number of [1, 2, 3]) member.write('eval', script(number), '0');
    member.write('script', 'load', script(1));
    member.write('eval', script(4), '0');
    expect(member.write('evalsha', sha(2), '0')).toBe(2);
    expect(member.read('evalsha_ro', sha(3), '0')).toBe(3);
    await member.reload(SNAPSHOT);
    member.write('eval', script(5), '0');
    expect(cachedScripts(member, 0, 1, 2, 3, 4, 5)).toEqual([0, 1, 2, 4, 5]);
    expect(member.machine.scripting!.cache.legacy).toMatchObject({ bytes: script(0).length });
  });

  it('limits the number of scripts from level 5', () => {
    const scripting = memberAt(5).machine.scripting!;
    const { cache } = scripting;
    const sample = scripting.prepare('return');
    const scriptNamed = (name: string) => ({ ...sample, sha: name, body: name });
    for (let i = 0; i < 10_002; i++) cache.use(scriptNamed(`eval ${i}`));
    expect([cache.size, cache.evictions]).toEqual([10_000, 2]);
    for (let i = 0; i < 50_000; i++) cache.pin(scriptNamed(`load ${i}`));
    expect(() => cache.pin(sample)).toThrow();

    const released = memberAt(4).machine.scripting!.cache;
    for (let i = 0; i < 10_002; i++) released.use(scriptNamed(`eval ${i}`));
    for (let i = 0; i < 50_001; i++) released.pin(scriptNamed(`load ${i}`));
    expect(released.size).toBe(60_003);
  });

  it('refuses SCRIPT LOAD of a new script above the limit, until SCRIPT FLUSH', () => {
    const member = memberAt(5);
    const load = (number: number) => member.write('script', 'load', script(number));
    for (let number = 0; number < 7; number++) expect(load(number)).toBe(sha(number));
    expect(load(7)).toMatchObject(errorContaining('OOM SCRIPT LOAD keeps at most'));
    expect(load(0)).toBe(sha(0));
    expect(member.write('eval', script(7), '0')).toBe(7);
    member.write('script', 'flush');
    expect(load(7)).toBe(sha(7));
  });
});

describe('the marker of a mail list', () => {
  const marker = (namespace = '') =>
    markerScript(0, `${namespace}{cluster}:lists:states`, 'records');
  const isCached = ({ machine }: LoneMachine) => machine.scripting!.cache.has(sha1Hex(marker()));

  it.each([6, 7])(
    'outlasts eviction and SCRIPT FLUSH only from level 7: level %i',
    async (level) => {
      const member = memberAt(level);
      member.write('eval', marker(), '1', 'k');
      for (const number of [1, 2, 3, 4]) member.write('eval', script(number), '0');
      expect(isCached(member)).toBe(level === 7);
      member.write('eval', marker(), '1', 'k');
      member.write('script', 'flush');
      await member.reload(SNAPSHOT);
      expect(isCached(member)).toBe(level === 7);
      expect(cachedScripts(member, 4)).toEqual([]);
    },
  );

  it('does not outlast a snapshot that lacks it', () => {
    const member = memberAt(7);
    member.write('script', 'load', marker());
    member.machine.scripting!.load([]);
    expect(isCached(member)).toBe(false);
  });

  it('cannot keep the cache full', () => {
    const member = memberAt(7);
    for (let i = 0; i <= MARKERS_MAX; i++) member.write('script', 'load', marker(`${i}:`));
    member.write('script', 'flush');
    expect(member.machine.scripting!.cache.size).toBe(MARKERS_MAX);
  });
});

describe('scripts in a snapshot', () => {
  const everyByte = String.fromCharCode(...Array.from({ length: 256 }, (_, byte) => byte));
  const bodies = ['', '\\', '"],["', everyByte.repeat(3000), '\\"a'.repeat(200_001), 'last'];

  it('are written in small steps, with the bytes and digest of one JSON text', () => {
    const writer = new SnapshotWriter(new Keyspace(), [[SCRIPTS, bodies]]);
    for (let before = 0, done = false; !done; before = writer.bytes) {
      done = writer.step(1);
      expect(writer.bytes - before).toBeLessThan(100_000);
    }
    const json = JSON.stringify(bodies);
    expect(Buffer.concat(writer.drain()).includes(json, 'latin1')).toBe(true);
    const digest = new Digest();
    digest.addText(SCRIPTS, json);
    expect(String(writer.listsDigest)).toBe(String(digest));
  });

  it('are read back unchanged', async () => {
    const member = memberAt(4);
    member.machine.scripting!.load(bodies);
    await member.reload(SNAPSHOT);
    expect(member.machine.scripting!.dump().map(sha1Hex)).toEqual(bodies.map(sha1Hex));
  });
});

it('function libraries that already exceed the size limit are kept and replaceable, but cannot grow', async () => {
  const library = (name: string, padding = ''): string =>
    `#!lua name=${name}\nredis.register_function('${name}', function() return 1 end)${padding}`;
  const member = memberAt(4);
  for (const name of 'abcdefgh') member.write('function', 'load', library(name, PADDING));
  member.raise(5);
  await member.reload(SNAPSHOT);
  const full = errorContaining('at most 32 MB of functions');
  expect(member.write('function', 'load', library('z'))).toMatchObject(full);
  expect(member.write('function', 'restore', dumpLibraries([library('z')]))).toMatchObject(full);
  expect(member.write('function', 'load', 'replace', library('a', PADDING))).toBe('a');
  expect(member.write('fcall', 'h', '0')).toBe(1);
  expect(member.write('function', 'restore', dumpLibraries([library('z')]), 'flush')).toBe(OK);
});

it('when ACL users already exceed the limit, edits succeed but new users and selectors are refused', async () => {
  const member = memberAt(4);
  const set = (...args: string[]) => member.write('acl', 'setuser', ...args);
  const selectors = Array.from({ length: 100 }, () => '(+get)');
  for (let i = 0; i < 100; i++) expect(set(`user${i}`, ...selectors)).toBe(OK);
  member.raise(5);
  await member.reload(SNAPSHOT);
  expect(set('new')).toMatchObject(errorContaining('at most 10000 users'));
  expect(set('user0', '(+set)')).toMatchObject(errorContaining('at most 10000 users'));
  expect(set('user0', 'off')).toBe(OK);
  member.write('acl', 'deluser', 'user0', 'user1');
  expect(set('new')).toBe(OK);
});
