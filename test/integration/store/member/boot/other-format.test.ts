// A data directory of an older or newer program is refused at start, with the file and both
// versions in the message. Its checksums are right. LevelDB has its own test
// (stable-store.test.ts). A single wrong version number in the log is damage instead.

import { execFileSync } from 'node:child_process';
import {
  cpSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { silentLogger } from '../../../../../src/observe/logger.js';
import { crc32 } from '../../../../../src/platform/crypto/checksum.js';
import { dataCommands } from '../../../../../src/store/commands/registry.js';
import { FEATURE_LEVEL } from '../../../../../src/store/commands/spec.js';
import { type OpenedMember, openMember } from '../../../../../src/store/member/boot/open-member.js';
import { systemPlatform } from '../../../../../src/store/platform/platform.js';
import { DATA_FORMAT } from '../../../../../src/store/storage/data-format.js';
import { Crc64 } from '../../../../../src/store/storage/rdb/crc64.js';
import { REPOSITORY } from '../../../../harness/repository.js';
import { memberConfig } from '../../../../harness/settings.js';
import { until } from '../../../../harness/waiting.js';
import { NodeGroup } from '../../replica/in-process-nodes.js';

const root = mkdtempSync(join(tmpdir(), 'helios-format-'));
afterAll(() => rmSync(root, { recursive: true, force: true }));
const image = join(root, 'image');

beforeAll(async () => {
  // The image has no commit ring, which would repair damage to the last records.
  const group = await NodeGroup.start(1, ['-snapshot-min-interval=1h', '-aof-fsync=interval']);
  try {
    const { client, components, dataDir } = group.nodes[0]!;
    await client.set('a', '1');
    await client.bgsave();
    // Each record of the image is damaged in a copy of its own, so there must be only a few.
    for (const value of ['1', '2', '3']) await client.set('tick', value);
    await until(() => components.store.snapshot !== null);
    await client.set('b', '2');
    cpSync(dataDir, image, { recursive: true });
  } finally {
    await group.stop();
  }
  for (const lock of ['helios.lock', 'raft/raft.lock']) rmSync(join(image, lock));
});

function edit(path: string, change: (bytes: Buffer) => Buffer): void {
  writeFileSync(path, change(readFileSync(path)));
}

function lastFileWithSuffix(directory: string, end: string): string {
  const found = readdirSync(directory).filter((name) => name.endsWith(end));
  return join(directory, found.sort().at(-1)!);
}

function replaced(bytes: Buffer, from: RegExp, to: string): Buffer {
  const text = bytes.latin1Slice();
  expect(text).toMatch(from);
  return Buffer.from(text.replace(from, to), 'latin1');
}

function segmentsIn(directory: string): string[] {
  const aof = join(directory, 'appendonlydir');
  const names = readdirSync(aof).filter((name) => name.endsWith('.incr.aof'));
  return names.sort().map((name) => join(aof, name));
}

const LOG_VERSIONS = /(?<=#HELIOS(?:-SEGMENT)?\/)\d(?= )/g;

/** Returns the last segment that has records. The following segment is preallocated. */
function lastSegment(directory: string): string {
  const last = segmentsIn(directory).at(-1)!;
  if (readFileSync(last, 'latin1').includes('#HELIOS/')) return last;
  return last.replace(/\d+(?=\.incr)/, (seq) => String(Number(seq) - 1));
}

/** Rewrites a file's format version and updates its checksum. */
const FILE_KINDS: readonly [string, (directory: string, format: number) => void, string][] = [
  [
    'a log segment',
    (dir, format) => edit(lastSegment(dir), (bytes) => replaced(bytes, LOG_VERSIONS, `${format}`)),
    'incr\\.aof',
  ],
  [
    'the whole log',
    (dir, format) => {
      for (const path of segmentsIn(dir)) {
        edit(path, (bytes) => replaced(bytes, LOG_VERSIONS, `${format}`));
      }
    },
    'incr\\.aof',
  ],
  [
    'the base snapshot',
    (dir, format) =>
      edit(lastFileWithSuffix(join(dir, 'appendonlydir'), '.base.rdb'), (bytes) => {
        const at = bytes.indexOf('helios-format') + 'helios-format'.length;
        const length = bytes[at];
        const digit = String.fromCharCode(bytes[at + 1]!);
        expect([length, digit]).toEqual([1, String(DATA_FORMAT)]);
        bytes[at + 1] = String(format).charCodeAt(0);
        // Hide this field, so that only the trailing checksum is verified.
        bytes.write('unknown', bytes.indexOf('helios-checksum'));
        const sum = new Crc64();
        sum.update(bytes, 0, bytes.length - 8);
        sum.digest().copy(bytes, bytes.length - 8);
        return bytes;
      }),
    'base\\.rdb',
  ],
  [
    'the sealed file of term and vote',
    (dir, format) =>
      edit(join(dir, 'raft', 'stable.seal'), (bytes) => {
        const line = bytes.latin1Slice().split('\n').at(-2)!;
        const covered = line
          .replace(/^HELIOS-STABLE\/\d /, `HELIOS-STABLE/${format} `)
          .replace(/[0-9a-f]{8}$/, '');
        const sum = crc32(Buffer.from(covered)).toString(16).padStart(8, '0');
        return Buffer.from(`${covered}${sum}\n`);
      }),
    'stable\\.seal',
  ],
];

function openIn(directory: string, alone: boolean): Promise<OpenedMember> {
  return openMember({
    config: memberConfig(directory, alone),
    commands: dataCommands,
    level: FEATURE_LEVEL,
    platform: systemPlatform,
    logger: silentLogger,
    fatal: () => {},
  });
}

/** Opens and closes the directory. Returns what a test may still read. */
async function startIn(directory: string, alone: boolean) {
  const { store, stable, admission, machine } = await openIn(directory, alone);
  await store.close();
  await stable.close();
  return { admission, keys: machine.keyspace.size };
}

/** Every file below a directory with its bytes. */
function contents(directory: string): Map<string, string> {
  const names = readdirSync(directory, { recursive: true, encoding: 'utf8' }).sort();
  const files = names.filter((name) => statSync(join(directory, name)).isFile());
  return new Map(files.map((name) => [name, readFileSync(join(directory, name), 'latin1')]));
}

describe('a data directory of another format', () => {
  const cases = FILE_KINDS.flatMap((kind) =>
    [DATA_FORMAT - 1, DATA_FORMAT + 2].map((format) => [...kind, format] as const),
  );

  it.each(cases)('is refused: %s', async (_, change, file, format) => {
    const directory = mkdtempSync(join(root, 'copy-'));
    cpSync(image, directory, { recursive: true });
    change(directory, format);
    const message = `${file} has format version ${format}; this program reads version ${DATA_FORMAT}`;
    for (const alone of [true, false]) {
      await expect(openIn(directory, alone)).rejects.toMatchObject({
        code: 'E_FORMAT_VERSION',
        message: expect.stringMatching(new RegExp(message)),
      });
    }
  });

  it('is left unmodified if its format is older', async () => {
    const directory = mkdtempSync(join(root, 'copy-'));
    cpSync(image, directory, { recursive: true });
    FILE_KINDS[0]![1](directory, 2);
    const before = contents(directory);
    await expect(openIn(directory, true)).rejects.toThrow(/Nothing was changed/);
    expect(contents(directory)).toEqual(before);
  });
});

describe.each([1, 3, 5])('a single version number that is damaged to %i', (format) => {
  /** Copies of the image, each with one damaged number in a segment of this manifest type. */
  function damagedCopies(type: 'i' | 'h'): string[] {
    const manifest = readFileSync(join(image, 'appendonlydir/appendonly.aof.manifest'), 'latin1');
    const names = manifest.match(new RegExp(`(?<=file )\\S+(?= seq \\d+ type ${type})`, 'g')) ?? [];
    const copies = names.flatMap((name) => {
      const text = readFileSync(join(image, 'appendonlydir', name), 'latin1');
      return [...text.matchAll(LOG_VERSIONS)].map(({ index }) => {
        const copy = mkdtempSync(join(root, `${name}-${index}-`));
        cpSync(image, copy, { recursive: true });
        edit(join(copy, 'appendonlydir', name), (bytes) =>
          bytes.fill(`${format}`, index, index + 1),
        );
        return copy;
      });
    });
    expect(copies.length).toBeGreaterThan(1);
    return copies;
  }

  it('is reported as damage in the log', async () => {
    for (const copy of damagedCopies('i')) {
      await expect(openIn(copy, true), copy).rejects.toMatchObject({ code: 'E_LOG_CORRUPT' });
    }
  });

  it('does not affect the start in a history segment', async () => {
    for (const copy of damagedCopies('h')) {
      const names = readdirSync(join(copy, 'appendonlydir'));
      await startIn(copy, true);
      // A migration from an older format would replace the files.
      expect(readdirSync(join(copy, 'appendonlydir'))).toEqual(expect.arrayContaining(names));
    }
  });
});

describe('a log that is a single segment without records', () => {
  /** The directory after a first start, which imports the image's snapshot if `hasSnapshot`. */
  async function withVersion(format: number, hasSnapshot: boolean): Promise<string> {
    const directory = mkdtempSync(join(root, 'empty-'));
    const snapshot = lastFileWithSuffix(join(image, 'appendonlydir'), '.base.rdb');
    if (hasSnapshot) cpSync(snapshot, join(directory, 'dump.rdb'));
    await startIn(directory, hasSnapshot);
    const segments = segmentsIn(directory);
    expect(segments.map((path) => readFileSync(path, 'latin1'))).toEqual([
      expect.stringMatching(/^[^\n]*\n$/),
    ]);
    edit(segments[0]!, (bytes) => replaced(bytes, LOG_VERSIONS, `${format}`));
    return directory;
  }

  it.each([3, 5])('is damaged if only that segment has version %i', async (format) => {
    await expect(openIn(await withVersion(format, true), true)).rejects.toMatchObject({
      code: 'E_LOG_CORRUPT',
    });
    const member = await withVersion(format, false);
    await startIn(member, false);
    expect(existsSync(join(member, 'appendonlydir.discarded'))).toBe(true);
  });

  it.each([3, 5])('is refused if the snapshot has version %i too', async (format) => {
    const directory = await withVersion(format, true);
    FILE_KINDS[2]![1](directory, format);
    await expect(openIn(directory, false)).rejects.toMatchObject({ code: 'E_FORMAT_VERSION' });
  });

  it('keeps its data if the version is damaged to a released one', async () => {
    const intact = await startIn(await withVersion(DATA_FORMAT, true), true);
    expect(intact.keys).toBeGreaterThan(0);
    expect(await startIn(await withVersion(1, true), true)).toEqual(intact);
  });
});

describe.each([3, 4, 5])('a member of 0.1.0 with a version number damaged to %i', (format) => {
  it.each([
    ['its segment', 0],
    ['its first record', 1],
    ['its last record', -1],
  ])('rejoins: %s', async (_, position) => {
    const unpacked = mkdtempSync(join(root, 'released-'));
    const archive = join(REPOSITORY, 'test/releases/fixtures/0.1.0-three.tgz');
    execFileSync('tar', ['xzf', archive, '-C', unpacked]);
    const directory = join(unpacked, 'three/node-1');
    edit(segmentsIn(directory)[0]!, (bytes) => {
      const { index } = [...bytes.latin1Slice().matchAll(LOG_VERSIONS)].at(position)!;
      return bytes.fill(`${format}`, index, index + 1);
    });
    expect(await startIn(directory, false)).toEqual({ admission: 'joining', keys: 0 });
    expect(existsSync(join(directory, 'appendonlydir.discarded'))).toBe(true);
  });
});
