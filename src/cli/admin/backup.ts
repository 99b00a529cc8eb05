// Creates, lists and verifies backups. The data passes through the CLI, so only the CLI needs
// access to the directory or bucket.

import { randomBytes } from 'node:crypto';
import { bytesText } from '../../base/quantities.js';
import { systemDisk } from '../../platform/disk.js';
import { isoTime } from '../../platform/iso-time.js';
import { abortStaleUploads } from '../../store/backup/abandoned.js';
import { listBackups, noBackupsError, type StoredBackup } from '../../store/backup/catalogue.js';
import { backupName } from '../../store/backup/names.js';
import { openTarget } from '../../store/backup/open-target.js';
import type { BackupTarget } from '../../store/backup/target.js';
import { withBackupSource } from './backup-source.js';
import { CliError } from './errors.js';
import type { CliSession } from './session.js';
import { atEachShard } from './shards/each-shard.js';
import { askAboutShards } from './shards/shard-view.js';
import { type Answer, STATUS, type Subcommand, type SubcommandOption } from './subcommand.js';
import { table } from './table.js';

const TARGET_HELP = 'directory, or s3://bucket/prefix';
const SOURCE_HELP = 'directory, s3://bucket/prefix, or deployment directory';
const FROM_FLAG: SubcommandOption = { flags: '--from <place>', help: SOURCE_HELP, isNeeded: true };

export const BACKUP_SUBCOMMANDS: readonly Subcommand[] = [
  {
    name: 'backup create',
    args: '',
    help: 'back up each shard from a follower (the default subcommand)',
    options: [{ flags: '--to <place>', help: TARGET_HELP, isNeeded: true }],
    isDefault: true,
    run: (session, _, { to }) => backUpAllShards(session, String(to)),
  },
  {
    name: 'backup list',
    args: '',
    help: 'list backups',
    options: [FROM_FLAG],
    isDefault: false,
    run: (session, _, { from }) => withBackupSource(session, String(from), showBackups),
  },
  {
    name: 'backup verify',
    args: '',
    help: 'load backups and check their integrity',
    options: [FROM_FLAG],
    run: (session, _, { from }) => verifyBackups(session, String(from)),
  },
  {
    name: 'backup check',
    args: '',
    help: 'test that this user can write to a location and read its backups',
    options: [{ flags: '--to <place>', help: TARGET_HELP, isNeeded: true }],
    run: (session, _, { to }) => checkTarget(session, String(to)),
  },
];

export const LOG_SUBCOMMAND: Subcommand = {
  name: 'log',
  args: '<key>',
  help: 'print the write history of a key',
  options: [
    { ...FROM_FLAG, flags: '--from <path>', help: `data directory, or backups: ${SOURCE_HELP}` },
  ],
  async run(session, [key = ''], { from }) {
    const { keyLog } = await import('../restore/key-log.js');
    const events = await withBackupSource(session, String(from), (place) =>
      keyLog(place, key, session.variable),
    );
    const data = events.map(({ line: _, ...event }) => event);
    const none = [`${from} contains no writes to ${key}`];
    return { lines: events.length === 0 ? none : events.map(({ line }) => line), data };
  },
};

/** Fails if slots migrate meanwhile, because their keys may be in neither shard's backup. */
async function backUpAllShards(session: CliSession, to: string): Promise<Answer> {
  const owners = async (): Promise<string> => {
    const shards = await askAboutShards(session, 'LIST').catch(() => []);
    return shards.map(({ id, slots }) => `${id} ${slots}`).join();
  };
  const before = await owners();
  const answer = await atEachShard(session, (shard) => backUpShard(shard, to), { needsAll: true });
  if ((await owners()) === before) return answer;
  const why = 'Slots migrated during the backup, so their keys may be missing. Repeat the backup.';
  return { ...answer, lines: [...answer.lines, '', why], status: STATUS.failed };
}

async function backUpShard(session: CliSession, to: string): Promise<Answer> {
  const { terminal } = session;
  const place = await openTarget(to, systemDisk, session.variable);
  // Check the target and its credentials before reading any data.
  await place.folders();
  const { remoteCopy } = await import('./remote-copy.js');
  const { writeBackup } = await import('../../store/backup/write-backup.js');
  const copy = await remoteCopy(session);
  const { node } = copy.facts;
  if (copy.isOfLeader)
    terminal.error(`No follower can be reached: backing up from the leader, ${node}`);
  if (!copy.isCurrent) {
    terminal.error(
      `There is no leader: the backup comes from ${node} and may lack the latest writes`,
    );
  }
  try {
    const { title, about, last } = await writeBackup(place, copy, {
      now: Date.now,
      random: randomBytes,
      progress: (bytes, of, entry, through) =>
        session.progress(`${bytesText(bytes)} of ${bytesText(of)}, entry ${entry} of ${through}`),
    });
    await abortStaleUploads(place, Date.now(), (message) => terminal.error(message));
    const time = isoTime(last.time);
    const data = { backup: title, node, bytes: about.bytes, index: last.index, time };
    return { lines: [`${title}: up to entry ${last.index} of ${time}, from ${node}`], data };
  } finally {
    copy.close();
  }
}

async function checkTarget(session: CliSession, to: string): Promise<Answer> {
  const { probeTarget } = await import('../../store/backup/write-backup.js');
  const place = await openTarget(to, systemDisk, session.variable);
  await probeTarget(place, backupName(Date.now(), randomBytes(3)));
  const { backups, broken } = await listBackups(place);
  const problems = broken.filter(({ isUnreadable }) => isUnreadable).map(({ problem }) => problem);
  if (problems.length > 0) throw new CliError(problems.join('\n'));
  return { lines: [`${place.title} is usable`], data: backups.map(describeBackup) };
}

function describeBackup({ title, about, last, bytes }: StoredBackup) {
  return {
    backup: title,
    begins: isoTime(about.time),
    ends: isoTime(last.time),
    index: last.index,
    bytes,
    cluster: about.cluster,
    timeline: about.timeline ?? '',
    node: about.node,
  };
}

async function showBackups(place: BackupTarget): Promise<Answer> {
  const { backups, broken } = await listBackups(place);
  if (backups.length + broken.length === 0) throw await noBackupsError(place);
  const data = backups.map(describeBackup);
  const isMixed = new Set(data.map(({ cluster }) => cluster)).size > 1;
  const isForked = data.some(({ timeline }) => timeline !== '');
  const heading = [
    'BACKUP',
    'FROM',
    'TO',
    'SIZE',
    ...(isMixed ? ['SHARD'] : []),
    ...(isForked ? ['TIMELINE'] : []),
  ];
  const rows = data.map(({ backup, begins, ends, bytes, cluster, timeline }) => [
    backup,
    begins,
    ends,
    bytesText(bytes),
    ...(isMixed ? [cluster.slice(0, 8)] : []),
    ...(isForked ? [timeline.slice(0, 8) || 'original'] : []),
  ]);
  const lines = rows.length === 0 ? [] : table(heading, rows);
  return { lines: [...lines, ...broken.map(({ problem }) => problem)], data };
}

async function verifyBackups(session: CliSession, from: string): Promise<Answer> {
  const { verify: verifyAll } = await import('../restore/verify.js');
  const unreachable: string[] = [];
  const data = await withBackupSource(
    session,
    from,
    (place) => verifyAll(place, session.terminal.error),
    (problem) => {
      unreachable.push(problem);
      session.terminal.error(problem);
    },
  );
  const lines = data.map(({ backup, problem, keys, index, time }) =>
    problem === '' ? `${backup} is intact: ${keys} keys at entry ${index} of ${time}` : problem,
  );
  const areIntact = unreachable.length === 0 && data.every(({ problem }) => problem === '');
  return { lines, data, status: areIntact ? STATUS.done : STATUS.failed };
}
