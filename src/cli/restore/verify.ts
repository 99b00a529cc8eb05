// helios-cli backup verify: checks that `restore` accepts each backup, then loads it and compares
// its digest with the recorded digest.

import { OperationalError, reasonOf } from '../../base/errors.js';
import { isoTime } from '../../platform/iso-time.js';
import { systemPlatform } from '../../platform/platform.js';
import {
  backupsByCluster,
  listBackups,
  noBackupsError,
  type StoredBackup,
} from '../../store/backup/catalogue.js';
import { latestStateObstacles, problemOfBackup } from '../../store/backup/restorable.js';
import type { BackupTarget } from '../../store/backup/target.js';
import { type LoadedBackup, loadBackup } from '../../store/replica/boot/restore.js';
import { allCommands } from '../../store/server/commands/registry.js';
import { type Warn, warningLogger, withAdvice } from './messages.js';

export interface VerifyResult {
  /** The backup's location, in the form that `restore` accepts. */
  readonly backup: string;
  /** Empty if the backup is intact. */
  readonly problem: string;
  /** Null if only the metadata was checked. */
  readonly keys: number | null;
  /** Index of the last log entry. */
  readonly index: number;
  readonly time: string;
}

/** `place` is a backup target or a single backup. */
export async function verify(
  place: BackupTarget,
  warn: Warn,
  { isMetadataOnly = false } = {},
): Promise<readonly VerifyResult[]> {
  const { title: from } = place;
  const catalogue = await listBackups(place);
  const { backups, broken } = catalogue;
  if (backups.length + broken.length === 0) throw await noBackupsError(place);
  // `restore` ignores an unfinished backup too. A member may be writing it right now.
  const ignored = broken.filter(({ isComplete }) => !isComplete && backups.length > 0);
  for (const { problem } of ignored) warn(`Skipping an unfinished backup: ${problem}`);
  const damaged = broken.filter((backup) => !ignored.includes(backup));
  const results: VerifyResult[] = damaged.map(({ folder, problem }) => {
    return { backup: folder === '' ? from : `${from}/${folder}`, problem, ...EMPTY_STATS };
  });
  for (const backup of backups) {
    const problem = await problemOfBackup(backup);
    if (problem !== '') results.push({ backup: backup.title, problem, ...EMPTY_STATS });
    else
      results.push(
        isMetadataOnly ? completeResult(backup) : await verifyOne(backup, backups, warn),
      );
  }
  // Intact backups may still contradict each other.
  for (const [first] of backupsByCluster(backups)) {
    for (const { problem } of await latestStateObstacles(place, catalogue, first!.about.cluster)) {
      if (results.every((result) => result.problem !== problem))
        results.push({ backup: from, problem, ...EMPTY_STATS });
    }
  }
  return results;
}

const EMPTY_STATS = { keys: 0, index: 0, time: '' };

function completeResult({ title, last }: StoredBackup): VerifyResult {
  return { backup: title, problem: '', keys: null, index: last.index, time: isoTime(last.time) };
}

async function verifyOne(
  backup: StoredBackup,
  all: readonly StoredBackup[],
  warn: Warn,
): Promise<VerifyResult> {
  // Replaying a backup's log must also reproduce the digests of the cluster's later backups.
  const known = all.filter(
    ({ about }) =>
      about.cluster === backup.about.cluster && about.timeline === backup.about.timeline,
  );
  const options = { platform: systemPlatform, commands: allCommands, skipEntry: [] };
  try {
    const { keys, last }: LoadedBackup = await loadBackup(
      { ...options, logger: warningLogger(warn) },
      backup,
      known.map(({ about }) => about),
    );
    return {
      backup: backup.title,
      problem: '',
      keys,
      index: last.index,
      time: isoTime(last.time),
    };
  } catch (error) {
    if (!(error instanceof OperationalError)) throw error;
    const problem = reasonOf(withAdvice(error, 'Use another backup.'));
    return { backup: backup.title, problem, ...EMPTY_STATS };
  }
}
