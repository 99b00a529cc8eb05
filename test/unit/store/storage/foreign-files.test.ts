// Which files of a Redis or Valkey directory hold its data.

import { mkdirSync, utimesSync, writeFileSync } from 'node:fs';
import { basename } from 'node:path';
import { expect, it } from 'vitest';
import { systemDisk } from '../../../../src/platform/files/disk.js';
import { findBackup } from '../../../../src/store/storage/backup.js';
import { findRedisFiles } from '../../../../src/store/storage/foreign-files.js';
import { temporaryDirectory } from '../../../harness/temporary-directory.js';

const SAVED_AT = Date.UTC(2026, 5, 1) / 1000;

/** An RDB file without keys, saved at that time. */
function rdb(ctime = SAVED_AT): Buffer {
  const text = (word: string): string => String.fromCharCode(word.length) + word;
  const aux = `\xfa${text('ctime')}${text(String(ctime))}`;
  return Buffer.from(`REDIS0011${aux}\xff${'\0'.repeat(8)}`, 'latin1');
}

type Files = Readonly<Record<string, string | Buffer>>;
const LOG = '*1\r\n$4\r\nPING\r\n';
const MANIFEST = 'file x.1.incr.aof seq 1 type i\n';

/** `changed`: when the log was last written, in seconds after the RDB file. */
function directoryWith(files: Files, changed = 0): string {
  const directory = temporaryDirectory();
  for (const [name, content] of Object.entries(files)) {
    const path = `${directory}/${name}`;
    mkdirSync(path.slice(0, path.lastIndexOf('/')), { recursive: true });
    writeFileSync(path, content);
    utimesSync(path, SAVED_AT + changed, SAVED_AT + changed);
  }
  return directory;
}

const AOF_AND_RDB = { 'appendonly.aof': LOG, 'dump.rdb': rdb() };
const MULTI_PART_AOF = {
  'appendonlydir/temp-x.manifest': 'file gone.aof seq 1 type i\n',
  'appendonlydir/x.manifest': MANIFEST,
  'appendonlydir/x.1.incr.aof': LOG,
};

const CASES: [string, Files, changed: number, taken: string, why: RegExp][] = [
  ['only an RDB file', { 'dump.rdb': rdb() }, 0, 'dump.rdb', /no other data/],
  ['an RDB file of another name', { 'mail.rdb': rdb() }, 0, 'mail.rdb', /no other data/],
  ['an AOF newer than the RDB file', AOF_AND_RDB, 9, 'appendonly.aof', /after dump.rdb was/],
  [
    'an AOF older than the RDB file',
    AOF_AND_RDB,
    -9,
    'dump.rdb',
    /after the last change of appendonly/,
  ],
  [
    'appendonly no, although the log is newer',
    { ...AOF_AND_RDB, 'redis.conf': 'appendonly yes\r\n# appendonly yes\r\nAppendOnly "no"\r\n' },
    9,
    'dump.rdb',
    /^redis.conf says appendonly no$/,
  ],
  [
    'appendonly yes, although the RDB file is newer',
    { ...AOF_AND_RDB, 'valkey.conf': 'appendonly yes' },
    -9,
    'appendonly.aof',
    /^valkey.conf says appendonly yes$/,
  ],
  [
    'dbfilename',
    { ...AOF_AND_RDB, 'my.rdb': rdb(), 'redis.conf': 'dbfilename my.rdb\nappendonly no' },
    9,
    'my.rdb',
    /appendonly no/,
  ],
  [
    'an included file',
    {
      ...AOF_AND_RDB,
      'redis.conf': 'include conf.d/*.conf\ninclude /gone/x\n',
      'conf.d/a.conf': "include ../redis.conf\nappendonly 'no'",
    },
    9,
    'dump.rdb',
    /appendonly no/,
  ],
  [
    'appendfilename and appenddirname',
    {
      ...AOF_AND_RDB,
      'redis.conf': 'appendfilename x\nappenddirname parts\nappendonly yes',
      'parts/x.manifest': MANIFEST,
      'parts/x.1.incr.aof': LOG,
    },
    0,
    'x.1.incr.aof',
    /appendonly yes/,
  ],
  [
    'a multi-part AOF with a custom name',
    { ...MULTI_PART_AOF, 'dump.rdb': rdb() },
    9,
    'x.1.incr.aof',
    /after dump/,
  ],
];

it.each(CASES)(
  'selects the right data file in a directory with %s',
  async (_, files, changed, expectedFile, why) => {
    const directory = directoryWith(files, changed);
    const found = await findRedisFiles(systemDisk, directory);
    expect(found?.files.map((path) => basename(path))).toEqual([expectedFile]);
    expect(found?.why).toMatch(why);
    expect(await findBackup(systemDisk, directory)).toEqual(found);
  },
);

it('the command line takes precedence over redis.conf', async () => {
  const directory = directoryWith({ ...AOF_AND_RDB, 'redis.conf': 'appendonly yes' });
  const given = { by: 'the command line', appendonly: 'false' };
  expect(await findRedisFiles(systemDisk, directory, given)).toMatchObject({
    description: 'dump.rdb',
    why: 'the command line says appendonly no',
  });
});

it('ignores an RDB file other than the one that redis.conf names', async () => {
  const directory = directoryWith({ 'old.rdb': rdb(), 'redis.conf': 'dbfilename new.rdb' });
  expect(await findRedisFiles(systemDisk, directory)).toBeNull();
});

it('never treats an AOF as Redis data if its manifest says that Helios wrote it', async () => {
  const own = {
    ...MULTI_PART_AOF,
    'appendonlydir/x.manifest': MANIFEST.replace('\n', ' by helios\n'),
  };
  expect(await findRedisFiles(systemDisk, directoryWith(own))).toBeNull();
  expect(await findRedisFiles(systemDisk, directoryWith(MULTI_PART_AOF))).not.toBeNull();
});

it('refuses to choose between several RDB files without configuration', async () => {
  const directory = directoryWith({ 'monday.rdb': rdb(), 'tuesday.rdb': rdb() });
  await expect(findRedisFiles(systemDisk, directory)).rejects.toMatchObject({
    code: 'E_FOREIGN_DATA',
    message: expect.stringMatching(/monday.rdb, tuesday.rdb.*redis.conf/),
  });
});

it('looks for data next to redis.conf first, then in its configured dir', async () => {
  const data = directoryWith({ 'a.rdb': rdb(), 'b.rdb': rdb() });
  const conf = `dir ${data}\ndbfilename b.rdb\n`;
  const elsewhere = directoryWith({ 'redis.conf': conf });
  const copy = directoryWith({ 'redis.conf': conf, 'b.rdb': rdb() });
  const filesOf = async (path: string) => {
    const found = await findBackup(systemDisk, `${path}/redis.conf`);
    return found.files;
  };
  expect(await filesOf(elsewhere)).toEqual([`${data}/b.rdb`]);
  expect(await filesOf(copy)).toEqual([`${copy}/b.rdb`]);
});
