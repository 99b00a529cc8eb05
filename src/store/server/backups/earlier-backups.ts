// Notices that this cluster started empty beside the backups of an earlier one. That happens when
// all hosts were lost, and the new ones were started without a restore.

import { backupsByCluster, listBackups, type StoredBackup } from '../../backup/catalogue.js';
import { firstBackupTime, lastBackupTime, shareLineage } from '../../backup/lineage.js';
import type { BackupTarget } from '../../backup/target.js';
import type { Server } from '../server.js';

export class EarlierBackups {
  readonly #server: Pick<Server, 'clock' | 'group'>;
  readonly #openTarget: () => Promise<BackupTarget>;
  readonly #startedAt: number;
  /** By cluster; null until the target has been listed. */
  #listed: readonly StoredBackup[][] | null = null;

  constructor(server: Pick<Server, 'clock' | 'group'>, openTarget: () => Promise<BackupTarget>) {
    this.#server = server;
    this.#openTarget = openTarget;
    this.#startedAt = server.clock.now();
  }

  /** The location of the earlier cluster's newest backup; empty if there is none. */
  get newest(): string {
    const { group } = this.#server;
    const { clusterId } = group.membership();
    const { keyspace, slots, appliedIndex } = group.machine;
    // Shards share their location, and a new shard is empty.
    if (this.#listed === null || clusterId === '' || appliedIndex === 0 || slots.map !== null)
      return '';
    const own = this.#listed.find(([backup]) => backup!.about.cluster === clusterId) ?? [];
    const others = this.#listed.filter((backups) => backups !== own);
    if (others.some(([backup]) => shareLineage(backup!.about.cluster, clusterId))) return '';
    const began = Math.min(this.#startedAt, firstBackupTime(own));
    const firstIndex = Math.min(appliedIndex, ...own.map(({ about }) => about.index));
    const earlier = others
      .filter((backups) => lastBackupTime(backups) < began)
      .map((backups) => backups.at(-1)!)
      // A restore continues the log of its source, also before version 0.7.0 recorded the lineage.
      .filter(({ last }) => keyspace.size === 0 || firstIndex < last.index);
    return earlier.sort((a, b) => a.last.time - b.last.time).at(-1)?.title ?? '';
  }

  /** Lists the target once, and again for as long as it has such backups. Never rejects. */
  async refresh(): Promise<void> {
    if (this.#listed !== null && this.newest === '') return;
    try {
      this.#listed = backupsByCluster((await listBackups(await this.#openTarget())).backups);
    } catch {
      // The member that takes the backups reports an unusable target.
    }
  }
}
