// The steps of a deployment that decide which nodes form the cluster, and with which data.

import { assert } from '../../base/assert.js';
import { pluralize } from '../../base/text/quantities.js';
import { CliError } from '../../cli/frame/errors.js';
import type { DeployBackups } from '../backup/backups.js';
import type { SurveyedNode } from '../hosts/survey.js';
import { Deployment } from '../init/deployment.js';
import type { DeploymentDirectory } from '../init/directory.js';
import {
  ClusterRestore,
  latestRestore,
  unfinishedRestoreError,
} from '../restore/cluster-restore.js';
import { joins, planShard, type ShardFacts, type ShardPlan } from '../restore/data-plan.js';
import { clusterText, planLines, writeText } from '../rollout/plan-text.js';
import type { Rollout } from '../rollout/rollout.js';
import { type DeployRun, enforce, isSelected, type TargetNode } from '../run.js';
import type { LiveNode } from './cluster-probe.js';
import { DeployedShard } from './deployed-shard.js';
import type { LeavingNodes } from './leaving-nodes.js';
import { ShardMembership } from './membership.js';
import { ShardLinks } from './shard-links.js';

export interface TopologyInputs {
  readonly run: DeployRun;
  readonly directory: DeploymentDirectory;
  readonly nodes: readonly TargetNode[];
  readonly survey: readonly SurveyedNode[];
  readonly leaving: LeavingNodes;
  readonly rollout: Rollout;
}

/** A run calls the public methods in their order here. A dry run ends before beforeStores(). */
export class DeployTopology {
  readonly #inputs: TopologyInputs;
  /** The shards of the inventory. */
  readonly #shards: readonly DeployedShard[];
  readonly #leavingShards: readonly DeployedShard[];
  readonly #links: ShardLinks;
  readonly #restore: ClusterRestore | null;
  /** Of the shards that this run deploys. */
  readonly #plans = new Map<number, ShardPlan>();
  #abandonsRestore = false;
  #mayChange = false;

  constructor(inputs: TopologyInputs) {
    const { run, directory, nodes, survey, leaving, rollout } = inputs;
    const all = DeployedShard.all(run, nodes, leaving.folders);
    const { restore: options } = run.options;
    const { path } = directory;
    this.#inputs = inputs;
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
        survey,
        leaving,
        shards: this.#shards,
        holders: [...run.folders, ...leaving.hosts.map(({ folder }) => folder)],
        records: Deployment.open(directory).records,
        actions: rollout.actions,
      });
  }

  /** Changes nothing on the hosts. `backups` has listed its locations. */
  async check(backups: DeployBackups): Promise<void> {
    const { run, leaving } = this.#inputs;
    await (this.#restore?.load() ?? this.#refuseUnfinishedRestore());
    this.#plan(backups);
    await this.#restore?.refuseUnstoppableNodes();
    if (this.#isWholeRun && !this.#restore?.shards.length) {
      for (const shard of this.#leavingShards) await this.#links.refuseActive(shard);
      await this.#links.refuseCrossSlotClients();
    }
    this.#mayChange = !run.options.isDryRun;
    if (!run.options.isDryRun) return;
    await this.#updateMembers();
    for (const { id } of this.#isWholeRun ? leaving.folders : []) run.say(`${id}: would uninstall`);
  }

  /** A restore stops the nodes of its shards, and all mail nodes. */
  stopsForRestore({ isStore, shard }: TargetNode): boolean {
    if (this.#restore === null) return false;
    return isStore ? this.#restore.loaded.has(shard) : this.#restore.shards.length > 0;
  }

  /** Before the rollout, because a lost member would block the restarts of the others. */
  async beforeStores(): Promise<void> {
    assert(this.#mayChange, 'data and members change only after their plan has passed');
    if (this.#abandonsRestore) {
      for (const { link } of this.#inputs.nodes) await link.call('saveRestoreRecord', null);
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
      for (const { id } of listed) this.#inputs.rollout.actions[id] ??= 'membership';
    }
    await this.#restore?.finish();
  }

  /** Throws unless the members serve the planned data: the same as before, or the restored. */
  verifyData(members: ReadonlyMap<TargetNode, LiveNode>): void {
    for (const [{ id, shard }, { info }] of members) {
      const expected = this.#plans.get(shard)?.cluster;
      const actual = info.get('raft_cluster_id') ?? '';
      if (!expected || actual === expected) continue;
      throw new CliError(
        `${id} serves ${clusterText(actual)} instead of ${clusterText(expected)}. Check its ` +
          'data_dir and its peers, and see docs/operate/disaster-recovery.md',
      );
    }
  }

  /** Old mail nodes run until their replacements do. */
  async afterMail(): Promise<void> {
    if (this.#isWholeRun) await this.#retire(false);
  }

  get #isWholeRun(): boolean {
    return this.#inputs.run.options.ids.length === 0;
  }

  async #updateMembers(): Promise<void> {
    const { run, rollout } = this.#inputs;
    for (const shard of this.#shards) {
      if (this.#plans.get(shard.number)?.outcome === 'kept')
        await new ShardMembership(run, rollout, shard).update();
    }
  }

  async #retire(areStores: boolean): Promise<void> {
    const { leaving, rollout } = this.#inputs;
    assert(this.#mayChange && this.#isWholeRun, 'only a run of all nodes retires any');
    for (const folder of leaving.folders.filter(({ isStore }) => isStore === areStores)) {
      rollout.actions[folder.id] = 'uninstall';
      await leaving.retire(folder);
    }
  }

  async #refuseUnfinishedRestore(): Promise<void> {
    const { run, nodes } = this.#inputs;
    const record = await latestRestore(nodes);
    if (record === null || record.isFinished) return;
    if (!run.options.allowsEmpty) throw unfinishedRestoreError(record);
    this.#abandonsRestore = true;
  }

  /** Prints what the hosts have and will have. Throws if the run would discard data unasked. */
  #plan(backups: DeployBackups): void {
    const { run, survey } = this.#inputs;
    for (const shard of this.#shards.filter(({ targets }) => targets.length > 0))
      this.#plans.set(shard.number, planShard(run.options, this.#factsOf(shard, backups)));
    for (const line of planLines(survey, (node) => this.#futureOf(node))) run.say(line);
    enforce(run, [...this.#plans.values()]);
  }

  #factsOf({ number, name, listed }: DeployedShard, backups: DeployBackups): ShardFacts {
    const { run, directory, survey } = this.#inputs;
    const { records, servedShards } = Deployment.open(directory);
    // A backup from a node that the directory does not know counts for the first shard.
    const shardOf = (node?: string): number =>
      records.find(({ id }) => id === node)?.shard ?? this.#shards[0]!.number;
    const nodes = survey.filter(({ shard }) => shard === number);
    const served = nodes.flatMap(({ store }) => (store?.isServing ? [store.cluster] : []));
    const newest = backups.listed
      .filter(({ node }) => shardOf(node) === number)
      .filter(({ cluster }) => !served.includes(cluster))
      .sort((a, b) => a.ends.localeCompare(b.ends))
      .at(-1);
    const isHidden = run.options.skipsBackups && listed.some(({ backupTo }) => backupTo !== '');
    const installed = this.#restore?.shards.includes(number) ? 'installed' : null;
    return {
      name,
      nodes,
      restored: this.#restore?.loaded.get(number) ?? installed,
      resumesRestore: this.#restore?.resumed.has(number) ?? false,
      hasServed: servedShards.includes(number),
      newestBackup: isHidden ? 'hidden' : (newest ?? null),
    };
  }

  #futureOf(node: SurveyedNode): string {
    const { run } = this.#inputs;
    const { role, shard, place, found } = node;
    if (place === 'leaving' && this.#isWholeRun)
      return found?.data ? 'removed; its data is set aside' : 'removed';
    if (place !== 'listed' || !isSelected(run, node)) return 'unchanged';
    const program = `Helios ${run.release.version}, ${role}`;
    const plan = this.#plans.get(shard);
    const loaded = this.#restore?.loaded.get(shard);
    if (plan === undefined) return program;
    if (plan.outcome === 'new') return `${program}; a new, empty cluster`;
    if (loaded === undefined) {
      const keepsData = found?.data && !joins(node, plan);
      return `${program}; ${keepsData ? 'the same data' : `a copy of ${clusterText(plan.cluster)}`}`;
    }
    const aside = found?.data ? '; its present data is set aside' : '';
    const keys = pluralize(loaded.keys, 'restored key');
    return `${program}; ${keys}, last entry ${writeText(loaded.last)}${aside}`;
  }
}
