// The on-disk spool for data received from an import source.

import { join } from 'node:path';
import { expect, it } from 'vitest';
import { Spool } from '../../../../src/cli/import/spool.js';
import { HAS_DEV_FULL } from '../../../harness/system-features.js';
import { temporaryDirectory } from '../../../harness/temporary-directory.js';

async function readAll(spool: Spool, bytes: number): Promise<Buffer> {
  const parts: Buffer[] = [];
  for (let left = bytes; left > 0; left -= parts.at(-1)!.length) parts.push(await spool.read(1000));
  return Buffer.concat(parts);
}

it('the spool loses no data when a write overlaps the read of its last bytes', async () => {
  const spool = await Spool.create(join(temporaryDirectory(), 'changes'));
  const [first, end, next] = [9 * 2 ** 20, 10, 4_000_000].map((size, i) =>
    Buffer.alloc(size, i + 1),
  );
  await spool.write(first!);
  await spool.write(end!);
  expect((await readAll(spool, first!.length)).equals(first!)).toBe(true);
  const [last] = await Promise.all([spool.read(1000), spool.write(next!)]);
  expect(last).toEqual(end);
  for (let round = 0; round < 2; round++) {
    expect((await readAll(spool, next!.length)).equals(next!)).toBe(true);
    await spool.write(next!);
  }
  await spool.close();
});

it.skipIf(!HAS_DEV_FULL)('names the spool directory when the disk is full', async () => {
  const spool = await Spool.create('/dev/full');
  const message = /^no room for the copy in \/dev \(ENOSPC/;
  await expect(spool.write(Buffer.from('x'))).rejects.toThrow(message);
  await spool.close();
});
