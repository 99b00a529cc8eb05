// Creates, lists and verifies backups. The data passes through the CLI, so only the CLI needs
// access to the directory or bucket.

import { randomBytes } from 'node:crypto';
import { reasonOf } from '../../base/errors.js';
import { bytesText } from '../../base/text/quantities.js';
import { systemDisk } from '../../platform/files/disk.js';
import { isoTime } from '../../platform/time/iso-time.js';
import { abortStaleUploads } from '../../store/backup/abandoned.js';
import { listBackups, noBackupsError, type StoredBackup } from '../../store/backup/catalogue.js';
import { clearTextRefusal } from '../../store/backup/lineage.js';
import { backupName } from '../../store/backup/names.js';
import { openTarget } from '../../store/backup/open-target.js';
import { problemOfBackup } from '../../store/backup/restorable.js';
import type { BackupTarget } from '../../store/backup/target.js';
import { clearTextWarning } from '../../store/backup/upgrade-backups.js';
import { CliError } from '../frame/errors.js';
import type { CliSession } from '../frame/session.js';
import {
  type Answer,
  type CliCall,
  type Flags,
  STATUS,
  type Subcommand,
  type SubcommandOption,
} from '../frame/subcommand.js';
import { table } from '../frame/table.js';
import { atEachShard } from '../shards/each-shard.js';
import { askAboutShards } from '../shards/shard-view.js';
import { IDENTITY_OPTION, KEYGEN_SUBCOMMAND, parseRecipients } from './backup-keys.js';
import { type DeploymentBackups, withBackupSource, withReadableBackups } from './backup-source.js';

const TARGET_HELP = 'directory, s3://bucket/prefix or gs://bucket/prefix';
const SOURCE_HELP = 'directory, s3:// or gs:// URL, or deployment directory';
const FROM_FLAG: SubcommandOption = { flags: '--from <place>', help: SOURCE_HELP, isNeeded: true };

export function backupSubcommands(deployments: DeploymentBackups): Subcommand[] {
  return [
    {
      name: 'backup create',
      help: 'back up each shard from a follower (the default subcommand)',
      options: [
        { flags: '--to <place>', help: TARGET_HELP, isNeeded: true },
        {
          flags: '--recipient <key>',
          help: "public key to encrypt to; may be repeated (default: the members' backup_recipients)",
          isRepeatable: true,
          read: parseRecipients,
        },
      ],
      isDefault: true,
      run: backUpAllShards,
    },
    {
      name: 'backup list',
      help: 'list backups',
      options: [FROM_FLAG],
      isDefault: false,
      run: ({ session, given: { from } }) =>
        withBackupSource(session, deployments, String(from), (place) =>
          showBackups(place, session),
        ),
    },
    {
      name: 'backup verify',
      help: 'load backups and check their integrity',
      options: [
        FROM_FLAG,
        IDENTITY_OPTION,
        {
          flags: '--metadata-only',
          help: 'check only that no file is missing, which needs no key',
        },
      ],
      run: (call) => verifyBackups(call, deployments),
    },
    {
      name: 'backup check',
      help: 'test that this user can write to a location and read its backups',
      options: [{ flags: '--to <place>', help: TARGET_HELP, isNeeded: true }],
      run: checkTarget,
    },
    KEYGEN_SUBCOMMAND,
  ];
}

export function logSubcommand(deployments: DeploymentBackups): Subcommand {
  return {
    name: 'log',
    args: '<key>',
    help: 'print the write history of a key',
    options: [
      { ...FROM_FLAG, flags: '--from <path>', help: `data directory, or backups: ${SOURCE_HELP}` },
      IDENTITY_OPTION,
    ],
    run: (call) => showKeyLog(call, deployments),
  };
}

async function showKeyLog(call: CliCall, deployments: DeploymentBackups): Promise<Answer> {
  const { session, args, given } = call;
  const [key = ''] = args;
  const { explainEmptyLog, findLogDamage, keyLog } = await import('../restore/key-log.js');
  return withReadableBackups(call, deployments, async (place) => {
    const events = await keyLog(place, key, session.variable);
    const { problems, hasGap } = await findLogDamage(place);
    const isDamaged = problems.length > 0;
    for (const problem of problems) session.terminal.error(problem);
    if (isDamaged) session.terminal.error(`The log has a gap, so writes to ${key} may be missing.`);
    else if (events.length === 0 && !session.isJson) {
      session.terminal.error(await explainEmptyLog(place, key));
    }
    const none = isDamaged ? [] : [`${given.from} contains no writes to ${key}`];
    return {
      lines: events.length === 0 ? none : events.map(({ line }) => line),
      data: events.map(({ line: _, ...event }) => event),
      status: hasGap ? STATUS.failed : STATUS.done,
    };
  });
}

/** Fails if slots migrate meanwhile, because their keys may be in neither shard's backup. */
async function backUpAllShards({ session, given }: CliCall): Promise<Answer> {
  const owners = async (): Promise<string> => {
    const shards = await askAboutShards(session, 'LIST').catch(() => []);
    return shards.map(({ id, slots }) => `${id} ${slots}`).join();
  };
  const before = await owners();
  const answer = await atEachShard(session, (shard) => backUpShard(shard, given), {
    needsAll: true,
  });
  if ((await owners()) === before) return answer;
  const why = 'Slots migrated during the backup, so their keys may be missing. Repeat the backup.';
  return { ...answer, lines: [...answer.lines, '', why], status: STATUS.failed };
}

async function backUpShard(session: CliSession, given: Flags): Promise<Answer> {
  const { terminal } = session;
  const place = await openTarget(String(given.to), systemDisk, session.variable);
  // Check the target and its credentials before reading any data.
  await place.folders();
  const { remoteCopy } = await import('./remote-copy.js');
  const { writeBackup } = await import('../../store/backup/write-backup.js');
  const begunAt = Date.now();
  const copy = await remoteCopy(session);
  const { node } = copy.facts;
  const recipients = (given.recipient as readonly string[] | undefined) ?? copy.recipients;
  if (copy.isOfLeader)
    terminal.error(`No follower can be reached: backing up from the leader, ${node}`);
  if (!copy.isCurrent) {
    terminal.error(
      `There is no leader: the backup comes from ${node} and may lack the latest writes`,
    );
  }
  try {
    if (recipients.length === 0 && !copy.allowsClearText) {
      const refusal = clearTextRefusal(copy.facts.cluster);
      if (refusal !== null) throw new CliError(refusal);
    }
    const { title, about, last } = await writeBackup(place, copy, {
      now: Date.now,
      random: randomBytes,
      recipients,
      currentAt: copy.isCurrent ? begunAt : 0,
      progress: (bytes, of, entry, through) =>
        session.progress(`${bytesText(bytes)} of ${bytesText(of)}, entry ${entry} of ${through}`),
    });
    await abortStaleUploads(place, Date.now(), (message) => terminal.error(message));
    const time = isoTime(last.time);
    const data = { backup: title, node, bytes: about.bytes, index: last.index, time, recipients };
    const source = `from ${node}${recipients.length > 0 ? ', encrypted' : ''}`;
    const lines = [`${title}: up to entry ${last.index} of ${time}, ${source}`];
    return { lines, data, status: copy.isCurrent ? STATUS.done : STATUS.failed };
  } finally {
    copy.close();
  }
}

async function checkTarget({ session, given }: CliCall): Promise<Answer> {
  const { probeTarget } = await import('../../store/backup/write-backup.js');
  const place = await openTarget(String(given.to), systemDisk, session.variable);
  await probeTarget(place, backupName(Date.now(), randomBytes(3)));
  const { backups, broken } = await listBackups(place);
  const problems = broken.filter(({ isUnreadable }) => isUnreadable).map(({ problem }) => problem);
  if (problems.length > 0) throw new CliError(problems.join('\n'));
  return { lines: [`${place.title} is usable`], data: backups.map(describeBackup) };
}

function describeBackup({ title, about, last, coversUntil, bytes }: StoredBackup) {
  return {
    backup: title,
    begins: isoTime(about.time),
    ends: isoTime(coversUntil),
    index: last.index,
    bytes,
    cluster: about.cluster,
    timeline: about.timeline ?? '',
    node: about.node,
    recipients: about.recipients ?? [],
  };
}

async function reportClearText(place: BackupTarget, { terminal }: CliSession): Promise<void> {
  try {
    for (const backup of (await place.clearTextUpgradeBackups?.()) ?? [])
      terminal.error(clearTextWarning(backup));
  } catch (error) {
    terminal.error(`Cannot look for backups in clear text: ${reasonOf(error)}`);
  }
}

async function showBackups(place: BackupTarget, session: CliSession): Promise<Answer> {
  const { backups, broken } = await listBackups(place);
  if (backups.length + broken.length === 0) throw await noBackupsError(place);
  const data = backups.map(describeBackup);
  const isMixed = new Set(data.map(({ cluster }) => cluster)).size > 1;
  const isForked = data.some(({ timeline }) => timeline !== '');
  const isEncrypted = data.some(({ recipients }) => recipients.length > 0);
  if (isEncrypted) await reportClearText(place, session);
  const heading = [
    'BACKUP',
    'FROM',
    'TO',
    'SIZE',
    ...(isMixed ? ['SHARD'] : []),
    ...(isForked ? ['TIMELINE'] : []),
    ...(isEncrypted ? ['ENCRYPTED TO'] : []),
  ];
  const rows = data.map(({ backup, begins, ends, bytes, cluster, timeline, recipients }) => [
    backup,
    // The snapshot of a new cluster precedes its first entry, and has no time.
    ...[begins, ends].map((time) => (time === isoTime(0) ? 'start' : time)),
    bytesText(bytes),
    ...(isMixed ? [cluster.slice(0, 8)] : []),
    ...(isForked ? [timeline.slice(0, 8) || 'original'] : []),
    ...(isEncrypted ? [recipients.map((key) => key.slice(0, 12)).join() || 'none'] : []),
  ]);
  const lines = rows.length === 0 ? [] : table(heading, rows);
  const damage = (await Promise.all(backups.map(problemOfBackup))).filter(Boolean);
  return { lines: [...lines, ...damage, ...broken.map(({ problem }) => problem)], data };
}

async function verifyBackups(call: CliCall, deployments: DeploymentBackups): Promise<Answer> {
  const { session, given } = call;
  const { verify: verifyAll } = await import('../restore/verify.js');
  const unreachable: string[] = [];
  const isMetadataOnly = given.metadataOnly === true;
  const data = await withReadableBackups(
    call,
    deployments,
    (place) => verifyAll(place, session.terminal.error, { isMetadataOnly }),
    (problem) => {
      unreachable.push(problem);
      session.terminal.error(problem);
    },
  );
  const lines = data.map(({ backup, problem, keys, index, time }) => {
    const state = keys === null ? 'is complete up to' : `is intact: ${keys} keys at`;
    return problem || `${backup} ${state} entry ${index} of ${time}`;
  });
  const areIntact = unreachable.length === 0 && data.every(({ problem }) => problem === '');
  return { lines, data, status: areIntact ? STATUS.done : STATUS.failed };
}
