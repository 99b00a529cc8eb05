// Relates the clusters that a restore has created to the clusters whose backups they came from. A
// restored cluster's ID ends like that of its source, so every later backup shows the relation.

import type { StoredBackup } from './catalogue.js';

/** The last group of a UUID. */
const LINEAGE_LENGTH = 12;

/** `uuid` is random. `source` is the ID of the backup's cluster. */
export function restoredClusterId(uuid: string, source: string): string {
  return uuid.slice(0, -LINEAGE_LENGTH) + source.slice(-LINEAGE_LENGTH);
}

export function shareLineage(cluster: string, other: string): boolean {
  return cluster.slice(-LINEAGE_LENGTH) === other.slice(-LINEAGE_LENGTH);
}

/**
 * A restore does not carry `backup_recipients` over, and its absence must not expose the data.
 * Returns why a cluster may not write clear text beside these backups, or null if it may.
 */
export function clearTextRefusal(backups: readonly StoredBackup[], cluster: string): string | null {
  const related = backups.filter(({ about }) => shareLineage(about.cluster, cluster));
  if (related.some(({ about }) => about.cluster === cluster)) return null;
  const [source] = related.sort((a, b) => b.about.made - a.about.made);
  if (source?.about.recipients === undefined) return null;
  return (
    `this cluster was restored from encrypted backups, such as ${source.title}. Set ` +
    `backup_recipients to ${source.about.recipients.join()}, or for backups in clear text, ` +
    'choose another location'
  );
}

/** When a cluster took the first of these backups, as Unix time in ms. */
export function firstBackupTime(backups: readonly StoredBackup[]): number {
  return Math.min(...backups.map(({ about }) => about.made));
}

/** The last time at which these backups show their cluster running. */
export function lastBackupTime(backups: readonly StoredBackup[]): number {
  return Math.max(...backups.map(({ about, last }) => Math.max(about.made, last.time)));
}
