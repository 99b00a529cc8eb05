// Chooses and loads the backups from which keys are restored, in a location that shards and other
// clusters may share.

import { type InfoFields, numberIn } from '../../diagnostics/cluster-view.js';
import { isoTime } from '../../platform/time/iso-time.js';
import {
  backupsByCluster,
  bestBackupFor,
  extendsTo,
  listBackups,
  type StoredBackup,
} from '../../store/backup/catalogue.js';
import { requireKey } from '../../store/backup/encryption.js';
import type { RestorePoint, TimedIndex } from '../../store/backup/moment.js';
import { findBackupCovering } from '../../store/backup/restorable.js';
import type { BackupTarget } from '../../store/backup/target.js';
import { survivingHistory } from '../../store/backup/timelines.js';
import { type RestoreSource, withRestoredData } from '../../store/offline/restore.js';
import { CliError } from '../frame/errors.js';
import type { CliSession } from '../frame/session.js';
import { chooseCluster, type KeyFilter } from './choose-cluster.js';
import { loaderOptions } from './loader-options.js';
import { NEWER_LOG_ADVICE, type Warn } from './messages.js';

export class ShardBackups {
  /** For each cluster that is not loaded yet, its backup of the restore point. Newest first. */
  readonly #remaining: StoredBackup[];
  readonly #shardIds: Set<string>;

  private constructor(backups: readonly StoredBackup[], chosen: readonly StoredBackup[]) {
    this.#remaining = backups.toSorted((a, b) => b.last.time - a.last.time);
    this.#shardIds = new Set(chosen.map(({ about }) => about.cluster));
  }

  /**
   * `live` has the INFO of each running shard. Rejects if their backups end too early, unless
   * `onEarlyEnd` takes those backups.
   */
  static async find(
    place: BackupTarget,
    moment: RestorePoint | null,
    live: readonly InfoFields[],
    warn: Warn,
    isBookkeepingKey: KeyFilter,
    onEarlyEnd: (backup: StoredBackup) => void = refuseEarlyEnd,
  ): Promise<ShardBackups> {
    const all = backupsByCluster((await listBackups(place)).backups).flatMap(
      (chain) => bestBackupFor(survivingHistory(chain), moment) ?? [],
    );
    const ofLiveShards = all.filter(({ about }) =>
      live.some((info) => info.get('raft_cluster_id') === about.cluster),
    );
    // Another cluster's backups are used only if the location has nothing else.
    const foreign = async (): Promise<StoredBackup> =>
      findBackupCovering(
        place,
        moment,
        undefined,
        await chooseCluster(place, moment, warn, isBookkeepingKey),
      );
    const chosen = ofLiveShards.length > 0 ? ofLiveShards : [await foreign()];
    if (moment !== null && 'index' in moment && live.length > 1 && chosen[0]!.folder !== '') {
      throw new CliError(
        'each shard numbers its own log entries: give --at a time, or name one backup',
      );
    }
    for (const backup of chosen) {
      // Shards are restored one by one, so a missing key must stop the restore before the first.
      requireKey(backup);
      if (moment === null || extendsTo(backup, moment)) continue;
      const isIdle = 'time' in moment && isUnchangedSince(backup.last, backup.about.cluster, live);
      if (!isIdle) onEarlyEnd(backup);
    }
    return new ShardBackups(all, chosen);
  }

  /** Adds the shards that a loaded backup lists. They may have been removed or replaced since. */
  include(shardIds: readonly string[]): void {
    for (const id of shardIds) this.#shardIds.add(id);
  }

  next(): StoredBackup | undefined {
    // A recovered shard takes the ID of its timeline.
    const at = this.#remaining.findIndex(
      ({ about: { cluster, timeline = cluster } }) =>
        this.#shardIds.has(cluster) || this.#shardIds.has(timeline),
    );
    return at < 0 ? undefined : this.#remaining.splice(at, 1)[0];
  }
}

/** Loads the shards one at a time. `backups` is null if the source is a data directory or a file. */
export async function loadEachShard(
  session: CliSession,
  source: Pick<RestoreSource, 'from' | 'place' | 'moment' | 'acceptOlder' | 'skipEntry'>,
  backups: ShardBackups | null,
  use: Parameters<typeof withRestoredData<void>>[1],
  isDone = (): boolean => false,
): Promise<void> {
  const options = { ...loaderOptions(session.terminal.error), ...source, env: session.variable };
  let backup = backups?.next();
  do {
    session.progress(`Loading ${backup?.title ?? source.from}`);
    await withRestoredData({ ...options, cluster: backup?.about.cluster }, (machine, loaded) => {
      // A log index means nothing in another shard.
      if (source.moment === null || 'time' in source.moment)
        backups?.include(machine.slots.shardIds);
      return use(machine, loaded);
    });
    backup = backups?.next();
  } while (backup !== undefined && !isDone());
}

export function earlyEndError({ title, last }: StoredBackup, advice = ''): CliError {
  return new CliError(
    `${title} ends before --at, with entry ${last.index} of ${isoTime(last.time)}. ` +
      `Nothing was restored.\n${NEWER_LOG_ADVICE} ${advice}`.trimEnd(),
  );
}

/** True if `cluster` is a running shard that has had no write after `last`. */
export function isUnchangedSince(
  last: TimedIndex,
  cluster: string | undefined,
  live: readonly InfoFields[],
): boolean {
  const info = live.find((each) => each.get('raft_cluster_id') === cluster);
  return info !== undefined && last.index >= numberIn(info, 'raft_commit_index');
}

function refuseEarlyEnd(backup: StoredBackup): never {
  throw earlyEndError(backup);
}
