// What the source of a finished restore contains now, compared with what the restore took from it.

import { createHash } from 'node:crypto';
import { createReadStream, statSync } from 'node:fs';
import { shareLineage } from '../../store/backup/lineage.js';
import type { TimedIndex } from '../../store/backup/moment.js';
import type { RestoreOrigin } from '../hosts/data-protocol.js';
import { writeText } from '../rollout/plan-text.js';
import { summarizeData } from './data-summary.js';

/** A backup, a data directory or an RDB file. */
export type SourceItem =
  | {
      readonly kind: 'backup' | 'directory';
      readonly title: string;
      readonly cluster: string;
      readonly last: TimedIndex;
      /** Why later writes of that cluster may be hidden. */
      readonly damage?: string | undefined;
    }
  | { readonly kind: 'file'; readonly title: string; readonly checksum: string };

/** For a source that is not a backup location. Null if the path is missing or is a Redis directory. */
export async function describePath(title: string): Promise<SourceItem | null> {
  if (statSync(title, { throwIfNoEntry: false })?.isFile()) {
    const hash = createHash('sha256');
    for await (const chunk of createReadStream(title)) hash.update(chunk);
    return { kind: 'file', title, checksum: hash.digest('hex') };
  }
  const summary = await summarizeData({ data: title, raft: `${title}/raft` });
  if (summary === null) return null;
  const last = summary.lastWrite ?? { index: 0, time: 0 };
  return { kind: 'directory', title, cluster: summary.cluster, last };
}

/** Describes the data that the source has gained since the restore; empty if there is none. */
export function newerDataIn(items: readonly SourceItem[], origin: RestoreOrigin): string {
  if (origin.hasReachedPoint) return '';
  const file = items.find((item) => item.kind === 'file');
  if (file !== undefined)
    return file.checksum === (origin.checksum ?? file.checksum) ? '' : `${file.title} has changed`;
  const logs = items.filter((item) => item.kind !== 'file');
  // The hosts' own location also has the backups of the clusters that the restore has replaced.
  const isOwnLocation = logs.some(({ cluster }) => cluster === origin.cluster);
  const related = logs.filter(({ cluster }) =>
    isOwnLocation ? cluster === origin.source : shareLineage(cluster, origin.source),
  );
  const candidates = isOwnLocation || related.length > 0 ? related : logs;
  const newest = candidates.sort((a, b) => compareWrites(a.last, b.last)).at(-1);
  if (newest === undefined) return '';
  if (compareWrites(newest.last, origin.last) > 0)
    return `${newest.title} has newer data, which ends ${writeText(newest.last)}`;
  return newest.damage && !isOwnLocation ? `the source may have newer data: ${newest.damage}` : '';
}

/** Time comes first, because a disaster recovery reuses log indexes. */
function compareWrites(a: TimedIndex, b: TimedIndex): number {
  return Math.floor(a.time) - Math.floor(b.time) || a.index - b.index;
}
