// The nodes of one shard in a deployment, and what they report.

import type { StoreView } from '../../diagnostics/cluster-view.js';
import type { NodeFolder } from '../files/node-folder.js';
import { shardsOf } from '../init/inventory.js';
import { hasDataFiles } from '../restore/host-data.js';
import { type DeployContext, type TargetNode, waitOut } from '../run.js';
import type { LiveNode } from './cluster-probe.js';

/** A member that serves clients. */
export interface ServingMember extends LiveNode {
  readonly folder: NodeFolder;
}

export class DeployedShard {
  readonly number: number;
  /** For messages. */
  readonly name: string;
  /** Its nodes in the inventory. Empty if the whole shard is leaving. */
  readonly listed: readonly NodeFolder[];
  /** The listed nodes that this run deploys. */
  readonly targets: readonly TargetNode[];
  readonly leaving: readonly NodeFolder[];
  readonly #context: DeployContext;

  static all(
    context: DeployContext,
    targets: readonly TargetNode[],
    leaving: readonly NodeFolder[],
  ): DeployedShard[] {
    const numbers = shardsOf([...context.folders, ...leaving]);
    return numbers.map((number) => {
      const name = numbers.length > 1 ? `shard ${number}` : 'the cluster';
      return new DeployedShard(context, { number, name }, targets, leaving);
    });
  }

  private constructor(
    context: DeployContext,
    { number, name }: Pick<DeployedShard, 'number' | 'name'>,
    targets: readonly TargetNode[],
    leaving: readonly NodeFolder[],
  ) {
    const isOwn = ({ shard }: NodeFolder): boolean => shard === number;
    this.#context = context;
    this.number = number;
    this.name = name;
    this.listed = context.folders.filter(isOwn);
    this.targets = targets.filter(isOwn);
    this.leaving = leaving.filter(isOwn);
  }

  /** Null if no node serves clients. */
  async servingMember(): Promise<ServingMember | null> {
    // A new node without peers starts its own empty cluster, so the node that it replaces counts.
    const rounds =
      this.listed.length === 1 ? [this.leaving, this.listed] : [[...this.listed, ...this.leaving]];
    for (const folders of rounds) {
      const answers = folders.map(async (folder) => {
        const status = await this.#context.cluster.status(folder);
        if (typeof status === 'string' || status.unready !== '') throw new Error('not serving');
        return { ...status, folder };
      });
      const member = await Promise.any(answers).catch(() => null);
      if (member !== null) return member;
    }
    return null;
  }

  async awaitServingMember(timeoutMs: number): Promise<ServingMember | null> {
    let member: ServingMember | null = null;
    await waitOut(this.#context, 'cluster', timeoutMs, async () => {
      member = await this.servingMember();
      return member === null ? `${this.name} has no quorum` : '';
    });
    return member;
  }

  /** Null unless a leader is known. */
  async viewFrom(member: ServingMember | null): Promise<StoreView | null> {
    const view = member === null ? '' : await this.#context.cluster.view(member.folder);
    return typeof view === 'string' || view.leader === '' ? null : view;
  }

  /** True only if every listed node is known to have no data, so they would form a new cluster. */
  async isEmpty(): Promise<boolean> {
    const answers = this.listed.map(async (folder) => {
      const target = this.targets.find(({ id }) => id === folder.id);
      if (target !== undefined && !(await hasDataFiles(target, target.link))) return true;
      const status = await this.#context.cluster.status(folder);
      if (typeof status === 'string' || status.info.get('loading') === '1') return false;
      return (
        status.info.get('raft_cluster_id') === '' && status.info.get('raft_standing') === 'new'
      );
    });
    return (await Promise.all(answers)).every(Boolean);
  }
}
