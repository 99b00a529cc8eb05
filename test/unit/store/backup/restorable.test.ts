// Writes backups of a made-up log to a directory, damages them, and asks what can be restored.
// Encryption runs in ./dist/platform/age-worker.cjs.

import { randomBytes } from 'node:crypto';
import { readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { type Disk, systemDisk } from '../../../../src/platform/files/disk.js';
import { DiskError } from '../../../../src/platform/files/disk-fault.js';
import { isAbandoned } from '../../../../src/store/backup/abandoned.js';
import { hasBackups, inspectBackup, listBackups } from '../../../../src/store/backup/catalogue.js';
import type { CopyMetadata, DataCopy } from '../../../../src/store/backup/copy.js';
import { Directory } from '../../../../src/store/backup/directory.js';
import { haveSameKeys, openSnapshot, withKeys } from '../../../../src/store/backup/encryption.js';
import type { RestorePoint } from '../../../../src/store/backup/moment.js';
import { readSegments } from '../../../../src/store/backup/read-log.js';
import { planRestore } from '../../../../src/store/backup/restorable.js';
import { singleChunk, writeWhole } from '../../../../src/store/backup/target.js';
import {
  archiveLog,
  probeTarget,
  type WriteOptions,
  writeBackup,
} from '../../../../src/store/backup/write-backup.js';
import {
  ageRecipientOf,
  generateAgeIdentity,
} from '../../../../src/store/platform/age/age-thread.js';
import { temporaryDirectory } from '../../../harness/temporary-directory.js';

const SNAPSHOT = randomBytes(2 ** 20 + 1);
const DENIED = new DiskError(
  'open',
  'path',
  Object.assign(new Error('denied'), { code: 'EACCES' }),
);

let disk: Disk;
let place: Directory;
let openFiles: number;
/** Each sync of a file. */
const synced = vi.fn();

beforeEach(() => {
  openFiles = 0;
  const open: Disk['open'] = async (...args) => {
    const file = await systemDisk.open(...args);
    const close = file.close.bind(file);
    const sync = file.sync.bind(file);
    openFiles++;
    file.close = () => close().finally(() => openFiles--);
    file.sync = (done) => sync(synced.mockImplementation(done));
    return file;
  };
  disk = { ...systemDisk, open };
  place = new Directory(disk, temporaryDirectory());
});
afterEach(() => {
  rmSync(place.title, { recursive: true });
  expect(openFiles).toBe(0);
});

/** Entry N is written at second N, and each log file has two entries. The first file is not archived. */
async function backUp(index: number, end: number, more: Partial<CopyMetadata & WriteOptions> = {}) {
  const names = { cluster: 'c', node: 'n', program: 'p', digest: 'd' };
  const facts = {
    ...names,
    index,
    term: 1,
    time: index * 1000,
    bytes: 9,
    through: index + 2,
    ...more,
  };
  const copy: DataCopy = {
    facts,
    end: facts.through,
    snapshot: () => singleChunk(SNAPSHOT.subarray(0, facts.bytes)),
    log: async ({ index: at }) => {
      return {
        first: at + 1,
        index: at + 2,
        term: 1,
        time: (at + 2) * 1000,
        bytes: Buffer.from('log'),
      };
    },
    close: () => {},
  };
  const backup = await writeBackup(place, copy, {
    now: () => facts.time,
    random: randomBytes,
    ...more,
  });
  return archiveLog(backup, { ...copy, end });
}

async function planAt(moment: RestorePoint | null = null): Promise<string> {
  const { backup, obstacles, lostTail } = await planRestore(
    place,
    await listBackups(place),
    moment,
  );
  const notes = obstacles.map(({ isLoss, problem }) => `${isLoss ? 'loss' : 'stop'} ${problem}`);
  return [backup && `${backup.about.index}-${backup.last.index}`, ...notes, lostTail]
    .filter(Boolean)
    .join('; ');
}

const log = (first: number) => `log-${first}-${first + 1}-1-${first + 1}000.aof`;
const lose =
  (...names: string[]) =>
  (path: string) =>
    names.map((name) => rmSync(`${path}/${name}`));
const put =
  (name: string, text = '') =>
  (path: string) =>
    writeFileSync(`${path}/${name}`, text);
const describeAs = (fields: object) => (path: string) => {
  const about = JSON.parse(readFileSync(`${path}/backup.json`, 'utf8'));
  put('backup.json', JSON.stringify({ ...about, ...fields }))(path);
};
const BAD_FIELDS = [
  { index: 1.5 },
  { node: 1 },
  { ancestors: 1 },
  { forkIndex: 'a' },
  { logBytes: 'a' },
  { recipients: ['a'] },
  { format: 0, recipients: ['a'], encryptedBytes: 9 },
  { format: 2, recipients: ['a'] },
  ...['a', [], ['a', 1]].map((recipients) => ({ format: 2, recipients, encryptedBytes: 9 })),
];

type Case = [string, (path: string) => unknown, RegExp, RestorePoint?];

// The older backup has the entries 10 to 24, and the newer one, which is damaged, 20 to 28.
it.each<Case>([
  ['nothing', lose(), /^20-28$/],
  ['nothing, at its start', lose(), /^20-28$/, { time: 20_000 }],
  ['nothing, before its start', lose(), /^10-24$/, { index: 19 }],
  ['nothing, too early', lose(), /^stop .* begins at entry 10/, { index: 9 }],
  ['an interrupted write', put('size-29-30-3'), /^20-28$/],
  ["another member's marker", put('size-27-28-4'), /^20-28$/],
  ["another member's segment", put('log-28-29-1-0.aof', 'log'), /^20-29$/],
  ["another member's shorter segment", put('log-27-27-1-0.aof', 'log'), /^20-28$/],
  ['its last two files lost', lose(log(25), log(27)), /^20-24; \/.* 24 is missing.* entry 26$/],
  ['its last three files lost', lose(log(23), log(25), log(27)), /^10-24; \/.* 22 is missing/],
  ['those lost after the point', lose(log(25), log(27)), /^20-24$/, { index: 24 }],
  ['a gap', lose(log(25)), /^20-24; loss .* 24 is missing$/],
  ['a gap after the point', lose(log(25)), /^20-24$/, { time: 24_000 }],
  ['an empty file', put(log(27)), /^20-26; loss .* 26 is missing$/],
  ['a truncated file', put(log(27), 'lo'), /^20-26; loss .* is truncated$/],
  ['its first file lost', lose(log(21)), /^10-24; loss .* 20 is missing$/],
  ['its first file truncated', put(log(21), 'lo'), /^10-24; loss .* 2 bytes instead of 3$/],
  ['no snapshot', lose('snapshot.rdb'), /^10-24; loss \S+ is damaged: snapshot.rdb is missing$/],
  ['an empty snapshot', put('snapshot.rdb'), /has 0 bytes instead of 9$/],
  ['no description', lose('backup.json'), /^10-24$/],
  ['an empty description', put('backup.json'), /^10-24; loss .* is damaged$/],
  ['a huge description', put('backup.json', ' '.repeat(2 ** 21)), /it is too large$/],
  ...BAD_FIELDS.map((it): Case => [JSON.stringify(it), describeAs(it), /backup.json is damaged$/]),
])('plans the restore of a backup with %s', async (_, damage, expected, moment) => {
  await backUp(10, 24);
  damage((await backUp(20, 28)).title);
  expect(await planAt(moment)).toMatch(expected);
});

it('sees no loss in files that come or go while it lists them', async () => {
  const { folder } = await backUp(10, 60);
  const files = await place.files(folder);
  const early = files.filter(({ name }) => name !== log(57) && name !== log(59));
  vi.spyOn(place, 'files').mockResolvedValueOnce([]).mockResolvedValueOnce(early);
  expect(await planAt()).toBe('10-60');
  const { open } = disk;
  vi.spyOn(disk, 'open').mockImplementationOnce((...args) =>
    place.remove(folder).then(() => open(...args)),
  );
  expect(await planAt()).toMatch(/^loss .* has no backups$/);
  expect([await inspectBackup(place, folder), await hasBackups(place)]).toEqual([null, false]);
});

it('ignores an older backup that is damaged, but not one that it may not read', async () => {
  const { title, folder } = await backUp(10, 12);
  await backUp(20, 22);
  expect(await inspectBackup(place, folder)).toMatchObject({ last: { index: 12 } });
  lose('snapshot.rdb')(title);
  expect(await planAt()).toBe('20-22');
  const list = vi.spyOn(disk, 'list');
  list.mockImplementation((path) =>
    path === title ? Promise.reject(DENIED) : systemDisk.list(path),
  );
  expect(await planAt()).toMatch(/^20-22; stop .* is unreadable/);
  await expect(inspectBackup(place, folder)).rejects.toBe(DENIED);
  list.mockRejectedValue(DENIED).mockResolvedValueOnce([]).mockResolvedValueOnce([folder]);
  await expect(planAt()).rejects.toBe(DENIED);
  await expect(place.absence()).rejects.toBe(DENIED);
});

it('follows a recovery, and chooses no side of a split brain', async () => {
  lose(log(27), log(29))((await backUp(10, 30)).title);
  await backUp(14, 16, { timeline: 'a', ancestors: '', forkIndex: 12 });
  expect(await planAt()).toBe('14-16');
  await backUp(16, 18, { timeline: 'b', ancestors: '', forkIndex: 12 });
  expect(await planAt()).toMatch(/^stop .* both sides of a split brain/);
});

it('syncs a file before it gets its name, and leaves nothing of a failed write', async () => {
  const rename = vi.spyOn(disk, 'rename');
  const syncDirectory = vi.spyOn(disk, 'syncDirectory');
  synced.mockClear();
  await probeTarget(place, '2026-01-01T000000Z-abcdef');
  expect(synced).toHaveBeenCalledBefore(rename);
  expect(syncDirectory).toHaveBeenCalledAfter(rename);
  await expect(place.write('a', 2, singleChunk(Buffer.alloc(1)))).rejects.toThrow('1 of 2 bytes');
  await writeWhole(place, 'photos/a', SNAPSHOT);
  await place.remove('photos');
  expect(readdirSync(place.title)).toEqual(['photos']);
});

it('reports its progress, and takes a half-removed backup for abandoned after a day', async () => {
  const progress = vi.fn();
  const { folder, title } = await backUp(0, 2, { progress });
  expect(progress.mock.calls.map(String)).toEqual(['9,9,0,2', '9,9,2,2']);
  vi.spyOn(disk, 'removeDirectory').mockRejectedValue(DENIED);
  await expect(place.remove(folder)).rejects.toBe(DENIED);
  const [broken] = (await listBackups(place)).broken;
  expect([24, 25].map((hours) => isAbandoned(broken!, hours * 3_600_000))).toEqual([false, true]);
  expect(isAbandoned({ ...broken!, isComplete: true }, Infinity)).toBe(false);
  expect(await hasBackups(new Directory(disk, title))).toBe(true);
});

it('names the backups of upgrades that are in clear text', async () => {
  const names = [
    'before-0.8.0/a/1.rdb',
    'before-0.8.0/a/2',
    'before-0.9.0/b/1.rdb.age',
    'c/d/1.rdb',
  ];
  for (const name of names) await writeWhole(place, name, Buffer.alloc(1));
  expect(await place.clearTextUpgradeBackups()).toEqual([`${place.title}/before-0.8.0/a`]);
});

it('reads an encrypted backup only with its key, in order, and undamaged', async () => {
  const identity = await generateAgeIdentity();
  const recipient = await ageRecipientOf(identity);
  const locked = await backUp(10, 14, { recipients: [recipient], bytes: SNAPSHOT.length });
  put(log(15), 'log')(locked.title);
  expect(await planAt()).toBe('10-14');
  await expect(openSnapshot(locked)).rejects.toThrow('no private key was given');
  const other = withKeys(place, [{ identity: '', recipient: 'other' }]);
  await expect(openSnapshot({ ...locked, place: other })).rejects.toThrow('key is for other');
  expect([['a'], ['b', 'a'], ['a', 'b', 'c']].map((it) => haveSameKeys(it, ['a', 'b']))).toEqual([
    false,
    true,
    false,
  ]);

  const backup = { ...locked, place: withKeys(other, [{ identity, recipient }]) };
  for (const length of [5, 2 ** 21]) {
    const file = await openSnapshot(backup);
    const room = Buffer.alloc(length);
    await file.read(0, Buffer.alloc(3));
    await expect(file.read(0, room)).rejects.toThrow('cannot seek');
    const bytes = room.subarray(0, await file.read(3, room));
    expect(bytes.equals(SNAPSHOT.subarray(3, 3 + length))).toBe(true);
    await file.close();
  }
  const name = `${log(13)}.age`;
  const stored = (await inspectBackup(backup.place, backup.folder))!;
  const readLast = () => readSegments([{ backup: stored, piece: stored.pieces.at(-1)! }]).next();
  expect(String((await readLast()).value!.bytes)).toBe('log');
  truncateSync(`${backup.title}/${name}`, 100);
  await expect(readLast()).rejects.toThrow('it cannot be decrypted');
});
