// Relates backups across disaster recoveries. Log indexes compare only within a timeline: the
// abandoned timeline is often ahead of its successor, and may even keep growing.

import type { BackupDescription } from './description.js';

type TimelineTag = Pick<BackupDescription, 'timeline' | 'ancestors'>;

interface DescribedBackup {
  readonly about: BackupDescription;
}

/** The number of recoveries before a timeline. Version 0.4.0 recorded only that there was one. */
function timelineDepth({ timeline, ancestors }: TimelineTag): number {
  if (timeline === undefined) return 0;
  return 1 + (ancestors ? ancestors.split(',').length : 0);
}

/** Sorts backups by timeline, then by their last log index at creation. */
export function oldestFirst<Backup extends DescribedBackup>(backups: readonly Backup[]): Backup[] {
  const keyed = backups.map((backup) => {
    const { timeline, through, made } = backup.about;
    const siblings = backups.map(({ about }) => about).filter((it) => it.timeline === timeline);
    const depth = Math.max(...siblings.map(timelineDepth));
    const began = Math.min(...siblings.map((it) => it.made));
    return { backup, depth, began, through, made };
  });
  keyed.sort(
    (a, b) => a.depth - b.depth || a.began - b.began || a.through - b.through || a.made - b.made,
  );
  return keyed.map(({ backup }) => backup);
}

/** True if `backup` is on the timeline of `tip` or on an ancestor. */
export function leadsTo(backup: TimelineTag, tip: TimelineTag): boolean {
  if (backup.timeline === undefined || backup.timeline === tip.timeline) return true;
  if (tip.timeline === undefined) return false;
  // A backup of version 0.4.0 does not list its ancestors.
  return tip.ancestors?.split(',').includes(backup.timeline) ?? true;
}

/**
 * Selects the backups that lead to the newest one, and marks where a recovery abandoned their logs.
 * `sorted` is from oldestFirst().
 */
export function survivingHistory<Backup extends DescribedBackup>(
  sorted: readonly Backup[],
): (Backup & { readonly abandonedAfter: number; readonly isForkUnknown: boolean })[] {
  const tip = sorted.at(-1)!.about;
  const lineage = sorted.filter(
    ({ about }) => about.cluster === tip.cluster && leadsTo(about, tip),
  );
  return lineage.flatMap((backup, at) => {
    const later = lineage.slice(at).filter(({ about }) => about.timeline !== backup.about.timeline);
    const abandonedAfter = Math.min(...later.flatMap(({ about }) => about.forkIndex ?? []));
    const isForkUnknown =
      later.length > 0 && !later.some(({ about }) => recordsForkOf(about, backup.about));
    return backup.about.index > abandonedAfter
      ? []
      : [{ ...backup, abandonedAfter, isForkUnknown }];
  });
}

/** A backup records only the fork from its direct parent, and only since version 0.5.0. */
function recordsForkOf({ ancestors }: TimelineTag, { timeline = '' }: TimelineTag): boolean {
  return ancestors?.split(',')[0] === timeline;
}
