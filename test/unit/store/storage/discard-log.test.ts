// A log that is set aside may be the last copy of the data.

import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { type Disk, systemDisk } from '../../../../src/platform/files/disk.js';
import { DISCARDED_DIRECTORY, discardLog } from '../../../../src/store/storage/discard-log.js';
import { baseName, incrName, MANIFEST_NAME } from '../../../../src/store/storage/manifest.js';
import { temporaryDirectory } from '../../../harness/temporary-directory.js';

const FILES = [baseName(2), incrName(2), MANIFEST_NAME];

it.each([1, 2, 3])('survives a crash at rename %i, and a later empty log', async (crashAt) => {
  const root = temporaryDirectory();
  const write = (folder: string, names: readonly string[], text: string): void => {
    mkdirSync(`${root}/${folder}`, { recursive: true });
    for (const name of names) writeFileSync(`${root}/${folder}/${name}`, text);
  };
  write(DISCARDED_DIRECTORY, [incrName(9)], 'header\nan older record');
  write('appendonlydir', FILES, 'header\nrecord');
  write('undo', [], '');
  let renames = 0;
  const rename: Disk['rename'] = (from, to) =>
    ++renames === crashAt ? Promise.reject(new Error('crash')) : systemDisk.rename(from, to);
  await expect(discardLog({ ...systemDisk, rename }, root)).rejects.toThrow('crash');
  await discardLog(systemDisk, root);
  write('appendonlydir', [incrName(1), MANIFEST_NAME], 'header\n');
  await discardLog(systemDisk, root);
  expect(readdirSync(`${root}/${DISCARDED_DIRECTORY}`).sort()).toEqual([...FILES, 'undo']);
  expect(readdirSync(root).sort()).toEqual([DISCARDED_DIRECTORY, `${DISCARDED_DIRECTORY}.1`]);
  expect(readdirSync(`${root}/${DISCARDED_DIRECTORY}.1`)).toEqual([incrName(9)]);
});

it('keeps every log with data, and the latest under the plain name', async () => {
  const root = temporaryDirectory();
  for (const seq of [1, 2, 3]) {
    mkdirSync(`${root}/appendonlydir`);
    writeFileSync(`${root}/appendonlydir/${incrName(seq)}`, 'header\nrecord');
    await discardLog(systemDisk, root);
  }
  const kept = ['.1', '.2', ''].map((end) => readdirSync(`${root}/${DISCARDED_DIRECTORY}${end}`));
  expect(kept).toEqual([[incrName(1)], [incrName(2)], [incrName(3)]]);
});
