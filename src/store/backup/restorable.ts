// Decides what can be restored from a target. `restore`, `backup verify` and the backup schedule
// (and through it `doctor`) all ask planRestore(). It reads only metadata, so it needs no key.

import { OperationalError } from '../../base/errors.js';
import {
  type BackupCatalogue,
  bestBackupFor,
  extendsTo,
  listBackups,
  noBackupsError,
  pointTooEarlyError,
  type StoredBackup,
} from './catalogue.js';
import { isWithin, type RestorePoint } from './moment.js';
import { startOf } from './names.js';
import type { BackupTarget } from './target.js';
import { leadsTo, survivingHistory } from './timelines.js';

export interface RestoreObstacle {
  readonly problem: string;
  /** True if files are missing or damaged, so that a new backup removes the obstacle. */
  readonly isLoss: boolean;
}

/** With both a backup and obstacles, the backup may lack later writes. */
export interface RestorePlan {
  /** Null if nothing can be restored. The only obstacle then says why. */
  readonly backup: StoredBackup | null;
  readonly obstacles: readonly RestoreObstacle[];
  /** The log once went further. A new backup is not needed, because archiving fills the gap. */
  readonly lostTail?: string | undefined;
}

/** A null `moment` means the latest state. With `cluster`, other clusters' backups are ignored. */
export async function planRestore(
  place: BackupTarget,
  { backups: all, broken }: BackupCatalogue,
  moment: RestorePoint | null,
  cluster?: string,
): Promise<RestorePlan> {
  const backups = all.filter(({ about }) => cluster === undefined || about.cluster === cluster);
  if (backups.length === 0)
    return refusal(broken.at(-1)?.problem ?? (await noBackupsError(place)).message, true);
  const ambiguity = ambiguityIn(place, backups);
  if (ambiguity !== '') return refusal(ambiguity, false);
  const history = survivingHistory(backups);
  const backup = bestBackupFor(history, moment);
  if (backup === undefined)
    return refusal(pointTooEarlyError(place.title, history[0]!.about).message, false);
  if (extendsTo(backup, moment)) return { backup, obstacles: [] };
  const obstacles: RestoreObstacle[] = [];
  if (backup.hasGap) {
    const { title, last, truncatedFile } = backup;
    const what =
      truncatedFile === undefined
        ? `the log after entry ${last.index} is missing`
        : `${truncatedFile} is truncated`;
    obstacles.push({ problem: `${title} is damaged: ${what}`, isLoss: true });
  }
  for (const { folder, isComplete, isUnreadable, problem } of broken) {
    // Members that cannot read each other's backups each extend their own, however old it is.
    if (isComplete && (isUnreadable || startOf(folder) >= startOf(backup.folder)))
      obstacles.push({ problem, isLoss: !isUnreadable });
  }
  return { backup, obstacles, lostTail: lostTailAfter(backup, history, moment) };
}

/** After its loss, the newest backup may end before an older one, which is then `chosen`. */
function lostTailAfter(
  chosen: StoredBackup,
  history: readonly StoredBackup[],
  moment: RestorePoint | null,
): string | undefined {
  if (chosen.hasGap) return undefined;
  const damaged = history
    .filter(({ about }) => about.timeline === chosen.about.timeline && isWithin(about, moment))
    .findLast(({ lostThrough = 0 }) => lostThrough > chosen.last.index);
  if (damaged === undefined) return undefined;
  const { title, last, lostThrough } = damaged;
  return (
    `${title} is damaged: the log after entry ${last.index} is missing, although it was archived ` +
    `at least up to entry ${lostThrough}`
  );
}

function refusal(problem: string, isLoss: boolean): RestorePlan {
  return { backup: null, obstacles: [{ problem, isLoss }] };
}

/** Empty if the backups belong to one history. */
function ambiguityIn({ title }: BackupTarget, backups: readonly StoredBackup[]): string {
  const clusters = new Set(backups.map(({ about }) => about.cluster));
  if (clusters.size > 1) {
    const newest = [...clusters].map(
      (id) => backups.findLast(({ about }) => about.cluster === id)!.title,
    );
    return (
      `${title} has backups of ${clusters.size} clusters. Name one of them: the newest of ` +
      `each are ${newest.join(' and ')}`
    );
  }
  const newest = backups.at(-1)!;
  const rival = backups.findLast(({ about }) => !leadsTo(about, newest.about));
  if (rival === undefined) return '';
  return (
    `${title} has backups from both sides of a split brain. Name one backup, or delete ` +
    `those of the discarded side: the newest of each are ${rival.title} and ${newest.title}`
  );
}

/** Rejects with E_BACKUP if nothing can be restored. Calls `onSkipped` for each other obstacle. */
export async function findBackupCovering(
  place: BackupTarget,
  moment: RestorePoint | null,
  onSkipped: (problem: string) => void = () => {},
  cluster?: string,
): Promise<StoredBackup & Pick<RestorePlan, 'lostTail'>> {
  const catalogue = await listBackups(place);
  const { backup, obstacles, lostTail } = await planRestore(place, catalogue, moment, cluster);
  if (backup === null) throw new OperationalError('E_BACKUP', obstacles[0]!.problem);
  for (const { problem } of obstacles) onSkipped(problem);
  return { ...backup, lostTail };
}

/** Why `restore` would refuse the latest state of this cluster. */
export async function latestStateObstacles(
  place: BackupTarget,
  catalogue: BackupCatalogue,
  cluster: string,
): Promise<readonly RestoreObstacle[]> {
  return (await planRestore(place, catalogue, null, cluster)).obstacles;
}

/** Why `restore` would refuse or warn if --from named this backup; empty if it is intact. */
export async function problemOfBackup(backup: StoredBackup): Promise<string> {
  const plan = await planRestore(backup.place, { backups: [backup], broken: [] }, null);
  return plan.obstacles[0]?.problem ?? plan.lostTail ?? '';
}
