// Opening a directory with a torn write, damage, files of an interrupted step, or files of another
// program.

import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import * as fc from 'fast-check';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type Disk, type DiskFile, systemDisk } from '../../../../src/platform/files/disk.js';
import { openLogStore, type RecoveredLog } from '../../../../src/store/storage/log-recovery.js';
import { decodeRecord } from '../../../../src/store/storage/record.js';
import { LogAssembler, segmentHeader } from '../../../../src/store/storage/segment.js';
import { LogCorruptError } from '../../../../src/store/storage/storage-errors.js';
import { sampled } from '../../../harness/scale.js';
import {
  append,
  item,
  items,
  OWNER,
  removeTemporaryDirectories,
  storeOptions,
  temporaryDirectory,
} from './store-fixture.js';

const RECORDS = 5;
const HEADER = segmentHeader(1, OWNER);
const LOG = Buffer.concat([HEADER, ...items(1, RECORDS).map(({ bytes }) => bytes)]);
/** Offsets at the ends of the records. */
const RECORD_ENDS = [HEADER.length];
for (const { bytes } of items(1, RECORDS)) RECORD_ENDS.push(RECORD_ENDS.at(-1)! + bytes.length);

function scan(bytes: Buffer, isLast = true): { indexes: number[]; end: number } {
  const assembler = new LogAssembler(0, OWNER);
  const { end } = assembler.scan('file', bytes, 1, isLast);
  return { indexes: assembler.records.map(({ record }) => record.index), end };
}

const firstN = (n: number): number[] => Array.from({ length: n }, (_, i) => i + 1);

it('a log that has lost any records after a clean shutdown is damaged', async () => {
  const directory = temporaryDirectory();
  const { store } = await openLogStore(storeOptions(directory));
  await append(store, ...items(1, RECORDS));
  await store.close();
  for (const end of [...RECORD_ENDS.slice(0, -1), LOG.length - 1]) {
    writeFileSync(`${directory}/appendonlydir/appendonly.aof.1.incr.aof`, LOG.subarray(0, end));
    const opened = openLogStore(storeOptions(directory, { expectedEnd: store }));
    await expect(opened).rejects.toThrow(`but ended at entry ${RECORDS}`);
  }
});

it('a truncation that revives overwritten entries up to the same index is damage', async () => {
  const directory = temporaryDirectory();
  const { store } = await openLogStore(storeOptions(directory));
  await append(store, ...items(1, RECORDS));
  await append(store, item(RECORDS, 2));
  await store.close();
  const options = storeOptions(directory, { expectedEnd: store });
  await (await openLogStore(options)).store.close();
  writeFileSync(`${directory}/appendonlydir/appendonly.aof.1.incr.aof`, LOG);
  await expect(openLogStore(options)).rejects.toThrow(
    '5 of term 1, but ended at entry 5 of term 2',
  );
});

describe('a torn write in the last segment', () => {
  it('at any byte keeps the records before it', () => {
    for (let length = HEADER.length; length <= LOG.length; length++) {
      const completeRecords = RECORD_ENDS.filter((end) => end <= length).length - 1;
      const found = scan(LOG.subarray(0, length));
      expect(found).toEqual({
        indexes: firstN(completeRecords),
        end: RECORD_ENDS[completeRecords],
      });
    }
  });

  it('inside a value that contains zeros keeps the records before it', () => {
    const log = Buffer.concat([LOG, item(RECORDS + 1, 1, '\0x\0\0\0'.repeat(250)).bytes]);
    for (let length = LOG.length; length < log.length; length++) {
      expect(scan(log.subarray(0, length))).toEqual({ indexes: firstN(RECORDS), end: LOG.length });
    }
  });

  it('at any sector or after any record, followed by zeros, keeps the records before it', () => {
    const sectors = [512, 1024].filter((at) => at > HEADER.length && at < LOG.length);
    expect(sectors).toContain(512);
    for (const length of [...sectors, ...RECORD_ENDS]) {
      const completeRecords = RECORD_ENDS.filter((end) => end <= length).length - 1;
      for (const zeros of [1, LOG.length - length, 700]) {
        if (zeros === 0) continue;
        const bytes = Buffer.concat([LOG.subarray(0, length), Buffer.alloc(zeros)]);
        expect(scan(bytes)).toEqual({
          indexes: firstN(completeRecords),
          end: RECORD_ENDS[completeRecords],
        });
      }
    }
  });

  it('is ruled out if zeros start mid-sector in the last record: the log is reported as corrupt', () => {
    const last = RECORD_ENDS.at(-2)!;
    const sector = LOG.length - 1 - ((LOG.length - 1) % 512);
    for (let length = Math.max(last, sector) + 1; length < LOG.length; length++) {
      const bytes = Buffer.from(LOG).fill(0, length);
      expect(() => scan(bytes), `from ${length}`).toThrow(LogCorruptError);
    }
  });

  it('is treated as corruption if the segment is not the last', () => {
    for (let length = HEADER.length + 1; length < LOG.length; length++) {
      if (RECORD_ENDS.includes(length)) continue;
      expect(() => scan(LOG.subarray(0, length), false)).toThrow(LogCorruptError);
    }
  });
});

describe('corruption', () => {
  it('of any bit is detected at the record that contains it', () => {
    for (let bit = 0; bit < LOG.length * 8; bit++) {
      const bytes = Buffer.from(LOG);
      bytes[bit >> 3]! ^= 1 << (bit & 7);
      let thrown: unknown;
      try {
        scan(bytes);
      } catch (error) {
        thrown = error;
      }
      if (!(thrown instanceof LogCorruptError)) {
        // readLog() checks the version in the first line against the rest of the log.
        expect(bit >> 3, `bit ${bit}`).toBe('#HELIOS-SEGMENT/'.length);
        expect(thrown, `bit ${bit}`).toMatchObject({ code: 'E_FORMAT_VERSION' });
        continue;
      }
      const start = RECORD_ENDS.findLastIndex((end) => end <= bit >> 3);
      expect(thrown.offset).toBe(start < 0 ? 0 : RECORD_ENDS[start]);
      expect(thrown.expectedIndex).toBe(Math.max(start, 0) + 1);
    }
  });

  it('of any bytes leaves a prefix of the records or gives an error', async () => {
    const edit = fc.record({ at: fc.nat(LOG.length - 1), bytes: fc.uint8Array({ maxLength: 60 }) });
    await fc.assert(
      fc.property(fc.array(edit, { minLength: 1, maxLength: 3 }), (edits) => {
        const bytes = Buffer.from(LOG);
        for (const { at, bytes: noise } of edits) bytes.set(noise.subarray(0, LOG.length - at), at);
        try {
          const { indexes } = scan(bytes);
          expect(indexes).toEqual(firstN(indexes.length));
        } catch (error) {
          expect(error).toHaveProperty('code');
        }
      }),
      { numRuns: sampled(500) },
    );
  });

  it('includes a missing record, a repeated segment and a decreasing term', () => {
    const gap = Buffer.concat([HEADER, item(1).bytes, item(3).bytes]);
    expect(() => scan(gap)).toThrow(/record 2 is expected.*found record 3/);
    const late = Buffer.concat([HEADER, item(2).bytes]);
    expect(() => scan(late)).toThrow(LogCorruptError);
    const decreasingTerm = Buffer.concat([HEADER, item(1, 3).bytes, item(2, 2).bytes]);
    expect(() => scan(decreasingTerm)).toThrow(/term 2 is too low/);
    expect(() => new LogAssembler(0, OWNER).scan('file', LOG, 2, true)).toThrow(LogCorruptError);
  });
});

describe('opening a directory', () => {
  let pristine: string;

  beforeAll(async () => {
    pristine = `${temporaryDirectory()}/data`;
    const { store } = await openLogStore(storeOptions(pristine));
    await append(store, ...items(1, RECORDS));
    await store.rotate();
    await append(store, item(RECORDS + 1));
    await store.close();
  });

  afterAll(removeTemporaryDirectories);

  async function open(change: (aof: string) => void): Promise<RecoveredLog> {
    const directory = `${temporaryDirectory()}/data`;
    cpSync(pristine, directory, { recursive: true });
    change(`${directory}/appendonlydir`);
    const recovered = await openLogStore(storeOptions(directory));
    await recovered.store.close();
    return recovered;
  }

  it('truncates a torn write and reports it', async () => {
    const half = item(RECORDS + 2).bytes.subarray(0, 50);
    let path = '';
    const { cut, records } = await open((aof) => {
      path = `${aof}/appendonly.aof.2.incr.aof`;
      writeFileSync(path, Buffer.concat([readFileSync(path), half]));
    });
    expect(records.length).toBe(RECORDS + 1);
    expect(cut).toEqual({ file: path, offset: readFileSync(path).length, bytes: 50 });
    const file = readFileSync(path);
    expect(decodeRecord(file, file.length - item(RECORDS + 1).bytes.length)).toHaveProperty(
      'record',
    );
  });

  it('changes nothing when the log is damaged', async () => {
    let path = '';
    let damaged = Buffer.alloc(0);
    const opening = open((aof) => {
      path = `${aof}/appendonly.aof.1.incr.aof`;
      damaged = readFileSync(path);
      damaged[damaged.length - 4]! ^= 1;
      writeFileSync(path, damaged);
    });
    await expect(opening).rejects.toMatchObject({
      code: 'E_LOG_CORRUPT',
      file: expect.stringMatching(/appendonly.aof.1.incr.aof$/),
      expectedIndex: RECORDS,
    });
    expect(readFileSync(path).equals(damaged)).toBe(true);
  });

  it('refuses all truncated and most damaged manifests, and always terminates', async () => {
    const manifest = readFileSync(`${pristine}/appendonlydir/appendonly.aof.manifest`);
    const write = (bytes: Buffer) => (aof: string) => {
      writeFileSync(`${aof}/appendonly.aof.manifest`, bytes);
    };
    const lines = manifest.latin1Slice().split('\n');
    const withoutSpare = manifest.length - lines[2]!.length - 1;
    for (let length = 0; length < manifest.length; length += 3) {
      if (length === lines[0]!.length + 1 || length === withoutSpare) continue;
      const opening = open(write(manifest.subarray(0, length)));
      await expect(opening, `cut at ${length}`).rejects.toHaveProperty('code');
    }
    const bad = [
      'file ../x seq 1 type i\n',
      'file a seq 0 type i\n',
      'file a seq 1 type q\n',
      'file a seq 1\n',
      'file "a seq 1 type i\n',
      `${lines[1]}\n${lines[0]}\n`,
      'file a seq 1 type b\nfile b seq 2 type b\n',
      '\n',
    ];
    for (const text of bad) {
      const opening = open(write(Buffer.from(text)));
      await expect(opening, text).rejects.toMatchObject({ code: 'E_MANIFEST' });
    }
  });

  it('refuses a manifest that has lost a line, and keeps the log it no longer lists', async () => {
    const directory = temporaryDirectory();
    const { store } = await openLogStore(storeOptions(directory));
    await append(store, ...items(1, 2));
    await store.rotate();
    await append(store, ...items(3, 4));
    await store.close();
    const path = `${directory}/appendonlydir/appendonly.aof.manifest`;
    const [first] = readFileSync(path, 'latin1').split('\n');
    writeFileSync(path, `${first}\n`);
    await expect(openLogStore(storeOptions(directory))).rejects.toMatchObject({
      code: 'E_MANIFEST',
      message: expect.stringContaining('the manifest has lost lines'),
    });
  });

  it('deletes a segment whose first line is incomplete after a crash', async () => {
    for (const length of [0, 1, 40, segmentHeader(4, OWNER).length]) {
      const { records } = await open((aof) => {
        const torn = segmentHeader(4, OWNER).subarray(0, length);
        writeFileSync(`${aof}/appendonly.aof.4.incr.aof`, torn);
      });
      expect(records.length).toBe(RECORDS + 1);
    }
  });

  it('refuses a log without a manifest', async () => {
    const opening = open((aof) => rmSync(`${aof}/appendonly.aof.manifest`));
    await expect(opening).rejects.toMatchObject({ code: 'E_LOG_MISSING' });
  });

  it('accepts comments, history lines and unknown pairs in a manifest', async () => {
    const { records } = await open((aof) => {
      const path = `${aof}/appendonly.aof.manifest`;
      const [first, second] = readFileSync(path, 'latin1').split('\n');
      const history = 'file appendonly.aof.0.incr.aof seq 7 type h';
      writeFileSync(path, `# by hand\n${history}\n${first} note "a b"\n${second}\n`);
    });
    expect(records.length).toBe(RECORDS + 1);
  });

  it('reports both versions when the format version is unknown', async () => {
    const opening = open((aof) => {
      const path = `${aof}/appendonly.aof.1.incr.aof`;
      const text = readFileSync(path, 'latin1').replace(/(#HELIOS(?:-SEGMENT)?)\/\d /g, '$1/99 ');
      writeFileSync(path, text, 'latin1');
    });
    await expect(opening).rejects.toMatchObject({
      code: 'E_FORMAT_VERSION',
      message: expect.stringMatching(/version 99.*version \d/),
    });
  });
});

describe('data that a killed process left in the page cache', () => {
  /** Records the names of synced and removed files, in order. */
  function watchedDisk(seen: string[]): Disk {
    const baseName = (path: string): string => path.slice(path.lastIndexOf('/') + 1);
    return {
      ...systemDisk,
      open: async (path, options) => {
        const file = await systemDisk.open(path, options);
        const sync: DiskFile['sync'] = (done) => {
          seen.push(`sync ${baseName(path)}`);
          file.sync(done);
        };
        return new Proxy(file, {
          get(target, name: keyof DiskFile) {
            const value = name === 'sync' ? sync : target[name];
            return typeof value === 'function' ? value.bind(target) : value;
          },
        });
      },
      remove: async (path) => {
        seen.push(`remove ${baseName(path)}`);
        await systemDisk.remove(path);
      },
      syncDirectory: async (path) => {
        seen.push(`sync ${baseName(path)}/`);
        await systemDisk.syncDirectory(path);
      },
    };
  }

  it('is synced, including names, before it is used or other files are removed', async () => {
    const directory = temporaryDirectory();
    const { store } = await openLogStore(storeOptions(directory));
    await append(store, item(1));
    await store.close();
    writeFileSync(`${directory}/appendonlydir/temp-left`, '');
    const seen: string[] = [];
    const again = await openLogStore(storeOptions(directory, { disk: watchedDisk(seen) }));
    await again.store.close();
    const inOrder = ['sync appendonlydir/', 'sync appendonly.aof.1.incr.aof', 'remove temp-left'];
    expect(seen.filter((each) => inOrder.includes(each))).toEqual(inOrder);
  });
});
