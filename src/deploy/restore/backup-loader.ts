// Finds the backup of each shard for `deploy --restore`, and loads it on this machine.

import { resolve } from 'node:path';
import { OperationalError, reasonOf } from '../../base/errors.js';
import { readBackupKeys } from '../../cli/backup/backup-keys.js';
import { withBackupSource } from '../../cli/backup/backup-source.js';
import { CliError } from '../../cli/frame/errors.js';
import { chooseCluster } from '../../cli/restore/choose-cluster.js';
import { restoreData } from '../../cli/restore/restore.js';
import { isBookkeepingKey } from '../../mail/cli/restore/bookkeeping-keys.js';
import { isoTime } from '../../platform/time/iso-time.js';
import {
  backupsByCluster,
  hasBackups,
  listBackups,
  olderBackupError,
  type StoredBackup,
} from '../../store/backup/catalogue.js';
import { withKeys } from '../../store/backup/encryption.js';
import { isBucket } from '../../store/backup/open-target.js';
import { planRestore } from '../../store/backup/restorable.js';
import type { BackupKey, BackupTarget } from '../../store/backup/target.js';
import { atlasSettings } from '../../store/settings/atlas-settings.js';
import { isEncrypting } from '../backup/backups.js';
import { DEPLOYMENT_BACKUPS, withNodeBackups } from '../backup/deployment-backups.js';
import type { ClusterRestoreOptions } from '../cli/deploy-restore.js';
import type { DeployedShard } from '../cluster/deployed-shard.js';
import { mailNamespacesOf, type NodeFolder } from '../files/node-folder.js';
import type { InventoryNode } from '../init/inventory.js';
import { levelOf } from '../release/release-plan.js';
import { memberIdOf } from '../rollout/preflight.js';
import type { DeployRun } from '../run.js';
import { needsNoRestore, type RestoredShard } from './data-plan.js';
import { summarizeData } from './data-summary.js';
import { describePath, type SourceItem } from './restore-source.js';

export interface BackupLoaderInputs {
  readonly run: DeployRun;
  readonly options: ClusterRestoreOptions;
  /** The deployment directory. */
  readonly path: string;
  /** The shards of the inventory. */
  readonly shards: readonly DeployedShard[];
  /** The nodes whose hosts may have backups. */
  readonly holders: readonly NodeFolder[];
  /** Every node that the deployment has had. */
  readonly records: readonly InventoryNode[];
}

/** The first voter gets the data, and adds the other nodes when they start. */
export function firstVoterOf({ listed }: DeployedShard): NodeFolder {
  return listed.find(({ role }) => role === 'voter') ?? listed[0]!;
}

export class BackupLoader {
  readonly #inputs: BackupLoaderInputs;
  /** Read once, because they may come from standard input. */
  #keys: Promise<BackupKey[]> | undefined;

  constructor(inputs: BackupLoaderInputs) {
    const { options, shards } = inputs;
    if (options.sources.length > 1 && options.sources.length !== shards.length)
      throw new CliError(`--from needs one source, or one for each shard (${shards.length})`);
    if (options.moment !== null && 'index' in options.moment && shards.length > 1)
      throw new CliError('each shard numbers its own log entries, so --at needs a time');
    this.#inputs = inputs;
  }

  /** The options that identify the restore, so that a repeat of the command is recognized. */
  get request(): string {
    const { moment, sources } = this.#inputs.options;
    const places = sources.map((source) => (isBucket(source) ? source : resolve(source)));
    const at =
      moment === null ? [] : ['--at', 'time' in moment ? isoTime(moment.time) : moment.index];
    return ['--restore', ...at, ...(places.length > 0 ? ['--from', ...places] : [])].join(' ');
  }

  /**
   * Writes the data directory `dataDir`. Returns null instead if the latest state is wanted, and
   * the backups are those of the cluster `running`, which has later writes.
   */
  load(
    shard: DeployedShard,
    dataDir: string,
    running: { readonly cluster: string | undefined; readonly hasData: boolean },
  ): Promise<RestoredShard | null> {
    const { run, options } = this.#inputs;
    const { moment, acceptsOlder } = options;
    return this.#open(shard, async (location, from) => {
      const place = withKeys(location, await this.#readKeys());
      const isOwn = (backup: StoredBackup): boolean => this.#isOf(shard, backup);
      const namespaces = mailNamespacesOf(run.folders);
      const isStored = await hasBackups(place);
      const cluster = isStored
        ? await chooseCluster(
            place,
            moment,
            run.say,
            (key) => isBookkeepingKey(key, namespaces),
            isOwn,
          )
        : undefined;
      if (needsNoRestore(options, running.cluster, cluster)) {
        if (!running.hasData && !acceptsOlder) await refuseDamagedBackups(place);
        return null;
      }
      if (this.#sharesSource() && cluster === undefined)
        throw new CliError(`${from} has no backup of ${shard.name}`);
      run.say(`cluster: loading a backup for ${firstVoterOf(shard).id}`);
      const request = {
        from,
        place,
        cluster,
        moment,
        dataDir,
        nodeId: memberIdOf(firstVoterOf(shard)),
        acceptOlder: acceptsOlder,
        env: (name: string) => process.env[name],
        skipEntry: [],
      };
      const restored = await restoreData(request, run.say);
      const { contents, lines, isGroup, keys, last, endsEarly } = restored;
      if (!isGroup && shard !== this.#inputs.shards[0])
        throw new CliError(`${shard.name} was not part of the cluster at that time`);
      run.say(`cluster: loaded ${contents} on this machine`);
      for (const line of lines) run.say(`cluster: ${line}`);
      const loaded = (await summarizeData({ data: dataDir, raft: `${dataDir}/raft` }))!;
      this.#refuseHigherLevel(from, loaded.snapshotLevel);
      refuseClearText(shard, restored.recipients);
      const item = isStored ? null : await describePath(from);
      return {
        cluster: loaded.cluster,
        source: item?.kind === 'directory' ? item.cluster : (cluster ?? ''),
        last,
        hasReachedPoint: moment !== null && !endsEarly,
        checksum: item?.kind === 'file' ? item.checksum : undefined,
        keys,
      };
    });
  }

  /** Needs no key. A source may be gone once it has been restored, so a failure is only a warning. */
  async describeSource(shard: DeployedShard): Promise<SourceItem[]> {
    try {
      return await this.#open(shard, async (place, from) => {
        if (!(await hasBackups(place)))
          return [await describePath(from)].filter((item) => item !== null);
        return this.#latestBackups(shard, place);
      });
    } catch (error) {
      this.#inputs.run.warn(`cannot look for newer backups: ${reasonOf(error).split('\n')[0]}`);
      return [];
    }
  }

  /** The backup that a restore would take now, for each cluster of the shard. */
  async #latestBackups(shard: DeployedShard, place: BackupTarget): Promise<SourceItem[]> {
    const catalogue = await listBackups(place);
    const items: SourceItem[] = [];
    for (const chain of backupsByCluster(catalogue.backups)) {
      if (!chain.some((backup) => this.#isOf(shard, backup))) continue;
      const { cluster } = chain[0]!.about;
      const { backup, obstacles } = await planRestore(place, catalogue, null, cluster);
      const { title, last } = backup ?? chain.at(-1)!;
      const damage = this.#inputs.options.acceptsOlder ? undefined : obstacles[0]?.problem;
      items.push({ kind: 'backup', title, cluster, last, damage });
    }
    return items;
  }

  #readKeys(): Promise<BackupKey[]> {
    const { run, options, path } = this.#inputs;
    this.#keys ??= readBackupKeys({
      files: options.identities,
      variable: (name) => process.env[name],
      directory: path,
      warn: run.warn,
    });
    return this.#keys;
  }

  #refuseHigherLevel(from: string, level: number): void {
    const { release, levelCap } = this.#inputs.run;
    const supported = levelCap ?? levelOf(release.version);
    if (level <= supported) return;
    throw new CliError(
      `${from} has feature level ${level}, but the hosts would run level ${supported}. Upgrade ` +
        'and finalize them first, or remove their release with "helios-cli deploy --uninstall"',
    );
  }

  /** True if several shards must find their backups in one location. */
  #sharesSource(): boolean {
    return this.#inputs.shards.length > 1 && this.#inputs.options.sources.length < 2;
  }

  #isOf(shard: DeployedShard, { about }: StoredBackup): boolean {
    if (!this.#sharesSource()) return true;
    const recorded = this.#inputs.records.filter((node) => node.shard === shard.number);
    return [...recorded.map(({ id }) => id), ...shard.listed.map(memberIdOf)].includes(about.node);
  }

  async #open<T>(
    shard: DeployedShard,
    use: (place: BackupTarget, from: string) => Promise<T>,
  ): Promise<T> {
    const { run, options, path, shards, holders } = this.#inputs;
    const { sources, acceptsOlder } = options;
    const source = sources[sources.length > 1 ? shards.indexOf(shard) : 0];
    const onUnreachable = (problem: string): void => {
      if (!acceptsOlder) throw olderBackupError(problem);
      run.warn(problem);
    };
    if (source === undefined && holders.every(({ backupTo }) => backupTo === ''))
      throw new CliError('no node has backup_to. Name a backup with --from');
    const outcome = await run.cluster.use(null, async (session) => {
      const useAs = (from: string) => (place: BackupTarget) => use(place, from);
      const opened =
        source === undefined
          ? withNodeBackups(session, path, holders, useAs(path), onUnreachable)
          : withBackupSource(session, DEPLOYMENT_BACKUPS, source, useAs(source), onUnreachable);
      // Settled here, because the probe would put a message of several lines into one.
      return Promise.allSettled([opened]);
    });
    const [result] = outcome;
    if (result.status === 'fulfilled') return result.value;
    throw result.reason instanceof OperationalError
      ? new CliError(reasonOf(result.reason))
      : result.reason;
  }
}

/** Encryption is a setting of the nodes, which a new deployment directory lacks. */
function refuseClearText({ name, listed }: DeployedShard, recipients: readonly string[]): void {
  const takesBackups = listed.some(({ backupTo }) => backupTo !== '');
  if (recipients.length === 0 || !takesBackups || listed.some(isEncrypting)) return;
  if (listed.every(({ settings }) => settings.value(atlasSettings.backupClearText))) return;
  throw new CliError(
    `the backup is encrypted, but ${name} would write its backups in clear text. Add ` +
      `"backup_recipients: [${recipients.join(', ')}]" to each node's etc/atlasd.yaml. ` +
      'To stop encrypting, add "backup_clear_text: true" instead',
  );
}

/** A damaged backup may be all that is left of the cluster that an empty one has replaced. */
async function refuseDamagedBackups(place: BackupTarget): Promise<void> {
  const damaged = (await listBackups(place)).broken.findLast(({ isComplete }) => isComplete);
  if (damaged !== undefined) throw olderBackupError(damaged.problem);
}
