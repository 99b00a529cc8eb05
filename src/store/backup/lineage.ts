// Relates the clusters that a restore has created to the clusters whose backups they came from. A
// restored cluster's ID ends like that of its source, so every later backup shows the relation.
// The ID also records whether that source was encrypted.

import type { StoredBackup } from './catalogue.js';

/** The last group of a UUID. */
const LINEAGE_LENGTH = 12;
const VERSION_POSITION = 14;
/** The UUID version for custom use. Random UUIDs have 4. */
const ENCRYPTED_SOURCE_VERSION = '8';

/** `uuid` is random. `source` is the ID of the backup's cluster. */
export function restoredClusterId(uuid: string, source: string, isEncrypted = false): string {
  const id = [...(uuid.slice(0, -LINEAGE_LENGTH) + source.slice(-LINEAGE_LENGTH))];
  if (isEncrypted) id[VERSION_POSITION] = ENCRYPTED_SOURCE_VERSION;
  return id.join('');
}

export function shareLineage(cluster: string, other: string): boolean {
  return cluster.slice(-LINEAGE_LENGTH) === other.slice(-LINEAGE_LENGTH);
}

/**
 * A restore does not carry `backup_recipients` over, and its absence must not expose the data.
 * Returns why a cluster needs `backup_clear_text` to write clear text, or null if it does not.
 */
export function clearTextRefusal(cluster: string): string | null {
  if (cluster[VERSION_POSITION] !== ENCRYPTED_SOURCE_VERSION) return null;
  return (
    'this cluster was restored from encrypted backups. Give its nodes backup_recipients, or ' +
    'backup_clear_text: true for backups in clear text'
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
