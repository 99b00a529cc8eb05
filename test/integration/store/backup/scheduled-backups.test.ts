// Scheduled backups: failover between members, and concurrent schedules.

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { silentLogger } from '../../../../src/observe/logger.js';
import type { Disk } from '../../../../src/platform/files/disk.js';
import {
  extendsTo,
  listBackups,
  type StoredBackup,
} from '../../../../src/store/backup/catalogue.js';
import { Directory } from '../../../../src/store/backup/directory.js';
import { backupName, parseCurrentMarkers } from '../../../../src/store/backup/names.js';
import { findBackupCovering } from '../../../../src/store/backup/restorable.js';
import { writeWhole } from '../../../../src/store/backup/target.js';
import { writeBackup } from '../../../../src/store/backup/write-backup.js';
import { ServerPort } from '../../../../src/store/member/server-port.js';
import { loadBackup } from '../../../../src/store/offline/restore.js';
import { systemPlatform } from '../../../../src/store/platform/platform.js';
import { READ_TIMEOUT } from '../../../../src/store/replica/errors.js';
import type { MemberInfo } from '../../../../src/store/replica/group.js';
import {
  backupMember,
  ScheduledBackups,
} from '../../../../src/store/server/backups/scheduled-backups.js';
import { allCommands } from '../../../../src/store/server/commands/registry.js';
import { Cluster } from '../../../harness/cluster.js';
import { temporaryDirectory } from '../../../harness/temporary-directory.js';
import { eventually, until } from '../../../harness/waiting.js';
import { NodeGroup, type TestNode } from '../replica/in-process-nodes.js';

const { disk, clock, entropy } = systemPlatform;
let directory: string;
let target: Directory;
let group: NodeGroup;

beforeAll(async () => {
  directory = temporaryDirectory();
  target = new Directory(disk, join(directory, 'place'));
  const args = [
    `-backup-to=${target.title}`,
    '-backup-interval=1s',
    '-backup-keep=2',
    '-backup-log-interval=20ms',
  ];
  group = await NodeGroup.start(3, args, (id) => ({ ...systemPlatform, disk: diskOf(id) }));
});
afterAll(async () => {
  await group.stop();
  rmSync(directory, { recursive: true });
});

/** Members that cannot write to the backup target. */
const failingMembers = new Set<string>();

function diskOf(id: string): Disk {
  return {
    ...disk,
    async makeDirectory(path) {
      if (failingMembers.has(id) && path.startsWith(target.title))
        throw new Error('the share is away');
      await disk.makeDirectory(path);
    },
  };
}

/** Waits until the newest backup covers all applied entries and its node satisfies `by`. */
function waitForBackup(by: (node: string) => boolean): Promise<StoredBackup> {
  const { appliedIndex } = group.nodes[0]!.components.machine;
  return eventually('a backup with all entries', async () => {
    const { backups } = await listBackups(target).catch(() => ({ backups: [] }));
    const last = backups.at(-1);
    return last !== undefined && by(last.about.node) && last.last.index >= appliedIndex
      ? last
      : null;
  });
}

/** Loads all backups and checks the digests between consecutive backups. Returns their count. */
async function verifyBackups(from: Directory): Promise<number> {
  const { backups } = await listBackups(from);
  const options = { platform: systemPlatform, commands: allCommands, skipEntry: [] };
  const known = backups.map(({ about }) => about);
  for (const backup of backups) {
    await loadBackup({ ...options, logger: silentLogger }, backup, known);
  }
  return backups.length;
}

it('every member knows the age of the last backup', async () => {
  const ages = /backup_age_seconds:\d+\s+backup_log_age_seconds:\d+\s+backup_overdue:0/;
  for (const { client } of group.nodes) {
    await eventually('the ages', async () => ages.test(await client.info('persistence')));
  }
});

it('members without backup_to do not keep the others from taking backups', async () => {
  const to = new Directory(disk, join(directory, 'last-member'));
  const peers = [1, 2, 3];
  const cluster = await Cluster.prepare([peers, peers, peers], (node) =>
    node === 2 ? [`-backup-to=${to.title}`, '-backup-log-interval=50ms'] : [],
  );
  onTestFinished(() => cluster.stop());
  await cluster.startAll();
  await cluster.ready();
  await eventually('a backup', async () => (await listBackups(to)).backups.length > 0);
});

it('another member takes over while one cannot reach the backup target', async () => {
  const [{ client, components }] = group.nodes as [TestNode];
  await client.set('a', '0');
  // The newest backup may still be one that another member made while the cluster formed.
  const node = group.nodes.find(({ id }) => id !== components.core.leader)!.id;
  await waitForBackup((id) => id === node);
  failingMembers.add(node);
  await client.set('a', '1');
  const other = (await waitForBackup((id) => id !== node)).about.node;
  const { lines } = group.nodes.find(({ id }) => id === other)!.log;
  const why = JSON.stringify({ insteadOf: node, problem: 'the share is away' });
  expect(lines.filter((line) => /Taking over/.test(line))).toEqual([
    `Taking over scheduled backups ${why}`,
  ]);
  failingMembers.clear();
  await client.set('a', '2');
  await waitForBackup((id) => id === node);
  for (const { log } of group.nodes) log.lines.length = 0;
});

it('another member takes over when the member running backups stops', async () => {
  const { client } = group.nodes[0]!;
  await client.set('a', '1');
  const first = await waitForBackup(() => true);
  const { node } = first.about;
  expect(group.nodes[0]!.components.core.leader).not.toBe(node);
  await group.end(node);
  await group.nodes[0]!.client.set('b', '2');
  const second = await waitForBackup((id) => id !== node);
  expect(second.about.cluster).toBe(first.about.cluster);
  await until(() => group.nodes.some(({ log }) => /Old backup removed/.test(log.lines.join())));
  expect(group.nodes.flatMap(({ log }) => log.lines.filter((line) => /failed/.test(line)))).toEqual(
    [],
  );
});

it('two concurrent schedules produce valid backups', async () => {
  const both = new Directory(disk, join(directory, 'both'));
  const schedules = group.nodes.map((node) => scheduleOf(node, both));
  const [{ client }] = group.nodes as [TestNode];
  for (let i = 0; i < 200; i++) await client.incr(`count-${i % 7}`);
  await until(() => schedules.every(({ status }) => status.madeAt > 0));
  await Promise.all(schedules.map((schedule) => schedule.stop()));
  expect(schedules.map(({ status }) => status.problem)).toEqual(['', '']);
  expect(await verifyBackups(both)).toBeGreaterThanOrEqual(2);
});

it('a clock that has jumped back does not end the schedule', async () => {
  const to = new Directory(disk, join(directory, 'future'));
  const [node] = group.nodes as [TestNode];
  const copy = await node.components.copies.begin();
  const now = (): number => Date.now() + 3_600_000;
  await writeBackup(to, copy, { now, random: (length) => entropy.bytes(length) });
  copy.close();
  const schedule = scheduleOf(node, to, 86_400_000);
  await until(() => schedule.status.madeAt > 0);
  await schedule.stop();
  expect(await verifyBackups(to)).toBe(2);
});

it('retention removes an abandoned backup, but not one that another shard is writing', async () => {
  const to = new Directory(disk, join(directory, 'shared'));
  const abandoned = backupName(Date.now() - 48 * 3_600_000, entropy.bytes(3));
  const running = backupName(Date.now() - 3_600_000, entropy.bytes(3));
  for (const folder of [abandoned, running])
    await writeWhole(to, `${folder}/snapshot.rdb`, Buffer.from('data'));
  const schedule = scheduleOf(group.nodes[0]!, to);
  await eventually('the cleanup', async () => !(await to.folders()).includes(abandoned));
  await schedule.stop();
  expect(await to.folders()).toContain(running);
});

it('archives the log during an upload, and keeps it when the old backup is removed', async () => {
  const to = new Directory(disk, join(directory, 'slow'));
  const [node] = group.nodes as [TestNode];
  const schedule = scheduleOf(node, to, 100, 1);
  onTestFinished(() => schedule.stop());
  await until(() => schedule.status.madeAt > 0);
  const { write, remove } = Directory.prototype;
  let upload: 'due' | 'held' | 'free' = 'due';
  to.write = async (name, bytes, chunks) => {
    if (name.endsWith('snapshot.rdb') && upload === 'due') {
      upload = 'held';
      await until(() => upload === 'free');
    }
    await write.call(to, name, bytes, chunks);
  };
  await until(() => upload === 'held');
  await node.client.set('during', 'upload');
  const { appliedIndex } = node.components.machine;
  const restorableIndex = async () => (await findBackupCovering(to, null)).last.index;
  await eventually('the write is archived', async () => (await restorableIndex()) >= appliedIndex);
  const afterRemoval = new Promise<number>((resolve) => {
    to.remove = async (folder) => {
      await remove.call(to, folder);
      resolve(await restorableIndex());
    };
  });
  upload = 'free';
  expect(await afterRemoval).toBeGreaterThanOrEqual(appliedIndex);
});

it('covers the idle time up to the last copy of the log, with few files', async () => {
  const to = new Directory(disk, join(directory, 'idle'));
  const schedule = scheduleOf(group.nodes[0]!, to, 86_400_000);
  await until(() => schedule.status.madeAt > 0);
  const time = Date.now() + 2_100;
  const covering = () => findBackupCovering(to, { time });
  await eventually('a later copy', async () => extendsTo(await covering(), { time }));
  await schedule.stop();
  const backup = await covering();
  expect(backup.last.time).toBeLessThan(time);
  expect(extendsTo(backup, { time: Date.now() + 1 })).toBe(false);
  expect(parseCurrentMarkers(await to.files(backup.folder))).toHaveLength(2);
});

it('claims no idle time that a quorum has not confirmed', async () => {
  const to = new Directory(disk, join(directory, 'unconfirmed'));
  const read = vi.spyOn(ServerPort.prototype, 'read');
  read.mockImplementation((barrier) => barrier.onFailed(READ_TIMEOUT));
  onTestFinished(() => read.mockRestore());
  const schedule = scheduleOf(group.nodes[0]!, to, 86_400_000);
  await until(
    () => schedule.status.madeAt > 0 && schedule.status.loggedAt > schedule.status.madeAt + 50,
  );
  await schedule.stop();
  const { last, coversUntil } = await findBackupCovering(to, null);
  expect(coversUntil).toBe(last.time);
});

/** Simulates a member that believes it is the only one. */
function scheduleOf(
  { id, components }: TestNode,
  to: Directory,
  intervalMs = 100,
  keep = 3,
): ScheduledBackups {
  const members = { list: async () => [member(id, { leader: true })] };
  return new ScheduledBackups({
    server: { clock, group: new ServerPort(components), members } as never,
    openTarget: async () => to,
    entropy,
    logger: silentLogger,
    intervalMs,
    keep,
    recipients: [],
    logIntervalMs: 5,
  });
}

function member(id: string, facts: Partial<MemberInfo> = {}): MemberInfo {
  const member = { id, role: 'voter', leader: false, connected: true, ...facts };
  return member as MemberInfo;
}

it.each<[string, MemberInfo[], string | null, string[]?]>([
  ['the first follower', [member('a', { leader: true }), member('c'), member('b')], 'b'],
  [
    'a member that the leader reaches',
    [member('c', { leader: true }), member('a', { connected: false }), member('b')],
    'b',
  ],
  ['a voter', [member('c', { leader: true }), member('a', { role: 'learner' }), member('b')], 'b'],
  [
    'a learner, if there is no other',
    [member('c', { leader: true }), member('d', { role: 'learner' })],
    'd',
  ],
  ['the leader, if it is alone', [member('a', { leader: true })], 'a'],
  [
    'a member that reaches the target',
    [member('a'), member('b', { leader: true }), member('c')],
    'c',
    ['a'],
  ],
  ['the first, if none reaches it', [member('a'), member('b', { leader: true })], 'a', ['a', 'b']],
  ['without a leader, no member', [member('a'), member('b')], null],
])('choice of the backup member: %s runs the backups', (_, members, expected, failing = []) => {
  const problems = new Map(failing.map((id) => [id, 'away']));
  expect(backupMember(members, problems)).toBe(expected);
});
