// Chooses whose backups to restore, in a location that has those of several clusters.

import { OperationalError } from '../../base/errors.js';
import { bytesText, pluralize } from '../../base/text/quantities.js';
import { isoTime } from '../../platform/time/iso-time.js';
import {
  type BackupCatalogue,
  backupsByCluster,
  bestBackupFor,
  listBackups,
  type StoredBackup,
} from '../../store/backup/catalogue.js';
import { firstBackupTime, lastBackupTime, shareLineage } from '../../store/backup/lineage.js';
import type { RestorePoint } from '../../store/backup/moment.js';
import { parseSegmentFiles } from '../../store/backup/names.js';
import type { BackupTarget } from '../../store/backup/target.js';
import { survivingHistory } from '../../store/backup/timelines.js';
import type { Keyspace } from '../../store/keyspace/keyspace.js';
import { withRestoredData } from '../../store/offline/restore.js';
import { loaderOptions } from './loader-options.js';
import type { Warn } from './messages.js';

/** A larger backup is not loaded just to count its keys. */
const COUNTED_BYTES_MAX = 16 * 2 ** 20;

export type KeyFilter = (key: string) => boolean;

interface ClusterChoice {
  readonly backup: StoredBackup;
  /** Null if unknown, and 0 if there are only bookkeeping keys. */
  readonly keys: number | null;
}

/**
 * Returns the cluster's ID, or undefined if no backup `matches`. Skips a cluster that a restore has
 * replaced, and one without keys. Rejects with E_BACKUP if several clusters remain.
 */
export async function chooseCluster(
  place: BackupTarget,
  moment: RestorePoint | null,
  warn: Warn,
  isBookkeepingKey: KeyFilter,
  matches: (backup: StoredBackup) => boolean = () => true,
): Promise<string | undefined> {
  const catalogue = await listBackups(place);
  const { backups } = catalogue;
  if (moment === null && backups.length > 0) reportUnfinished(catalogue, warn);
  const all = backupsByCluster(backups).filter((chain) => chain.some(matches));
  const backupOf = (chain: readonly StoredBackup[]) =>
    bestBackupFor(survivingHistory(chain), moment);
  const covering = all.filter((chain) => backupOf(chain) !== undefined);
  const current = covering.filter((chain) => !covering.some((other) => succeeds(other, chain)));
  // If all begin too late, the restore reports where the earliest begins.
  const [earliest] = all.sort((a, b) => firstBackupTime(a) - firstBackupTime(b));
  if (current.length < 2) return (current[0] ?? earliest)?.[0]?.about.cluster;
  const choices: ClusterChoice[] = [];
  for (const backup of current.map((chain) => backupOf(chain)!))
    choices.push({ backup, keys: await countKeys(backup, moment, isBookkeepingKey) });
  const filled = choices.filter(({ keys }) => keys !== 0);
  if (filled.length !== 1) throw ambiguityError(place, filled.length > 0 ? filled : choices);
  for (const { backup } of choices.filter(({ keys }) => keys === 0))
    warn(`Skipping ${backup.title}: it belongs to another cluster, and has no keys`);
  return filled[0]!.backup.about.cluster;
}

/** A backup that has lost its backup.json looks unfinished too. */
function reportUnfinished({ backups, broken }: BackupCatalogue, warn: Warn): void {
  const end = Math.max(...backups.map(({ last }) => last.time));
  for (const { isComplete, files, problem } of broken) {
    if (!isComplete && parseSegmentFiles(files).some(({ time }) => time > end))
      warn(`Skipping an unfinished backup with later log entries: ${problem}`);
  }
}

/** A rehearsed restore is no successor, because its source kept running. */
function succeeds(later: readonly StoredBackup[], earlier: readonly StoredBackup[]): boolean {
  return (
    later !== earlier &&
    shareLineage(later[0]!.about.cluster, earlier[0]!.about.cluster) &&
    lastBackupTime(earlier) < firstBackupTime(later)
  );
}

async function countKeys(
  backup: StoredBackup,
  moment: RestorePoint | null,
  isBookkeepingKey: KeyFilter,
): Promise<number | null> {
  if (backup.bytes > COUNTED_BYTES_MAX) return null;
  const source = {
    from: backup.title,
    place: backup.place,
    cluster: backup.about.cluster,
    moment,
    env: () => undefined,
    ...loaderOptions(() => {}),
  };
  try {
    return await withRestoredData(source, async ({ keyspace }) =>
      hasData(keyspace, isBookkeepingKey) ? keyspace.size : 0,
    );
  } catch (error) {
    // A damaged backup remains a choice, whose restore reports the damage.
    if (error instanceof OperationalError) return null;
    throw error;
  }
}

function hasData({ databases }: Keyspace, isBookkeepingKey: KeyFilter): boolean {
  return databases.some((database) =>
    [...database.unorderedKeys(0)].some((key) => !isBookkeepingKey(key)),
  );
}

function ambiguityError(place: BackupTarget, choices: readonly ClusterChoice[]): OperationalError {
  const lines = choices.map(({ backup: { title, bytes, last }, keys }) => {
    const size = keys === null ? bytesText(bytes) : pluralize(keys, 'key');
    return `  ${title}: ${size}, with writes up to ${isoTime(last.time)}`;
  });
  const heading = `${place.title} has backups of ${choices.length} clusters. Pass one to --from:`;
  return new OperationalError('E_BACKUP', [heading, ...lines].join('\n'));
}
