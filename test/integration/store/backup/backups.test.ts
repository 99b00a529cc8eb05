// Backups of a node, in a directory and in an object store: what is restored, and what is refused.

import { createHash, randomBytes } from 'node:crypto';
import {
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { silentLogger } from '../../../../src/observe/logger.js';
import type { Disk } from '../../../../src/platform/files/disk.js';
import type { Variables } from '../../../../src/store/backup/bucket.js';
import { listBackups, type StoredBackup } from '../../../../src/store/backup/catalogue.js';
import type { RestorePoint } from '../../../../src/store/backup/moment.js';
import { openTarget } from '../../../../src/store/backup/open-target.js';
import { findBackupCovering } from '../../../../src/store/backup/restorable.js';
import type { BackupTarget } from '../../../../src/store/backup/target.js';
import { archiveLog, writeBackup } from '../../../../src/store/backup/write-backup.js';
import { Machine } from '../../../../src/store/machine/machine.js';
import { loadStoredData } from '../../../../src/store/offline/backup-data.js';
import { keyHistory } from '../../../../src/store/offline/key-history.js';
import { loadBackup } from '../../../../src/store/offline/restore.js';
import { systemPlatform } from '../../../../src/store/platform/platform.js';
import { allCommands } from '../../../../src/store/server/commands/registry.js';
import { ObjectStore } from '../../../harness/object-store.js';
import { temporaryDirectory } from '../../../harness/temporary-directory.js';
import { eventually } from '../../../harness/waiting.js';
import { FullDisk } from '../../../unit/store/storage/full-disk.js';
import { NodeGroup } from '../replica/in-process-nodes.js';

const { disk } = systemPlatform;
const NO_VARIABLES: Variables = () => undefined;
/** Large enough for a multipart upload. */
const LARGE = randomBytes(9 * 2 ** 20);

let directory: string;
let store: ObjectStore;
let group: NodeGroup;
/** The log position just before FLUSHALL. */
let beforeFlush: RestorePoint;
const targets = new Map<string, BackupTarget>();

async function backUp(target: BackupTarget) {
  const copy = await group.nodes[0]!.components.copies.begin();
  try {
    return await writeBackup(target, copy, { now: Date.now, random: randomBytes });
  } finally {
    copy.close();
  }
}

async function valuesAt(backup: StoredBackup, moment: RestorePoint | null): Promise<string[]> {
  const machine = new Machine({ node: '', incarnation: 0 }, null, allCommands);
  const options = { skipEntry: [], logger: silentLogger };
  await loadStoredData(options, backup, machine, moment);
  const [database] = machine.keyspace.databases;
  return ['a', 'b'].map((key) => String(database!.peek(key, machine.time) ?? ''));
}

/** Loads the backup and compares digests. */
function verifyBackup(backup: StoredBackup, all: readonly StoredBackup[]) {
  const options = { platform: systemPlatform, commands: allCommands, skipEntry: [] };
  const known = all.map(({ about }) => about);
  return loadBackup({ ...options, logger: silentLogger }, backup, known);
}

beforeAll(async () => {
  directory = temporaryDirectory();
  store = await ObjectStore.start();
  group = await NodeGroup.start(1);
  const { client, components } = group.nodes[0]!;
  const env: Variables = (name) => store.env[name];
  targets.set('a directory', await openTarget(join(directory, 'place/'), disk, env));
  targets.set('a bucket', await openTarget('s3://bucket/of & me/', disk, env));
  await client.set('a', '1');
  await client.set('large', LARGE);
  const firstBackups = new Map<BackupTarget, Awaited<ReturnType<typeof backUp>>>();
  for (const target of targets.values()) firstBackups.set(target, await backUp(target));
  await client.set('b', '2');
  beforeFlush = { index: components.machine.appliedIndex };
  await client.flushall();
  await client.set('a', 'new');
  // The log continues from the first backup to the second.
  const log = components.copies.follow(
    Math.min(...[...firstBackups.values()].map(({ last }) => last.index)),
  );
  for (const backup of firstBackups.values()) await archiveLog(backup, log);
  log.close();
  await client.save();
  for (const target of targets.values()) await backUp(target);
});
afterAll(async () => {
  await group.stop();
  await store.stop();
  rmSync(directory, { recursive: true });
});

describe.each(['a directory', 'a bucket'])('backups in %s', (kind) => {
  it('restore both the state before a mistake and the latest state', async () => {
    const target = targets.get(kind)!;
    expect(await valuesAt(await findBackupCovering(target, beforeFlush), beforeFlush)).toEqual([
      '1',
      '2',
    ]);
    expect(await valuesAt(await findBackupCovering(target, null), null)).toEqual(['new', '']);
  });

  it('replay from one backup to the next with matching digests', async () => {
    const { backups, broken } = await listBackups(targets.get(kind)!);
    expect([backups.length, broken]).toEqual([2, []]);
    const [first, second] = backups as [StoredBackup, StoredBackup];
    expect(first.last.index).toBeGreaterThanOrEqual(second.about.index);
    expect(await verifyBackup(first, backups)).toMatchObject({ keys: 1, endsEarly: false });
    const other = { ...second.about, digest: '0123456789abcdef' };
    await expect(verifyBackup(first, [{ ...second, about: other }])).rejects.toThrow(
      /differs from the data of the cluster at entry \d+: its digest is/,
    );
  });

  it('show the history of a key', async () => {
    const env: Variables = (name) => store.env[name];
    const events = await keyHistory(
      { platform: systemPlatform, env, commands: allCommands },
      targets.get(kind)!.title,
      'b',
    );
    expect(events.map(({ user, command }) => [user, ...command])).toEqual([
      ['default', 'set', 'b', '2'],
      ['default', 'flushall'],
    ]);
  });

  it('contain only public information about members', async () => {
    const target = targets.get(kind)!;
    const key = readFileSync(join(group.nodes[0]!.dataDir, 'raft/member.key'), 'latin1');
    const secret = (JSON.parse(key) as { pem: string }).pem.split('\n')[1]!;
    const { backups } = await listBackups(target);
    for (const { folder } of backups) {
      for (const { name, bytes } of await target.files(folder)) {
        const buffer = Buffer.alloc(bytes);
        await (await target.open(`${folder}/${name}`)).read(0, buffer);
        expect(buffer.includes(secret), name).toBe(false);
      }
    }
  });
});

it('a live data directory shows the history of a key from before its snapshot', async () => {
  const options = { platform: systemPlatform, env: NO_VARIABLES, commands: allCommands };
  const events = await keyHistory(options, group.nodes[0]!.dataDir, 'b');
  expect(events.map(({ command }) => command)).toEqual([['set', 'b', '2'], ['flushall']]);
});

it('the log says when a key and fields of a hash have expired', async () => {
  const { client, dataDir } = group.nodes[0]!;
  /** Lists a key's events after FLUSHALL. Expiry events include the ms since the previous event. */
  const eventsOf = async (key: string): Promise<string[]> => {
    const options = { platform: systemPlatform, env: NO_VARIABLES, commands: allCommands };
    const events = (await keyHistory(options, dataDir, key)).slice(1);
    return events.map(({ time, command: [name = '', , ...more] }, i) =>
      name.endsWith('expired') ? [name, ...more, time - events[i - 1]!.time].join(' ') : name,
    );
  };
  const expireScript = "return redis.call('PEXPIRE', KEYS[1], ARGV[1])";
  await client.eval(expireScript, 1, 'another', 1);
  await client.set('soon', '1', 'PX', 100_000);
  await client.set('soon', '2', 'PX', 3);
  await client.set('by script', '1');
  await client.evalsha(createHash('sha1').update(expireScript).digest('hex'), 1, 'by script', 2);
  await client.hset('hash', { f: 1, g: 2 });
  await client.call('hpexpire', 'hash', 1, 'fields', 1, 'f');
  await client.set('stays', '1', 'PX', 100_000);
  await client.persist('stays');
  await eventually('all have expired', async () => {
    return (await client.exists('soon', 'by script')) + (await client.hlen('hash')) === 1;
  });
  await client.set('soon', '3');
  expect(await eventsOf('soon')).toEqual(['set', 'set', 'expired 3', 'set']);
  expect(await eventsOf('by script')).toEqual(['set', 'evalsha', 'expired 2']);
  expect(await eventsOf('hash')).toEqual(['hset', 'hpexpire', 'hexpired f 1']);
  expect(await eventsOf('stays')).toEqual(['set', 'persist']);
});

describe('a backup target', () => {
  /** Copies the backup directory, applies `change`, and opens the copy. */
  async function modifiedTarget(
    change: (path: string, folders: string[]) => void,
  ): Promise<BackupTarget> {
    const path = join(directory, `changed-${randomBytes(4).toString('hex')}`);
    cpSync(join(directory, 'place'), path, { recursive: true });
    change(path, readdirSync(path).sort());
    return openTarget(path, disk, NO_VARIABLES);
  }

  it.each<[string, (path: string, folders: string[]) => void, RegExp]>([
    ['that is missing', (path) => rmSync(path, { recursive: true }), /does not exist$/],
    [
      'that is a file',
      (path) => {
        rmSync(path, { recursive: true });
        writeFileSync(path, '');
      },
      /is not a directory$/,
    ],
    [
      'without backups',
      (path, folders) => {
        for (const each of folders) rmSync(join(path, each), { recursive: true });
      },
      /has no backups$/,
    ],
    [
      'with only half a backup',
      (path, [first, second]) => {
        rmSync(join(path, first!), { recursive: true });
        rmSync(join(path, second!, 'backup.json'));
      },
      /is not complete: it has no backup\.json$/,
    ],
    [
      'whose only backup was cut off',
      (path, [first, second]) => {
        rmSync(join(path, first!), { recursive: true });
        truncateSync(join(path, second!, 'snapshot.rdb'), 100);
      },
      /is damaged: snapshot\.rdb has 100 bytes instead of \d+$/,
    ],
    [
      'whose only backup was written by a newer version',
      (path, [first, second]) => {
        rmSync(join(path, first!), { recursive: true });
        writeFileSync(join(path, second!, 'backup.json'), '{"format":3,"program":"9.0"}');
      },
      /was written by a newer version of Helios \(9\.0\): use that one$/,
    ],
    [
      'with backups of two clusters',
      (path, [first]) => {
        const file = join(path, first!, 'backup.json');
        const text = readFileSync(file, 'utf8');
        writeFileSync(file, text.replace(/"cluster": "\w/, '"cluster": "x'));
      },
      /has backups of 2 clusters\. Name one of them: the newest of each are .* and /,
    ],
  ])('%s is refused', async (_, change, message) => {
    await expect(findBackupCovering(await modifiedTarget(change), null)).rejects.toThrow(message);
  });

  it('cannot restore to a time before its first backup', async () => {
    const moment = { time: Date.UTC(2020, 0) };
    await expect(findBackupCovering(targets.get('a directory')!, moment)).rejects.toThrow(
      /^.* begins at entry/,
    );
  });

  it('names the file that is damaged', async () => {
    const target = await modifiedTarget((path, folders) => {
      const files = folders.flatMap((folder) =>
        readdirSync(join(path, folder)).map((name) => join(path, folder, name)),
      );
      const file = files.find((each) => each.includes('/log-'))!;
      const bytes = readFileSync(file);
      bytes[bytes.length - 3]! ^= 1;
      writeFileSync(file, bytes);
    });
    const { backups } = await listBackups(target);
    await expect(verifyBackup(backups[0]!, [])).rejects.toThrow(
      /log-\d+-\d+-.*: payload checksum does not match/,
    );
  });

  it('that is full keeps no partial backup', async () => {
    const full = new FullDisk();
    const path = join(directory, 'full');
    mkdirSync(path);
    full.refusals = 1;
    const target = await openTarget(path, full.disk as Disk, NO_VARIABLES);
    await expect(backUp(target)).rejects.toThrow(`the disk of ${path} is full`);
    expect(readdirSync(path)).toEqual([]);
  });
});

describe('an object store', () => {
  const names = (): string[] => [...store.objects.keys()];

  it.each<[string, readonly [number, string], RegExp]>([
    ['is full', [507, 'X'], /refuses s3:.*: it is full, or the quota is used up$/],
    ['reports clock skew', [403, 'RequestTimeTooSkewed'], /: the clock of this machine is wrong/],
  ])('that %s keeps no partial backup', async (_, failure, message) => {
    const kept = names();
    const target = targets.get('a bucket')!;
    store.failures.push(failure);
    await expect(backUp(target)).rejects.toThrow(message);
    expect(names()).toEqual(kept);
  });

  it('with one unreadable backup.json still offers the other backups, and says so', async () => {
    const target = targets.get('a bucket')!;
    const [older, newer] = (await listBackups(target)).backups as [StoredBackup, StoredBackup];
    store.intercept = ({ url }, response) => {
      if (url!.endsWith(`${newer.folder}/backup.json`)) response.writeHead(403).end();
      return response.writableEnded;
    };
    const skipped: string[] = [];
    const found = await findBackupCovering(target, null, (problem) => skipped.push(problem));
    store.intercept = () => false;
    expect(found.folder).toBe(older.folder);
    expect(skipped).toEqual([expect.stringContaining(`${newer.folder} is unreadable`)]);
  });

  it('is retried when it is busy', async () => {
    store.failures.push([503, 'SlowDown']);
    expect(await targets.get('a bucket')!.folders()).toHaveLength(2);
  });

  it.each<[string, string, Readonly<Record<string, string>>, RegExp]>([
    [
      'a wrong key',
      's3://bucket',
      { AWS_SECRET_ACCESS_KEY: 'x' },
      /AWS_SECRET_ACCESS_KEY is wrong$/,
    ],
    ['another bucket', 's3://other/a', {}, /there is no bucket other$/],
    ['no key', 's3://bucket', { AWS_ACCESS_KEY_ID: '' }, /needs AWS_ACCESS_KEY_ID and/],
    ['no bucket', 's3:///a', {}, /names no bucket: expected s3:\/\/bucket\/prefix$/],
    [
      'a wrong address',
      's3://bucket',
      { AWS_ENDPOINT_URL: 'store' },
      /AWS_ENDPOINT_URL is not an http/,
    ],
  ])('with %s is refused', async (_, title, variables, message) => {
    const env: Variables = (name) => ({ ...store.env, ...variables })[name];
    const asked = openTarget(title, disk, env).then((target) => target.folders());
    await expect(asked).rejects.toThrow(message);
  });
});
