// The write-back of scratch files.

import fs from 'node:fs';
import { tmpdir } from 'node:os';
import { expect, it, onTestFinished, vi } from 'vitest';
import { openScratch } from '../../../../src/platform/files/scratch-file.js';

it.each([
  [1, 0],
  [4, 1],
  [20, 2],
])('a burst of %i MB is written back with %i syncs', async (megabytes, syncs) => {
  const fdatasync = vi.spyOn(fs, 'fdatasync');
  onTestFinished(() => fdatasync.mockRestore());
  const file = openScratch(tmpdir());
  const chunk = Buffer.alloc(2 ** 20);
  for (let n = 0; n < megabytes; n++) file.write(n * chunk.length, chunk);
  await file.close();
  expect(fdatasync).toHaveBeenCalledTimes(syncs);
});
