// The schedule notices when its target loses files, and agrees with `restore` and `backup verify`.

import { readdirSync, renameSync, rmSync, statSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, onTestFinished } from 'vitest';
import { newBackupKey } from '../../../../src/cli/backup/backup-keys.js';
import { listBackups, type StoredBackup } from '../../../../src/store/backup/catalogue.js';
import { Directory } from '../../../../src/store/backup/directory.js';
import { SNAPSHOT, storedName } from '../../../../src/store/backup/names.js';
import { systemPlatform } from '../../../../src/store/platform/platform.js';
import { Cluster } from '../../../harness/cluster.js';
import { startAlone } from '../../../harness/daemon.js';
import { ask } from '../../../harness/resp-client.js';
import { temporaryDirectory } from '../../../harness/temporary-directory.js';
import { eventually } from '../../../harness/waiting.js';
import { cli, doctorReports } from '../../cli/run-cli.js';
import { NodeGroup, type TestNode } from '../replica/in-process-nodes.js';

const { disk } = systemPlatform;
let directory: string;
let target: Directory;
let group: NodeGroup;
let node: TestNode;
let isReadOnly: boolean;
let beforeSync: (path: string) => void;
let restores = 0;

beforeEach(async () => {
  directory = temporaryDirectory();
  // Runs last, when no node writes backups any more.
  onTestFinished(() => rmSync(directory, { recursive: true }));
  target = new Directory(disk, join(directory, 'backups'));
  isReadOnly = false;
  const makeDirectory = async (path: string): Promise<void> => {
    if (isReadOnly && path.startsWith(target.title)) throw new Error('the share is read-only');
    await disk.makeDirectory(path);
  };
  beforeSync = () => {};
  const syncDirectory = (path: string): Promise<void> => {
    beforeSync(path);
    return disk.syncDirectory(path);
  };
  const args = [`-backup-to=${target.title}`, '-backup-log-interval=20ms', '-backup-keep=1'];
  group = await NodeGroup.start(1, args, () => ({
    ...systemPlatform,
    disk: { ...disk, makeDirectory, syncDirectory },
  }));
  node = group.nodes[0]!;
});
afterEach(() => group.stop());

/** Writes a key, and waits until it is archived. */
async function archive(key: string): Promise<StoredBackup> {
  await node.client.set(key, '1');
  const { appliedIndex } = node.components.machine;
  return eventually(`${key} is archived`, async () => {
    const { backups } = await listBackups(target);
    return backups.find(({ last }) => last.index >= appliedIndex) ?? null;
  });
}

/** A backup with at least two segments after its start. */
async function grownBackup(): Promise<StoredBackup> {
  await archive('a');
  await archive('b');
  return archive('c');
}

const restore = () =>
  cli(['restore', `--from=${target.title}`, `--data-dir=${directory}/restored-${++restores}`]);
const verify = () => cli(['backup', 'verify', `--from=${target.title}`]);
const logged = (event: string): number =>
  node.log.lines.filter((line) => line.startsWith(event)).length;

/** A rename is atomic, whereas a removal fails if the schedule creates a file meanwhile. */
const loseLocation = () => renameSync(target.title, `${target.title}-lost`);

async function expectRecovery(keys: number): Promise<void> {
  await eventually('a restore', async () =>
    (await restore()).out.includes(`Restored ${keys} keys`),
  );
  // A running write or survey may notice the loss before the check of the next round does.
  const lost = logged('A backup has lost files');
  expect(lost).toBeLessThan(2);
  expect(lost + logged('Backups cannot be restored')).toBeGreaterThan(0);
  await eventually('the status', async () =>
    (await node.client.info('persistence')).includes('backup_last_status:ok'),
  );
}

const LOSSES: Readonly<Record<string, (backup: StoredBackup) => void>> = {
  'the whole location': loseLocation,
  'backup.json': ({ title }) => rmSync(`${title}/backup.json`),
  'a part of the snapshot': ({ title }) => truncateSync(`${title}/snapshot.rdb`, 10),
  'a segment in the middle': ({ title, pieces }) => rmSync(`${title}/${pieces.at(-2)!.name}`),
  'the contents of a segment': ({ title, pieces }) =>
    truncateSync(`${title}/${pieces.at(-2)!.name}`),
  'the contents of the last segment': ({ title, pieces }) =>
    truncateSync(`${title}/${pieces.at(-1)!.name}`),
  'the last segment': ({ title, pieces }) => rmSync(`${title}/${pieces.at(-1)!.name}`),
};

it.each(Object.keys(LOSSES))(
  'an idle cluster is restorable again after losing %s',
  async (what) => {
    LOSSES[what]!(await grownBackup());
    await expectRecovery(3);
  },
);

it('takes a new backup if the whole location is lost in the middle of a write', async () => {
  const { title } = await grownBackup();
  beforeSync = (path) => {
    if (path !== title) return;
    beforeSync = () => {};
    loseLocation();
  };
  await node.client.set('d', '1');
  await eventually('the write fails', () => logged('Backup failed') > 0);
  await expectRecovery(4);
});

it.each(['clear', 'encrypted'])(
  'a restart takes a new %s backup only if a file was truncated meanwhile',
  async (kind) => {
    const to = new Directory(disk, join(directory, kind));
    const env = { HELIOS_BACKUP_IDENTITY_FILE: join(directory, 'key') };
    const { out: recipient } = await cli(['backup', 'keygen', env.HELIOS_BACKUP_IDENTITY_FILE]);
    const daemon = await startAlone(join(directory, 'data'), [
      `-backup-to=${to.title}`,
      '-backup-log-interval=20ms',
      ...(kind === 'encrypted' ? [`-backup-recipients=${recipient}`] : []),
    ]);
    onTestFinished(async () => void (await daemon.kill()));
    let keys = 0;
    const writeAndRestore = async (): Promise<StoredBackup> => {
      await ask(daemon.port, `SET key-${++keys} 1`);
      await eventually('a restore', async () => {
        const dataDir = `--data-dir=${directory}/restored-${++restores}`;
        const { out } = await cli(['restore', `--from=${to.title}`, dataDir], env);
        return out.includes(`Restored ${keys} key`);
      });
      return (await listBackups(to)).backups.at(-1)!;
    };
    const { folder } = await writeAndRestore();
    await daemon.kill();
    await daemon.start();
    expect((await writeAndRestore()).folder).toBe(folder);

    for (const file of ['archived log', 'first log', 'snapshot']) {
      const { title, pieces, about } = await writeAndRestore();
      await daemon.kill();
      const { name } = pieces.at(file === 'first log' ? 0 : -1)!;
      const path = join(title, file === 'snapshot' ? storedName(SNAPSHOT, about.recipients) : name);
      truncateSync(path, statSync(path).size - 1);
      await daemon.start();
      expect((await writeAndRestore()).title, file).not.toBe(title);
    }
  },
  60_000,
);

it('doctor names a truncated log file until a new backup replaces it', async () => {
  const { title, pieces } = await grownBackup();
  const { name, bytes } = pieces.at(-1)!;
  isReadOnly = true;
  truncateSync(`${title}/${name}`, bytes - 1);
  await doctorReports(node.client.options.port!, 1, new RegExp(`${name} is truncated`));
  const older = ['restore', `--from=${title}`, `--data-dir=${directory}/older`, '--accept-older'];
  expect((await cli(older)).out).toContain('Restored 2 keys');
  isReadOnly = false;
  await doctorReports(node.client.options.port!, 0, /nothing is wrong/);
  expect((await restore()).out).toContain('Restored 3 keys');
});

it('takes one backup and reports nothing while no file is lost', async () => {
  for (const key of 'abcdefgh') await archive(key);
  expect(readdirSync(target.title)).toHaveLength(1);
  expect(logged('A backup has lost files') + logged('Backups cannot be restored')).toBe(0);
});

it('doctor reports an emptied location that takes no new backup', async () => {
  await grownBackup();
  isReadOnly = true;
  loseLocation();
  await doctorReports(
    node.client.options.port!,
    1,
    /backups cannot be restored: \S+ does not exist/,
  );
  isReadOnly = false;
  await doctorReports(node.client.options.port!, 0, /nothing is wrong/);
  expect((await verify()).code).toBe(0);
});

it('verify, list and restore name the same gap', async () => {
  const backup = await grownBackup();
  isReadOnly = true;
  LOSSES['a segment in the middle']!(backup);
  const gap = `the log after entry ${backup.pieces.at(-2)!.first - 1} is missing`;
  expect((await restore()).error).toContain(gap);
  expect(await verify()).toMatchObject({ code: 1, out: expect.stringContaining(gap) });
  expect((await cli(['backup', 'list', `--from=${target.title}`])).out).toContain(gap);
  await doctorReports(node.client.options.port!, 1, new RegExp(gap));
});

it('a member without backup_recipients leaves the backups to those that encrypt', async () => {
  const to = new Directory(disk, join(directory, 'encrypted'));
  const { recipient } = await newBackupKey();
  const peers = [1, 2, 3];
  const cluster = await Cluster.prepare([peers, peers, peers], (at) => [
    `-backup-to=${to.title}`,
    '-backup-log-interval=50ms',
    ...(at === 2 ? [`-backup-recipients=${recipient}`] : []),
  ]);
  onTestFinished(() => cluster.stop());
  await cluster.startAll();
  await cluster.ready();
  await eventually('an encrypted backup', async () =>
    (await listBackups(to)).backups.some(({ about }) => about.recipients?.[0] === recipient),
  );
  await doctorReports(cluster.daemons[0]!.port, 0, /differs between node-1, node-2 \(no encr/);
});
