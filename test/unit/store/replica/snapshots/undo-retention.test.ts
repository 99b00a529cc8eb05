// How long undo copies stay on a real disk.

import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { systemDisk } from '../../../../../src/platform/files/disk.js';
import {
  UNDO_RETENTION_MS,
  UndoRetention,
} from '../../../../../src/store/replica/snapshots/undo-retention.js';
import {
  AOF_DIRECTORY,
  incrName,
  MANIFEST_NAME,
} from '../../../../../src/store/storage/manifest.js';
import { temporaryDirectory } from '../../../../harness/temporary-directory.js';

const LABEL = { index: 1, time: 0, deletedBytes: 9 };

let dataDirectory: string;
let now: number;
let warnings: string[];

beforeEach(() => {
  dataDirectory = temporaryDirectory();
  now = 0;
  warnings = [];
  const log = `${dataDirectory}/${AOF_DIRECTORY}`;
  mkdirSync(log);
  writeFileSync(`${log}/${incrName(1)}`, '');
  writeFileSync(`${log}/${MANIFEST_NAME}`, `file ${incrName(1)} seq 1 type i\n`);
});
afterEach(() => rmSync(dataDirectory, { recursive: true }));

function start(disk = systemDisk): UndoRetention {
  return new UndoRetention({
    disk,
    clock: { now: () => now },
    logger: { info: () => {}, warn: (message) => warnings.push(message) },
    dataDirectory,
    onSpaceFreed: () => {},
  });
}

async function remaining(retention: UndoRetention, needsSpace = false): Promise<string[]> {
  retention.prune(needsSpace);
  await retention.idle();
  return readdirSync(`${dataDirectory}/undo`).sort();
}

it('removes a copy after an hour, even across a restart', async () => {
  await start().keep(LABEL);
  const restarted = start();
  now = UNDO_RETENTION_MS - 1;
  expect(await remaining(restarted)).toEqual(['1-0-9']);
  now++;
  expect(await remaining(restarted)).toEqual([]);
});

it('keeps a large deletion through many small ones, until the disk needs the space', async () => {
  const retention = start();
  await retention.keep(LABEL);
  for (let index = 2; index < 9; index++)
    await retention.keep({ index, time: index, deletedBytes: 1 });
  expect(await remaining(retention)).toEqual(['1-0-9', '6-6-1', '7-7-1', '8-8-1']);
  expect(await remaining(retention, true)).toEqual([]);
});

it('warns and leaves nothing behind if the file system has no hard links', async () => {
  const retention = start({ ...systemDisk, link: () => Promise.reject(new Error('EPERM')) });
  await retention.keep(LABEL);
  expect(warnings).toEqual(['Cannot keep an undo copy of a mass deletion']);
  expect(await remaining(retention)).toEqual([]);
});
