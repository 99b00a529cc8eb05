// Whether mail bodies go to the value file, depending on the disk.

import { rmSync } from 'node:fs';
import { afterAll, expect, test } from 'vitest';
import { Keyspace } from '../../../../src/store/keyspace/keyspace.js';
import { type Platform, systemPlatform } from '../../../../src/store/platform/platform.js';
import { estimateDiskCapacity } from '../../../../src/store/replica/capacity.js';
import { openValueFile, withValueFile } from '../../../../src/store/replica/open-value-file.js';
import { loadConfig } from '../../../../src/store/settings/load.js';
import { temporaryDirectory } from '../../../harness/temporary-directory.js';

const MB = 2 ** 20;
const directory = temporaryDirectory();
afterAll(() => rmSync(directory, { recursive: true }));

/** A machine with a memory capacity of 32 MB. */
function platformWith(volumeMb: number, isInMemory = false): Platform {
  const volume = { bytes: volumeMb * MB, freeBytes: volumeMb * MB, isInMemory };
  return {
    ...systemPlatform,
    disk: { ...systemPlatform.disk, volumeOf: () => volume },
    process: { ...systemPlatform.process, totalMemory: 256 * MB },
  };
}

/** Stores 10 MB, and returns the MB that stay in memory. */
function fill(keyspace: Keyspace): number {
  for (let i = 0; i < 160; i++) keyspace.database(0).set(`{q}:job:${i}`, 'x'.repeat(MB / 16));
  return Math.round(keyspace.externalValues.bufferedBytes / MB);
}

test.each([
  { name: 'a large disk', volume: 1000, isTmpfs: false, capacity: 200, inMemory: 2 },
  { name: 'a small disk', volume: 100, isTmpfs: false, capacity: 20, inMemory: 10 },
  { name: 'tmpfs', volume: 1000, isTmpfs: true, capacity: 0, inMemory: 10 },
])('a member on $name keeps $inMemory of 10 MB in memory', async (row) => {
  const command = loadConfig({ argv: [`-data-dir=${directory}`], env: {} });
  if (command.do !== 'run') throw new Error('the arguments must start a node');
  const { config } = command;
  const platform = platformWith(row.volume, row.isTmpfs);
  const keyspace = new Keyspace();
  const file = openValueFile(keyspace, { config, platform, fatal: () => {} }, { spend: () => {} });
  expect(estimateDiskCapacity(config, platform.disk)).toBe(row.capacity * MB);
  expect(fill(keyspace)).toBe(row.inMemory);
  await file.close();
});

test('a restore uses the disk before its target directory exists', async () => {
  const keyspace = new Keyspace();
  const work = async (): Promise<number> => fill(keyspace);
  expect(await withValueFile(keyspace, platformWith(1000), `${directory}/a/b`, work)).toBe(2);
});
