// The schedule notices when its target loses files, and agrees with `restore` and `backup verify`.

import { readdirSync, rmSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, onTestFinished } from 'vitest';
import { newBackupKey } from '../../../../src/cli/admin/backup-keys.js';
import { systemPlatform } from '../../../../src/platform/platform.js';
import { listBackups, type StoredBackup } from '../../../../src/store/backup/catalogue.js';
import { Directory } from '../../../../src/store/backup/directory.js';
import { Cluster } from '../../../harness/cluster.js';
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
  const args = [`-backup-to=${target.title}`, '-backup-log-interval=20ms', '-backup-keep=1'];
  group = await NodeGroup.start(1, args, () => ({
    ...systemPlatform,
    disk: { ...disk, makeDirectory },
  }));
  node = group.nodes[0]!;
});
afterEach(() => group.stop());

/** Writes a key, and waits until it is archived. */
async function archive(key: string): Promise<StoredBackup> {
  await node.client.set(key, '1');
  const { appliedIndex } = node.parts.machine;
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

const LOSSES: Readonly<Record<string, (backup: StoredBackup) => void>> = {
  'the whole location': () => rmSync(target.title, { recursive: true }),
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
    await eventually('a restore', async () => (await restore()).out.includes('Restored 3 keys'));
    expect(logged('A backup has lost files')).toBe(1);
    await eventually('the status', async () =>
      (await node.client.info('persistence')).includes('backup_last_status:ok'),
    );
  },
);

it('takes a new backup when a log file shrinks', async () => {
  const { title, pieces } = await grownBackup();
  const { name, bytes } = pieces.at(-1)!;
  // The repair of another file proves that the member has seen this one.
  LOSSES['the last segment']!(await archive('d'));
  await eventually('a check', async () => logged('A backup has lost files') === 1);
  truncateSync(`${title}/${name}`, bytes - 1);
  await eventually('a restore', async () => (await restore()).out.includes('Restored 4 keys'));
  expect(logged('Backups cannot be restored')).toBe(1);
});

it('takes one backup and reports nothing while no file is lost', async () => {
  for (const key of 'abcdefgh') await archive(key);
  expect(readdirSync(target.title)).toHaveLength(1);
  expect(logged('A backup has lost files') + logged('Backups cannot be restored')).toBe(0);
});

it('doctor reports an emptied location that takes no new backup', async () => {
  await grownBackup();
  isReadOnly = true;
  rmSync(target.title, { recursive: true });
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
