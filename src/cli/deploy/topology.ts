// The steps of a deployment that decide which nodes form the cluster, and with which data.

import { keysIn } from '../../diagnostics/cluster-view.js';
import { CliError } from '../admin/errors.js';
import { Deployment } from '../init/deployment.js';
import type { DeploymentDirectory } from '../init/directory.js';
import type { DeployBackups } from './backups.js';
import { ClusterRestore, latestRestore, unfinishedRestoreError } from './cluster-restore.js';
import { DeployedShard } from './deployed-shard.js';
import { hasDataFiles } from './host-data.js';
import type { LeavingNodes } from './leaving-nodes.js';
import { ShardMembership } from './membership.js';
import type { Rollout } from './rollout.js';
import type { DeployRun, TargetNode } from './run.js';
import { ShardLinks } from './shard-links.js';

export interface TopologyParts {
  readonly run: DeployRun;
  readonly directory: DeploymentDirectory;
  readonly nodes: readonly TargetNode[];
  readonly leaving: LeavingNodes;
  readonly rollout: Rollout;
}

const EMPTY_ADVICE = 'To restore, add --restore. To start without data, add --allow-empty';

/** A run calls the public methods in their order here. A dry run only calls check(). */
export class DeployTopology {
  readonly #parts: TopologyParts;
  /** The shards of the inventory. */
  readonly #shards: readonly DeployedShard[];
  readonly #leavingShards: readonly DeployedShard[];
  readonly #links: ShardLinks;
  readonly #restore: ClusterRestore | null;
  /** The shards whose nodes may form a new, empty cluster. */
  readonly #newShards = new Set<DeployedShard>();
  #abandonsRestore = false;

  constructor(parts: TopologyParts) {
    const { run, directory, nodes, leaving, rollout } = parts;
    const all = DeployedShard.all(run, nodes, leaving.folders);
    const { restore: options } = run.options;
    const { path } = directory;
    this.#parts = parts;
    this.#shards = all.filter(({ listed }) => listed.length > 0);
    this.#leavingShards = all.filter(({ listed }) => listed.length === 0);
    this.#links = new ShardLinks(run, path, this.#shards);
    this.#restore =
      options &&
      new ClusterRestore({
        run,
        options,
        path,
        nodes,
        leaving,
        shards: this.#shards,
        holders: [...run.folders, ...leaving.hosts.map(({ folder }) => folder)],
        records: Deployment.open(directory).records,
        actions: rollout.actions,
      });
  }

  /** Changes nothing on the hosts. `backups` has listed its locations. */
  async check(backups: DeployBackups): Promise<void> {
    const { run, leaving } = this.#parts;
    try {
      await (this.#restore?.load() ?? this.#refuseUnfinishedRestore());
      for (const shard of this.#keptShards()) await this.#checkEmptyStart(shard, backups);
      if (this.#isWholeRun && !this.#restore?.shards.length) {
        for (const shard of this.#leavingShards) await this.#links.refuseActive(shard);
      }
    } catch (error) {
      this.#restore?.discardLoadedData();
      throw error;
    }
    if (!run.options.isDryRun) return;
    this.#restore?.discardLoadedData();
    await this.#updateMembers();
    for (const { id } of this.#isWholeRun ? leaving.folders : []) run.say(`${id}: would uninstall`);
  }

  /** Before the rollout, because a lost member would block the restarts of the others. */
  async beforeStores(): Promise<void> {
    if (this.#abandonsRestore) {
      for (const { link } of this.#parts.nodes) await link.call('saveRestoreRecord', null);
    }
    await this.#restore?.install();
    await this.#updateMembers();
  }

  async afterStores(): Promise<void> {
    if (!this.#isWholeRun) return;
    await this.#retire(true);
    const restored = this.#restore?.shards ?? [];
    if (restored.length > 0) await this.#links.claimSlots(restored);
    for (const { listed } of await this.#links.addNewShards()) {
      for (const { id } of listed) this.#parts.rollout.actions[id] ??= 'membership';
    }
    await this.#restore?.finish();
  }

  /** Old mail nodes run until their replacements do. */
  async afterMail(): Promise<void> {
    if (this.#isWholeRun) await this.#retire(false);
  }

  get #isWholeRun(): boolean {
    return this.#parts.run.options.ids.length === 0;
  }

  /** The shards that this run deploys with the data that they have. */
  #keptShards(): DeployedShard[] {
    const restored = this.#restore?.shards ?? [];
    return this.#shards.filter(
      ({ number, targets }) => targets.length > 0 && !restored.includes(number),
    );
  }

  async #updateMembers(): Promise<void> {
    const { run, rollout } = this.#parts;
    for (const shard of this.#keptShards().filter((each) => !this.#newShards.has(each)))
      await new ShardMembership(run, rollout, shard).update();
  }

  async #retire(areStores: boolean): Promise<void> {
    const { leaving, rollout } = this.#parts;
    for (const folder of leaving.folders.filter(({ isStore }) => isStore === areStores)) {
      rollout.actions[folder.id] = 'uninstall';
      await leaving.retire(folder);
    }
  }

  async #refuseUnfinishedRestore(): Promise<void> {
    const { run, nodes } = this.#parts;
    const record = await latestRestore(nodes);
    if (record === null || record.isFinished) return;
    if (!run.options.allowsEmpty) throw unfinishedRestoreError(record);
    this.#abandonsRestore = true;
  }

  /** Empty nodes form a new cluster, which looks healthy and serves none of the earlier data. */
  async #checkEmptyStart(shard: DeployedShard, backups: DeployBackups): Promise<void> {
    const { allowsEmpty } = this.#parts.run.options;
    if (!(await shard.isEmpty())) {
      if (!allowsEmpty && (await this.#hasFormedOwnCluster(shard)))
        await this.#refuseOldData(shard);
      return;
    }
    if ((await shard.servingMember()) !== null) return;
    if (!allowsEmpty) {
      await this.#refuseOldData(shard);
      this.#refuseBackups(shard, backups);
      this.#checkUnseenBackups(shard);
    }
    this.#newShards.add(shard);
  }

  /** An interrupted run may have started the only new node, and the old one has failed since. */
  async #hasFormedOwnCluster(shard: DeployedShard): Promise<boolean> {
    if (shard.listed.length > 1 || shard.leaving.length === 0) return false;
    const { cluster } = this.#parts.run;
    const [own, ...old] = await Promise.all(
      [...shard.listed, ...shard.leaving].map((folder) => cluster.status(folder)),
    );
    const isEmpty = typeof own === 'object' && keysIn(own.info) === 0;
    return isEmpty && old.every((status) => typeof status === 'string');
  }

  async #refuseOldData(shard: DeployedShard): Promise<void> {
    const { leaving } = this.#parts;
    for (const old of shard.leaving) {
      const host = leaving.hosts.find(({ folder }) => folder === old);
      const mayHaveData = host ? await hasDataFiles(old, host.link) : leaving.unreachable.has(old);
      if (!mayHaveData) continue;
      throw new CliError(
        `the new hosts of ${shard.name} are empty, and ${old.id}, which may have its data, serves ` +
          `no clients.\nTo copy the data, start the old nodes. ${EMPTY_ADVICE}`,
      );
    }
  }

  /** New hosts often cannot read the old backups yet, which is a reason to add --skip-backup. */
  #checkUnseenBackups(shard: DeployedShard): void {
    const { run, directory } = this.#parts;
    if (!Deployment.open(directory).servedShards.includes(shard.number)) return;
    const loss = `${shard.name} has served clients before, but its hosts have no data`;
    if (run.options.skipsBackups && shard.listed.some(({ backupTo }) => backupTo !== ''))
      throw new CliError(`${loss}, and --skip-backup hides its backups.\n${EMPTY_ADVICE}`);
    run.warn(`${loss} and no backup. If there is one elsewhere, deploy with --restore --from`);
  }

  #refuseBackups(shard: DeployedShard, backups: DeployBackups): void {
    const { directory } = this.#parts;
    const { records } = Deployment.open(directory);
    // A backup from a node that the directory does not know counts for the first shard.
    const shardOf = (node?: string): number =>
      records.find(({ id }) => id === node)?.shard ?? this.#shards[0]!.number;
    const backup = backups.listed
      .filter(({ node }) => shardOf(node) === shard.number)
      .sort((a, b) => a.ends.localeCompare(b.ends))
      .at(-1);
    if (backup === undefined) return;
    throw new CliError(
      `the hosts of ${shard.name} have no data, but ${backup.backup} has writes up to ` +
        `${backup.ends}.\n${EMPTY_ADVICE}`,
    );
  }
}
