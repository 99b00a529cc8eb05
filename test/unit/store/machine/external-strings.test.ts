// Mail bodies on disk: results, sizes and limits must not depend on where a member keeps the bytes.

import { rmSync } from 'node:fs';
import { afterAll, describe, expect, onTestFinished, test } from 'vitest';
import { EXTERNAL_STRINGS_LEVEL } from '../../../../src/base/feature-levels.js';
import { openScratch, volumeOf } from '../../../../src/platform/files/scratch-file.js';
import { Rng } from '../../../../src/store/base/rng.js';
import { UnreadableValueError } from '../../../../src/store/base/value-storage.js';
import { OUT_OF_MEMORY } from '../../../../src/store/commands/errors.js';
import { systemPlatform } from '../../../../src/store/platform/platform.js';
import { openValueFile } from '../../../../src/store/replica/open-value-file.js';
import { OK } from '../../../../src/store/resp/reply.js';
import type { Config } from '../../../../src/store/settings/load.js';
import { SnapshotWriter } from '../../../../src/store/storage/rdb/snapshot-writer.js';
import { ValueFile } from '../../../../src/store/storage/value-file.js';
import { LoneMachine } from '../../../harness/lone-machine.js';
import { temporaryDirectory } from '../../../harness/temporary-directory.js';

const MB = 2 ** 20;
const KEY = 'mail:{q}:job:1';
const PART_BYTES = 65_536;
const BODY = 'x'.repeat(50_000);
const directory = temporaryDirectory();
afterAll(() => rmSync(directory, { recursive: true }));

function inMemory(level = EXTERNAL_STRINGS_LEVEL): LoneMachine {
  const member = new LoneMachine();
  member.raise(level);
  return member;
}

function onDisk(level = EXTERNAL_STRINGS_LEVEL, bufferBytes = 0) {
  const member = inMemory(level);
  const scratch = openScratch(directory);
  const disk = { volumeOf, openScratch: () => scratch };
  const file = new ValueFile({ disk, directory, freeBytesMin: 0 });
  onTestFinished(() => file.close());
  const { keyspace } = member.machine;
  keyspace.externalValues.spillTo({
    storage: file,
    bufferBytesMax: () => bufferBytes,
    memoryBytesMax: () => MB,
  });
  const spill = () => keyspace.externalValues.spill(Infinity);
  return { member, keyspace, file, scratch, spill };
}

function sizesOf({ machine: { keyspace } }: LoneMachine): number[] {
  return [keyspace.totalBytes, keyspace.externalBytes, keyspace.total.memoryBytes(10_000)];
}

function randomCommand(rng: Rng, dump: string): string[] {
  const pick = <T>(...from: T[]): T => from[rng.below(from.length)]!;
  const key = (): string => pick('{q}:job:', '{q}:job:', '{r}:job:') + rng.below(3);
  const text = ''.padEnd(
    pick(1, 999, 1000, 1001, 4096, 20_000, PART_BYTES, PART_BYTES),
    `${rng.below(99)}\xe9`,
  );
  const offset = String(rng.below(9000));
  return pick(
    ['SET', key(), text, 'GET'],
    ['MSET', key(), text, key(), text],
    ['APPEND', key(), text],
    ['SETRANGE', key(), offset, 'abc'],
    ['SETBIT', key(), offset, '1'],
    ['BITFIELD', key(), 'INCRBY', 'u8', offset, '1'],
    ['BITOP', 'XOR', key(), key(), key()],
    ['GETRANGE', key(), '990', offset],
    [pick('RENAME', 'MGET'), key(), key()],
    ['COPY', key(), key(), 'REPLACE'],
    ['MOVE', key(), '1'],
    ['RESTORE', key(), '0', dump, 'REPLACE'],
    [pick('GETDEL', 'DUMP', 'STRLEN', 'INCR', 'BITCOUNT', 'DIGEST', 'LLEN'), key()],
    ['EVAL', "return redis.call('MEMORY', 'USAGE', KEYS[1])", '1', key()],
    pick(['SWAPDB', '0', '1'], ['SWAPDB', '0', '1'], ['FLUSHDB']),
  );
}

test.each([
  [4, 0],
  [5, 0],
  [5, 2 * PART_BYTES],
])(
  'at level %i with a buffer of %i bytes, commands treat mail bodies like other strings',
  async (level, bufferBytes) => {
    const { member, file, spill } = onDisk(level, bufferBytes);
    const reloaded = inMemory(level);
    const plain = inMemory(level);
    const source = inMemory();
    source.write('SET', 'key', BODY);
    const dump = source.read('DUMP', 'key') as string;
    const rng = new Rng(level);
    for (let i = 1; i <= 800; i++) {
      const args = randomCommand(rng, dump);
      for (const { machine } of [member, reloaded, plain]) machine.work = 0;
      const reply = member.write(...args);
      spill();
      expect(reloaded.write(...args)).toEqual(reply);
      expect(plain.write(...args.map((arg) => arg.replace('{q}', '{p}')))).toEqual(reply);
      expect(sizesOf(reloaded)).toEqual(sizesOf(member));
      expect(sizesOf(plain).slice(0, 2)).toEqual([member.machine.keyspace.totalBytes, 0]);
      const { work } = member.machine;
      expect(reloaded.machine.work).toBe(work);
      // Lua's fuel depends on the hash of the key's name.
      if (level < EXTERNAL_STRINGS_LEVEL && args[0] !== 'EVAL')
        expect(plain.machine.work).toBe(work);
      if (i % 100 !== 0) continue;
      await reloaded.reload(`${directory}/dump.rdb`);
      expect(reloaded.digest).toEqual(member.digest);
      expect(reloaded.stateDigest).toBe(member.stateDigest);
    }
    member.write('FLUSHALL');
    spill();
    expect([file.bytes > 0, file.usedBytes, ...sizesOf(member)]).toEqual([true, 0, 0, 0, 0]);
  },
);

describe('with a damaged value file', () => {
  function damaged(): LoneMachine {
    const { member, scratch, spill } = onDisk();
    member.write('SET', KEY, BODY, 'EX', '100');
    spill();
    scratch.write(7, Buffer.from('y'));
    return member;
  }

  test.each([
    ['GETDEL', KEY],
    ['RENAME', KEY, 'plain'],
    ['EVAL', "return pcall(redis.pcall, 'GET', KEYS[1])", '1', KEY],
  ])('%s throws instead of replying', (...args) => {
    expect(() => damaged().write(...args)).toThrow(UnreadableValueError);
  });

  test('commands that do not need the content work, also during a snapshot', () => {
    const member = damaged();
    new SnapshotWriter(member.machine.keyspace, []);
    const commands = ['TYPE', 'TTL', 'STRLEN', 'PERSIST', 'DEL'].map((name) => [name, KEY]);
    expect(member.pipeline(commands)).toMatchObject([{ text: 'string' }, 100, 50_000, 1, 1]);
  });
});

function finish(writer: SnapshotWriter): Buffer {
  while (!writer.step(100));
  return Buffer.concat(writer.drain());
}

test.each(['completes', 'is aborted'])(
  'a snapshot keeps deleted values on disk until it %s',
  (end) => {
    const { member, keyspace, file, spill } = onDisk();
    for (let i = 0; i < 20; i++) member.write('SET', KEY + i, i + BODY);
    const expected = finish(new SnapshotWriter(keyspace, []));
    const writer = new SnapshotWriter(keyspace, []);
    for (let i = 0; i < 10; i++) member.write('DEL', KEY + i);
    member.write('FLUSHALL');
    for (let i = 0; i < 20; i++) member.write('SET', KEY + i, BODY);
    spill();
    expect([writer.savedBytes, keyspace.externalValues.bufferedBytes]).toEqual([0, 0]);
    if (end === 'completes') expect(finish(writer).equals(expected)).toBe(true);
    else writer.abort();
    spill();
    expect(file.usedBytes).toBe(keyspace.externalBytes);
  },
);

test('a snapshot keeps deleted parts in memory while later parts reuse the buffers', () => {
  const { member, keyspace, file } = onDisk(EXTERNAL_STRINGS_LEVEL, 10 * MB);
  const fill = (mark: string): void => {
    for (let i = 0; i < 20; i++) member.write('SET', KEY + i, ''.padEnd(PART_BYTES, mark + i));
  };
  fill('a');
  const expected = finish(new SnapshotWriter(keyspace, []));
  const writer = new SnapshotWriter(keyspace, []);
  fill('b');
  fill('c');
  expect(finish(writer).equals(expected)).toBe(true);
  expect(member.read('GET', `${KEY}7`)).toBe(''.padEnd(PART_BYTES, 'c7'));
  expect([file.bytes, keyspace.externalValues.bufferedBytes]).toEqual([0, 20 * PART_BYTES]);
});

describe('limits', () => {
  function fill(level: number, disk: number) {
    const member = inMemory(level);
    // Only the limit in the entry may count.
    member.machine.limitDisk(100 * MB);
    member.memoryLimits = { refuseAbove: MB, hard: MB, disk };
    let count = 0;
    while (count < 1000 && member.write('SET', KEY + count, BODY) === OK) count++;
    return { member, count };
  }

  test.each([
    { level: 4, disk: 10, count: 21 },
    { level: 5, disk: 0, count: 21 },
    { level: 5, disk: 10, count: 217 },
  ])('1 MB of memory and $disk MB of disk hold $count bodies at level $level', (row) => {
    expect(fill(row.level, row.disk * MB).count).toBe(row.count);
  });

  test('a full store refuses to rename a value from disk into memory', () => {
    const { member } = fill(5, 10 * MB);
    expect(member.write('RENAME', `${KEY}0`, 'plain')).toBe(OUT_OF_MEMORY);
    expect(member.write('RENAME', `${KEY}0`, KEY)).toBe(OK);
  });

  test('one request cannot read an unbounded amount from disk', () => {
    const { member } = fill(5, 10 * MB);
    member.machine.limitReads(member.memoryLimits!);
    const mget = ['MGET', ...Array<string>(1000).fill(`${KEY}0`)];
    const read = () => member.read(...mget);
    const secondIsRefused = [{ count: 1000 }, { text: expect.stringMatching(/^OOM /) }];
    expect(member.transaction([mget, mget])).toMatchObject(secondIsRefused);
    expect(member.machine.readTogether(() => [read(), read()])).toMatchObject(secondIsRefused);
    expect([read(), read(), member.write(...mget)]).toMatchObject(Array(3).fill({ count: 1000 }));
  });
});

test('values that cannot be written get only the memory that other keys leave', () => {
  const member = inMemory();
  const { keyspace } = member.machine;
  const sizes = { memoryCapacity: 4 * MB, diskCapacity: 100 * MB, diskFreeMin: Infinity };
  const config = { ...sizes, dataDir: directory } as Config;
  openValueFile(keyspace, { config, platform: systemPlatform, fatal() {} }, { spend() {} });
  member.write('SET', 'cache', 'x'.repeat(3 * MB));
  for (let at = 0; at < 60; at++) member.write('SET', `{q}:job:${at}`, 'x'.repeat(MB / 16));
  expect(keyspace.externalValues.bufferedBytes).toBeGreaterThan(MB);
  expect(keyspace.externalValues.bufferedBytes).toBeLessThan(2 * MB);
});
