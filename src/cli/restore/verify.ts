// helios-cli backup verify: checks that `restore` accepts each backup, then loads it and compares
// its digest with the recorded digest.

import { OperationalError, reasonOf } from '../../base/errors.js';
import { isoTime } from '../../platform/time/iso-time.js';
import {
  backupsByCluster,
  listBackups,
  noBackupsError,
  type StoredBackup,
} from '../../store/backup/catalogue.js';
import { BackupReplacedError, retryIfReplaced } from '../../store/backup/removal.js';
import { latestStateObstacles, problemOfBackup } from '../../store/backup/restorable.js';
import type { BackupTarget } from '../../store/backup/target.js';
import { loadBackup } from '../../store/offline/restore.js';
import { loaderOptions } from './loader-options.js';
import { type Warn, withAdvice } from './messages.js';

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
export function verify(
  place: BackupTarget,
  warn: Warn,
  { isMetadataOnly = false } = {},
): Promise<readonly VerifyResult[]> {
  const loaded = new Map<string, VerifyResult>();
  const load: BackupCheck = async (backup, all) => {
    const result = loaded.get(backup.title) ?? (await verifyOne(backup, all, warn));
    loaded.set(backup.title, result);
    return result;
  };
  return retryIfReplaced(async () => {
    const results = await verifyListed(place, warn, isMetadataOnly ? checkMetadata : load);
    // Damage is reported even if retention has removed that backup since.
    const removed = [...loaded.values()].filter(
      ({ backup, problem }) => problem !== '' && results.every((each) => each.backup !== backup),
    );
    return [...removed, ...results];
  }, warn);
}

type BackupCheck = (backup: StoredBackup, all: readonly StoredBackup[]) => Promise<VerifyResult>;

async function verifyListed(
  place: BackupTarget,
  warn: Warn,
  check: BackupCheck,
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
  results.push(...(await checkEach(backups, warn, check)));
  // Intact backups may still contradict each other.
  for (const [first] of backupsByCluster(backups)) {
    for (const { problem } of await latestStateObstacles(place, catalogue, first!.about.cluster)) {
      if (results.every((result) => result.problem !== problem))
        results.push({ backup: from, problem, ...EMPTY_STATS });
    }
  }
  return results;
}

/** Begins with the newest backup, which retention removes last. Results are in the given order. */
async function checkEach(
  backups: readonly StoredBackup[],
  warn: Warn,
  check: BackupCheck,
): Promise<readonly VerifyResult[]> {
  const newestOfClusters = backupsByCluster(backups).map((chain) => chain.at(-1));
  const results: VerifyResult[] = [];
  for (const backup of backups.toReversed()) {
    const problem = await problemOfBackup(backup);
    try {
      const damaged = { backup: backup.title, problem, ...EMPTY_STATS };
      results.unshift(problem === '' ? await check(backup, backups) : damaged);
    } catch (error) {
      // The successor of the newest backup is not in this listing.
      if (!(error instanceof BackupReplacedError) || newestOfClusters.includes(backup)) throw error;
      warn(error.message);
    }
  }
  return results;
}

const EMPTY_STATS = { keys: 0, index: 0, time: '' };

async function checkMetadata({ title, last }: StoredBackup): Promise<VerifyResult> {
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
  try {
    const { keys, last } = await loadBackup(
      loaderOptions(warn),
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
    if (!(error instanceof OperationalError) || error instanceof BackupReplacedError) throw error;
    const problem = reasonOf(withAdvice(error, 'Use another backup.'));
    return { backup: backup.title, problem, ...EMPTY_STATS };
  }
}
