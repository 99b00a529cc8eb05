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

/** When a cluster took the first of these backups, as Unix time in ms. */
export function firstBackupTime(backups: readonly StoredBackup[]): number {
  return Math.min(...backups.map(({ about }) => about.made));
}

/** The last time at which these backups show their cluster running. */
export function lastBackupTime(backups: readonly StoredBackup[]): number {
  return Math.max(...backups.map(({ about, last }) => Math.max(about.made, last.time)));
}
