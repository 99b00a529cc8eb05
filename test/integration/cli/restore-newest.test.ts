// A restore takes the latest data that the backups have, or fails.

import { randomBytes } from 'node:crypto';
import {
  appendFileSync,
  readdirSync,
  readFileSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, onTestFinished } from 'vitest';
import { systemDisk } from '../../../src/platform/files/disk.js';
import { Directory } from '../../../src/store/backup/directory.js';
import { openTarget } from '../../../src/store/backup/open-target.js';
import type { BackupTarget } from '../../../src/store/backup/target.js';
import {
  archiveLog,
  type GrowingBackup,
  writeBackup,
} from '../../../src/store/backup/write-backup.js';
import { CredentialIssuer } from '../../harness/credential-issuer.js';
import { ObjectStore } from '../../harness/object-store.js';
import { hasPrograms } from '../../harness/programs.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { NodeGroup } from '../store/replica/in-process-nodes.js';
import { cli } from './run-cli.js';

let directory: string;
let from: string;
let group: NodeGroup;

beforeEach(async () => {
  directory = temporaryDirectory();
  from = join(directory, 'backups');
  group = await NodeGroup.start(1);
});
afterEach(async () => {
  await group.stop();
  rmSync(directory, { recursive: true });
});

async function backUpWith(
  key: string,
  place: BackupTarget = new Directory(systemDisk, from),
): Promise<GrowingBackup> {
  const { client, components } = group.nodes[0]!;
  await client.set(key, '1');
  const copy = await components.copies.begin();
  return writeBackup(place, copy, { now: Date.now, random: randomBytes }).finally(() =>
    copy.close(),
  );
}

async function extendWith(key: string, backup: GrowingBackup): Promise<GrowingBackup> {
  const { client, components } = group.nodes[0]!;
  await client.set(key, '1');
  const log = components.copies.follow(backup.last.index);
  return archiveLog(backup, log).finally(() => log.close());
}

const restore = (...flags: string[]) =>
  cli(['restore', `--from=${from}`, `--data-dir=${directory}/restored`, ...flags]);

it('fails if the newest backup is unusable, unless the older one is accepted', async () => {
  await backUpWith('a');
  truncateSync(`${(await backUpWith('b')).title}/snapshot.rdb`, 1);
  expect(await restore()).toMatchObject({
    code: 1,
    error: expect.stringContaining('--accept-older'),
  });
  expect((await restore('--accept-older')).out).toContain('Restored 1 keys');
});

it('fails on a gap in the archived log, unless the restore point is before it', async () => {
  const backup = await backUpWith('a');
  await extendWith('c', await extendWith('b', backup));
  const { title, last } = backup;
  rmSync(
    join(title, readdirSync(title).find((name) => name.startsWith(`log-${last.index + 1}-`))!),
  );
  expect((await restore()).error).toContain(`the log after entry ${last.index} is missing`);
  expect((await restore(`--at=${last.index}`)).code).toBe(0);
});

it('log reports a gap, unless a newer backup has the missing entries', async () => {
  const log = (key: string) => cli(['log', key, `--from=${from}`]);
  const older = await backUpWith('a');
  const withB = await extendWith('b', older);
  const copy = await group.nodes[0]!.components.copies.begin();
  const place = new Directory(systemDisk, from);
  const newer = await writeBackup(place, copy, { now: Date.now, random: randomBytes });
  copy.close();
  await extendWith('d', await extendWith('c', withB));
  expect(await log('c')).toMatchObject({ code: 0, error: '' });

  const { title, last } = withB;
  rmSync(
    join(title, readdirSync(title).find((name) => name.startsWith(`log-${last.index + 1}-`))!),
  );
  const gap = expect.stringContaining(`the log after entry ${last.index} is missing`);
  expect(await log('c')).toEqual({ code: 1, out: '', error: gap });
  expect(await log('b')).toEqual({ code: 1, out: expect.stringMatching(/set b/i), error: gap });

  await extendWith('e', newer);
  expect(await log('c')).toEqual({ code: 0, out: expect.stringMatching(/set c/i), error: '' });
});

it('names an unfinished backup only if it has later entries', async () => {
  const older = await backUpWith('a');
  await backUpWith('b');
  const newer = await extendWith('d', await backUpWith('c'));
  for (const { title } of [older, newer]) rmSync(`${title}/backup.json`);
  const { code, error } = await restore();
  expect(code).toBe(0);
  expect(error).toContain(newer.title);
  expect(error).not.toContain(older.title);
});

it('uses an older backup whose log reaches further', async () => {
  const older = await backUpWith('a');
  await backUpWith('b');
  await extendWith('c', older);
  expect((await restore()).out).toContain('Restored 3 keys');
  expect((await cli(['log', 'c', `--from=${from}`])).out).toMatch(/set c 1/i);
});

it.skipIf(!hasPrograms('openssl'))('finds the bucket of a deployment directory', async () => {
  const store = await ObjectStore.start();
  onTestFinished(() => store.stop());
  const bucket = 's3://bucket/helios';
  await backUpWith('a', await openTarget(bucket, systemDisk, (name) => store.env[name]));
  await cli(['init', 'a.test', `--backup-to=${bucket}`, `--dir=${from}`]);
  const lines = Object.entries(store.env).map(([name, value]) => `${name}=${value}\n`);
  writeFileSync(`${from}/node-1/etc/backup.env`, lines.join(''));
  expect((await cli(['backup', 'check', `--to=${bucket}`], store.env)).code).toBe(0);
  expect((await restore()).out).toContain('Restored 1 keys');
});

it.skipIf(!hasPrograms('openssl'))(
  "reads gs:// with a node's key file, never with its identity",
  async () => {
    const store = await ObjectStore.start();
    const issuer = await CredentialIssuer.start(store);
    onTestFinished(async () => void (await Promise.all([store.stop(), issuer.stop()])));
    const bucket = 'gs://bucket/helios';
    const init = ['init', 'a.test', `--backup-to=${bucket}`, '--backup-credentials=metadata'];
    expect((await cli([...init, `--dir=${from}`])).out).not.toContain('credentials');
    const file = `${from}/node-1/etc/backup.env`;
    expect(readFileSync(file, 'utf8')).toMatch(/^HELIOS_BACKUP_CREDENTIALS=metadata$/m);
    const lines = Object.entries(issuer.endpoints).map(([name, value]) => `${name}=${value}\n`);
    appendFileSync(file, lines.join(''));
    expect((await restore()).code).not.toBe(0);
    expect(issuer.requestCount).toBe(0);

    appendFileSync(file, 'GOOGLE_APPLICATION_CREDENTIALS=/etc/helios/google.json\n');
    expect((await restore()).error).toContain('backup.env names /etc/helios/google.json');

    const env = {
      ...issuer.endpoints,
      ...issuer.configure('Google service_account', `${from}/node-1/etc`),
    };
    await backUpWith('a', await openTarget(bucket, systemDisk, (name) => env[name]));
    expect((await restore()).out).toContain('Restored 1 keys');
  },
);
