// The value file on a real disk.

import { readdirSync, rmSync } from 'node:fs';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { systemDisk } from '../../../../src/platform/files/disk.js';
import { Rng } from '../../../../src/store/base/rng.js';
import {
  STORED_VALUE_BYTES_MAX,
  type ValueLocation,
} from '../../../../src/store/base/value-storage.js';
import { ValueFile, type ValueFileOptions } from '../../../../src/store/storage/value-file.js';
import { temporaryDirectory } from '../../../harness/temporary-directory.js';

const directory = temporaryDirectory();
afterAll(() => rmSync(directory, { recursive: true }));

function open(options: Partial<ValueFileOptions> = {}): ValueFile {
  const file = new ValueFile({ disk: systemDisk, directory, freeBytesMin: 0, ...options });
  onTestFinished(() => file.close());
  return file;
}

test('reuses freed blocks without overwriting a live value, and leaves no file name', async () => {
  const file = open();
  const rng = new Rng(1);
  const live: [ValueLocation, string][] = [];
  let peak = 0;
  for (let i = 0; i < 2000; i++) {
    const length = i % 500 === 0 ? STORED_VALUE_BYTES_MAX : 1001 + rng.below(40_000);
    const text = ''.padEnd(length, `${i}\xff`);
    live.push([file.write(text)!, text]);
    peak = Math.max(peak, file.usedBytes);
    if (i % 300 === 0) await file.shrink();
    if (live.length < 200) continue;
    const [location, expected] = live.splice(rng.below(live.length), 1)[0]!;
    expect(file.read(location).latin1Slice() === expected).toBe(true);
    file.free(location);
  }
  expect(file.bytes).toBeLessThan(1.5 * peak);
  expect(readdirSync(directory)).toEqual([]);
});

test('shrinks when only the newest values are left', async () => {
  const file = open();
  const textOf = (i: number): string => ''.padEnd(50_000, `${i},`);
  const locations = Array.from({ length: 200 }, (_, i) => file.write(textOf(i))!);
  for (const location of locations.slice(0, 180)) file.free(location);
  while (await file.shrink());
  expect(file.bytes).toBe(20 * 13 * 4096);
  for (let i = 180; i < 200; i++) expect(file.read(locations[i]!).latin1Slice()).toBe(textOf(i));
});

test.each([
  [{ freeBytesMin: Number.MAX_SAFE_INTEGER }, 'the disk is full'],
  [{ directory: `${directory}/missing` }, 'ENOENT'],
])('reports a failed write without throwing (%#)', (options, reason) => {
  const file = open(options);
  expect(file.write('x'.repeat(2000))).toBeNull();
  expect(file.lastFailure).toContain(reason);
  expect(file.usedBytes).toBe(0);
});
