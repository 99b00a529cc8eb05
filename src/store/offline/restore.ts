// Makes the data directory of a new cluster's first node from a backup (storage/backup.ts). Keys,
// scripts, cluster settings and users are those of the backup; identity, membership and cluster are
// new. The backup is read completely before anything is written, and is never changed.

import { OperationalError } from '../../base/errors.js';
import { KEY_RULES_LEVEL } from '../../base/feature-levels.js';
import type { Disk } from '../../platform/files/disk.js';
import { scratchDirectory } from '../../platform/files/scratch-file.js';
import type { Variables } from '../backup/bucket.js';
import { hasBackups, olderBackupError, type StoredBackup } from '../backup/catalogue.js';
import { restoredClusterId } from '../backup/lineage.js';
import type { RestorePoint } from '../backup/moment.js';
import { isBucket, openSource } from '../backup/open-target.js';
import { retryIfReplaced } from '../backup/removal.js';
import { findBackupCovering } from '../backup/restorable.js';
import type { BackupTarget } from '../backup/target.js';
import type { Catalogue } from '../commands/catalogue.js';
import { Machine } from '../machine/machine.js';
import { withValueFile } from '../replica/open-value-file.js';
import { findBackup } from '../storage/backup.js';
import type { ForeignData } from '../storage/foreign-files.js';
import { endRestore, markRestore, refuseUnfinishedRestore } from '../storage/restore-mark.js';
import { openStableStore } from '../storage/stable-store.js';
import { type KnownDigest, loadStoredData } from './backup-data.js';
import {
  type DirectoryDataOptions,
  findUndoCopy,
  loadDirectoryData,
  luaOf,
  type ReplayEnd,
} from './directory-data.js';
import { writeFirstSnapshot } from './first-snapshot.js';
import { loadPlainData } from './plain-data.js';
import { restoreUsers } from './restored-users.js';

export interface RestoreSource extends DirectoryDataOptions {
  /**
   * A backup target, a single backup, a data directory, an AOF directory, an RDB file or a
   * redis.conf.
   */
  readonly from: string;
  /** The backups that `from` names, if the caller has opened them. */
  readonly place?: BackupTarget;
  /** Only warns if a backup that may have later writes is unusable. */
  readonly acceptOlder?: boolean;
  /** Supplies the S3 settings and credentials. */
  readonly env: Variables;
  /** Later writes are skipped. Null restores everything. */
  readonly moment: RestorePoint | null;
  /** Selects a cluster's or shard's backups in a target that has several. */
  readonly cluster?: string | undefined;
  /** All commands; scripts may call some of them. */
  readonly commands: Catalogue;
}

export interface RestoreOptions extends RestoreSource {
  /** Must be empty or not exist. */
  readonly dataDir: string;
  readonly nodeId: string;
  /** Restores a shard as a standalone, unsharded cluster. */
  readonly alone?: boolean;
  /** Runs before anything is written, and may throw to cancel the restore. */
  readonly checkEnd?: (end: ReplayEnd) => void;
}

export interface RestoreReport {
  readonly keys: number;
  /** The log of the new cluster continues after this index. */
  readonly index: number;
  /** Time of the last restored entry, as Unix time in ms. */
  readonly time: number;
  /** True if the data is a shard's. A restored shard owns no slots yet. */
  readonly isGroup: boolean;
  /** True if the log ends before the restore point. */
  readonly endsEarly: boolean;
  /** Number of keys that have expired since the backup. */
  readonly expired: number;
  /** Length of an unfinished write at the end of the log, which was left out. */
  readonly cutBytes: number;
  /** The skipped function libraries, each with the reason. */
  readonly libraries: readonly string[];
  /** Messages for the operator about restored Redis passwords and users. */
  readonly users: readonly string[];
  /** The backup that was selected. */
  readonly from: string;
  /** The public keys of that backup, if it is encrypted. */
  readonly recipients?: readonly string[] | undefined;
  /** Which Redis files were used, and why; null for a Helios backup. */
  readonly plain: Pick<ForeignData, 'description' | 'why'> | null;
}

/**
 * Older data is raised only this far. The node that opens it raises it further, and gives key rules
 * to its queues and secrets (server/key-adoption.ts).
 */
const RESTORED_LEVEL_MIN = KEY_RULES_LEVEL - 1;

/** Made by mkfs in the root of a file system. */
const LOST_AND_FOUND = 'lost+found';

/** Rejects with an OperationalError. A node refuses to start on an unfinished restore. */
export async function restoreBackup(options: RestoreOptions): Promise<RestoreReport> {
  const { dataDir, platform, nodeId, commands } = options;
  const { disk } = platform;
  await refuseUsedDirectory(disk, dataDir);
  return restartIfReplaced(options, () => {
    const machine = new Machine({ node: nodeId, incarnation: 0 }, luaOf(platform), commands);
    return withValueFile(machine.keyspace, platform, dataDir, () => restoreWith(machine, options));
  });
}

function restartIfReplaced<T>({ logger }: RestoreSource, load: () => Promise<T>): Promise<T> {
  return retryIfReplaced(load, (reason) => logger.warn('Restarting the restore', { reason }));
}

async function restoreWith(machine: Machine, options: RestoreOptions): Promise<RestoreReport> {
  const { last, sourceCluster, lostTail, ...loaded } = await loadSource(options, machine);
  options.checkEnd?.({ last, lostTail, endsEarly: loaded.endsEarly });
  const { slots } = machine;
  // This comes first: at older levels, disowning the slots discards a complete incoming migration.
  if (machine.level < RESTORED_LEVEL_MIN) machine.beginCluster(RESTORED_LEVEL_MIN);
  machine.feeds.reportRollback(Math.max(machine.time, options.platform.clock.now()), null);
  if (options.alone === true) slots.standAlone();
  else slots.disown();
  const keys = machine.keyspace.size;
  await writeDirectory(options, machine, sourceCluster, loaded.recipients !== undefined);
  const left = machine.keyspace.size;
  const { appliedIndex: index } = machine;
  const isGroup = slots.map !== null;
  return { ...loaded, time: last.time, index, keys: left, expired: keys - left, isGroup };
}

type LoadResult = ReplayEnd &
  Pick<RestoreReport, 'cutBytes' | 'libraries' | 'plain' | 'from' | 'users' | 'recipients'> & {
    /** Known only for a backup from a backup target. */
    readonly sourceCluster?: string;
  };

/** Loads the source into a state machine that exists only during `use`. */
export async function withRestoredData<T>(
  source: RestoreSource,
  use: (machine: Machine, loaded: LoadResult) => Promise<T>,
): Promise<T> {
  const { platform, commands } = source;
  return restartIfReplaced(source, () => {
    const machine = new Machine({ node: '', incarnation: 0 }, luaOf(platform), commands);
    return withValueFile(machine.keyspace, platform, scratchDirectory(), async () =>
      use(machine, await loadSource(source, machine)),
    );
  });
}

/** No node is left to confirm the pops of the source, so their elements return. */
async function loadSource(options: RestoreSource, machine: Machine): Promise<LoadResult> {
  const loaded = await loadState(options, machine);
  machine.returnKeptPops();
  return loaded;
}

async function loadState(options: RestoreSource, machine: Machine): Promise<LoadResult> {
  const { from, env, moment, platform } = options;
  const { disk, clock } = platform;
  const own = { libraries: [], users: [], plain: null, from };
  const place = options.place ?? (await openSource(from, disk, env));
  if (isBucket(from) || (await hasBackups(place))) {
    const onSkipped = (problem: string): void => {
      if (options.acceptOlder !== true) throw olderBackupError(problem);
      options.logger.warn('Skipping a newer backup', { problem });
    };
    const backup = await findBackupCovering(place, moment, onSkipped, options.cluster);
    if (backup.isForkUnknown) {
      options.logger.warn(
        'The restored data may include writes that a disaster recovery discarded',
        {
          reason: 'no backup records where that recovery forked the log',
        },
      );
    }
    const reached = await loadStoredData(options, backup, machine, moment);
    return {
      ...own,
      ...reached,
      lostTail: backup.lostTail,
      cutBytes: 0,
      from: backup.title,
      recipients: backup.about.recipients,
      sourceCluster: backup.about.cluster,
    };
  }
  const found = await findBackup(disk, from);
  if ('directory' in found) {
    const undo = await findUndoCopy(disk, found, moment);
    const reached = await loadDirectoryData(options, undo ?? found, machine, moment);
    return { ...own, ...reached, from: undo?.directory ?? from };
  }
  if (moment !== null) {
    const problem = `${from} has data of Redis or Valkey, which does not support point-in-time recovery`;
    throw new OperationalError('E_BACKUP', problem);
  }
  const report = await loadPlainData(disk, found, machine, clock.now());
  const last = { index: machine.appliedIndex, time: 0 };
  const users = await restoreUsers(disk, from, machine.users, clock.now());
  return { ...own, ...report, users, plain: found, last, endsEarly: false };
}

export interface LoadedBackup extends ReplayEnd {
  readonly keys: number;
}

/** Verifies a backup by loading it into a temporary state machine. Rejects if it is invalid. */
export async function loadBackup(
  options: Pick<RestoreOptions, 'platform' | 'commands' | 'skipEntry' | 'logger'>,
  backup: StoredBackup,
  known: readonly KnownDigest[],
): Promise<LoadedBackup> {
  const { platform, commands } = options;
  const machine = new Machine({ node: '', incarnation: 0 }, luaOf(platform), commands);
  const reached = await withValueFile(machine.keyspace, platform, scratchDirectory(), () =>
    loadStoredData(options, backup, machine, null, known),
  );
  return { ...reached, keys: machine.keyspace.size };
}

async function refuseUsedDirectory(disk: Disk, directory: string): Promise<void> {
  if (!(await disk.exists(directory))) return;
  await refuseUnfinishedRestore(disk, directory);
  const names = (await disk.list(directory)).filter((name) => name !== LOST_AND_FOUND);
  if (names.length === 0) return;
  throw new OperationalError(
    'E_NOT_EMPTY',
    `${directory} is not empty (${names.slice(0, 3).join(', ')}). Choose a new directory.`,
  );
}

async function writeDirectory(
  options: RestoreOptions,
  machine: Machine,
  sourceCluster: string | undefined,
  isEncrypted: boolean,
): Promise<void> {
  const { dataDir: directory, nodeId, platform, logger } = options;
  const { disk, clock, entropy, openKeyValue } = platform;
  await disk.makeDirectory(directory);
  await markRestore(disk, directory);
  const lock = await disk.lock(`${directory}/helios.lock`);
  try {
    const uuid = entropy.uuid();
    const stable = await openStableStore({
      disk,
      clock,
      openKeyValue,
      directory: `${directory}/raft`,
      notice: (event, fields) => logger.warn(event, fields),
    });
    try {
      await stable.saveIdentity({ clusterId: '', nodeId, uuid });
      const onFatal = (): void => {};
      const store = { disk, clock, directory, owner: uuid, fsync: 'every', onFatal } as const;
      const random = entropy.uuid();
      const clusterId = restoredClusterId(random, sourceCluster ?? random, isEncrypted);
      await writeFirstSnapshot(machine, { nodeId, clusterId, store, stable, now: clock.now() });
    } finally {
      await stable.close();
    }
    await endRestore(disk, directory);
  } finally {
    await lock.release();
  }
}
