// Reading a log that is longer than the memory allowed for it.

import { appendFileSync, readFileSync, truncateSync, writeFileSync } from 'node:fs';
import { afterAll, describe, expect, it } from 'vitest';
import { systemDisk } from '../../../../src/platform/files/disk.js';
import { Rng } from '../../../../src/store/base/rng.js';
import { incrName } from '../../../../src/store/storage/manifest.js';
import { allRecords, type RecordBatches, readLog } from '../../../../src/store/storage/read-log.js';
import { segmentHeader } from '../../../../src/store/storage/segment.js';
import { sampled } from '../../../harness/scale.js';
import {
  type Item,
  item,
  items,
  OWNER,
  removeTemporaryDirectories,
  temporaryDirectory,
} from './store-fixture.js';

const TAIL_BYTES = 2000;
const COMMITTED = Array.from({ length: 50 }, (_, i) => item(i + 1, 1, 'value', i));

afterAll(removeTemporaryDirectories);

function logOf(...segments: (readonly Item[])[]) {
  const directory = temporaryDirectory();
  const incr = segments.map((records, i) => {
    const seq = i + 1;
    const bytes = Buffer.concat([segmentHeader(seq, OWNER), ...records.map(({ bytes }) => bytes)]);
    writeFileSync(`${directory}/${incrName(seq)}`, bytes);
    return { name: incrName(seq), seq };
  });
  const read = () => readLog(systemDisk, directory, { base: null, incr }, OWNER, TAIL_BYTES);
  return { path: `${directory}/${incrName(1)}`, read };
}

function textsOf(records: readonly { bytes: Buffer }[]): string[] {
  return records.map(({ bytes }) => bytes.toString('latin1'));
}

async function collect(batches: RecordBatches): Promise<string[]> {
  const texts: string[] = [];
  for await (const batch of batches) texts.push(...textsOf(batch));
  return texts;
}

describe('a long log', () => {
  it('streams only committed records, and never truncated ones', async () => {
    for (let seed = 1; seed <= sampled(30); seed++) {
      const rng = new Rng(seed);
      const segments: Item[][] = [[]];
      const expected: Item[] = [];
      let committed = 0;
      for (let term = 1; term <= 100; term++) {
        if (rng.below(20) === 0) segments.push([]);
        if (rng.below(5) === 0) expected.length -= rng.below(expected.length - committed + 1);
        if (rng.below(3) === 0) committed += rng.below(expected.length - committed + 1);
        const value = '\0'.repeat(rng.below(10) === 0 ? 3 * TAIL_BYTES : rng.below(100));
        expected.push(item(expected.length + 1, term, value, committed));
        segments.at(-1)!.push(expected.at(-1)!);
      }
      const log = await logOf(...segments).read();
      expect(await collect(allRecords(log))).toEqual(textsOf(expected));
      expect([0, 1, 2]).toContain(log.records.length - (expected.length - committed));
    }
  });

  it('stays in memory if it records no commit index', async () => {
    expect((await logOf(items(1, 50)).read()).records).toHaveLength(50);
  });

  it('may end with a torn write that is longer than a read', async () => {
    const { path, read } = logOf(COMMITTED);
    const torn = Buffer.concat([item(51).bytes.subarray(0, 40), Buffer.alloc(5 * TAIL_BYTES)]);
    appendFileSync(path, torn);
    const log = await read();
    expect(log.cut?.bytes).toBe(torn.length);
    expect(await collect(allRecords(log))).toEqual(textsOf(COMMITTED));
  });

  it('is corrupt if records follow a long run of zeros', async () => {
    const { path, read } = logOf(COMMITTED);
    writeFileSync(path, readFileSync(path).fill(0, 1000, 1000 + 2 * TAIL_BYTES));
    await expect(read()).rejects.toMatchObject({ code: 'E_LOG_CORRUPT' });
  });

  it('is corrupt if it shrinks between validation and replay', async () => {
    const { path, read } = logOf(COMMITTED);
    const log = await read();
    truncateSync(path, 1000);
    await expect(collect(log.readPrefix())).rejects.toMatchObject({ code: 'E_LOG_CORRUPT' });
  });
});
