// Connects the shards of a deployment: adds new shards, and gives restored shards their slots.

import { reasonOf } from '../../base/errors.js';
import { SLOTS } from '../../base/protocol/key-slot.js';
import { CliError } from '../../cli/frame/errors.js';
import type { CliSession } from '../../cli/frame/session.js';
import { refuseRecentCrossings } from '../../cli/shards/cross-slot.js';
import { controlRebalancer } from '../../cli/shards/rebalancer.js';
import { shardLogin, statusOf } from '../../cli/shards/shard-sync.js';
import { askAboutShards } from '../../cli/shards/shard-view.js';
import { keysIn } from '../../diagnostics/cluster-view.js';
import { DeploymentDirectory } from '../init/directory.js';
import { type DeployRun, settleMsOf, waitOut } from '../run.js';
import type { DeployedShard, ServingMember } from './deployed-shard.js';

/** Exists from before a shard is added until the cluster has been told to rebalance. */
const REBALANCE_FILE = 'private/rebalance-pending';
/** A node tries every member of a lost shard before it replies. */
const REPLY_TIMEOUT_MS = 120_000;

interface ServingShard {
  readonly shard: DeployedShard;
  readonly member: ServingMember;
  /** The member's client address. */
  readonly address: string;
  /** The IDs under which other shards may know it. */
  readonly ids: readonly string[];
}

export class ShardLinks {
  readonly #run: DeployRun;
  readonly #directory: DeploymentDirectory;
  readonly #shards: readonly DeployedShard[];

  /** `shards` are those of the inventory. */
  constructor(run: DeployRun, path: string, shards: readonly DeployedShard[]) {
    this.#run = run;
    this.#directory = new DeploymentDirectory(path);
    this.#shards = shards;
  }

  /** All nodes of a shard may leave only after its slots have. */
  async refuseActive(leaving: DeployedShard): Promise<void> {
    const member = await leaving.servingMember();
    const [base] = await this.#serving();
    const listed = await this.#at(base!, (session) => askAboutShards(session, 'LIST'));
    const isOwn = (address: string): boolean =>
      leaving.leaving.some(({ host }) => address.replace(/:\d+$|[[\]]/g, '') === host);
    const known = listed.find(
      ({ id, members = '' }) =>
        id === member?.info.get('raft_cluster_id') || members.split(',').some(isOwn),
    );
    if (known === undefined && (member === null || keysIn(member.info) === 0)) return;
    const name = known?.id?.slice(0, 8) ?? 'SHARD';
    throw new CliError(
      `${leaving.name} is still in use. Run "helios-cli shards drain ${name}" and "helios-cli ` +
        `shards remove ${name}" first, or add its hosts again`,
    );
  }

  /** Comes before the rollout, because a restart clears a node's record of cross-slot calls. */
  async refuseCrossSlotClients(): Promise<void> {
    if (this.#shards.length < 2 || this.#run.options.allowsCrossSlot) return;
    const active: (ServingMember | null)[] = [];
    for (const shard of this.#shards) {
      const member = await shard.servingMember();
      if (member === null || !(await this.#isRemoved(member))) active.push(member);
    }
    const [base, ...others] = active;
    if (base && others.length > 0) await this.#run.cluster.use(base.folder, refuseRecentCrossings);
  }

  /** Returns the shards that it has added. The cluster then rebalances in the background. */
  async addNewShards(): Promise<DeployedShard[]> {
    if (this.#shards.length < 2) return [];
    const { say, warn } = this.#run;
    const active: ServingShard[] = [];
    for (const each of await this.#serving()) {
      if (!(await this.#isRemoved(each.member))) active.push(each);
      else warn(`${each.shard.name} was removed. Remove its nodes with "helios-cli init remove"`);
    }
    const [base, ...others] = active;
    if (base === undefined) return [];
    const listed = await this.#at(base, (session) => askAboutShards(session, 'LIST'));
    const added = others.filter(({ ids }) => !listed.some(({ id = '' }) => ids.includes(id)));
    for (const { shard, address } of added) {
      say(`cluster: adding ${shard.name}`);
      this.#directory.stage(REBALANCE_FILE, '');
      this.#directory.commit();
      await this.#retry(base, (session) =>
        session.ask(['GROUPS', 'ADD', address, ...shardLogin(session, {})]),
      );
    }
    if (this.#directory.has(REBALANCE_FILE)) {
      say('cluster: rebalancing in the background; see "helios-cli shards status"');
      await this.#retry(base, (session) => controlRebalancer(session, ['START']));
      this.#directory.stageRemoval(REBALANCE_FILE);
      this.#directory.commit();
    }
    return added.map(({ shard }) => shard);
  }

  /** Follows "Lost shards" in docs/operate/disaster-recovery.md. */
  async claimSlots(restored: readonly number[]): Promise<void> {
    const run = this.#run;
    const all = await this.#serving();
    if (all.length === 1 && (await this.#slotCount(all[0]!)) === null) return;
    run.say('cluster: claiming the slots');
    const obstacle = await waitOut(run, 'cluster', settleMsOf(run), async () => {
      let refusal = '';
      let served = 0;
      for (const each of all) {
        if (restored.includes(each.shard.number) && (await this.#slotCount(each)) === 0)
          refusal = (await this.#claim(each, all)) || refusal;
        served += (await this.#slotCount(each)) ?? 0;
      }
      if (served === SLOTS) return '';
      return `only ${served} of ${SLOTS} slots are served${refusal && `: ${refusal}`}`;
    });
    if (obstacle !== '')
      throw new CliError(`${obstacle}. See "Lost slots" in docs/operate/disaster-recovery.md`);
    const ids = all.flatMap((each) => each.ids);
    for (const each of all) await this.#retry(each, (session) => forgetOthers(session, ids));
  }

  /**
   * A claim is refused until it has met every restored shard, whose copy of a slot may be newer.
   * Returns the last refusal, or ''.
   */
  async #claim(claimant: ServingShard, all: readonly ServingShard[]): Promise<string> {
    const others = all.filter((each) => each !== claimant).map(({ address }) => ['WITH', address]);
    let refusal = '';
    for (const option of others.length > 0 ? others : [[]]) {
      refusal = await this.#at(claimant, (session) => {
        const command = ['GROUPS', 'CLAIM', 'FORCE', ...option, ...shardLogin(session, {})];
        return session.ask(command, REPLY_TIMEOUT_MS);
      }).then(() => '', reasonOf);
      if (refusal === '') break;
    }
    return refusal;
  }

  async #isRemoved({ folder }: ServingMember): Promise<boolean> {
    const [status] = await this.#run.cluster.use(folder, (session) =>
      statusOf(session.ask(['GROUPS', 'STATUS'])),
    );
    return status?.removed !== undefined;
  }

  /** Null if the cluster is unsharded. */
  async #slotCount(shard: ServingShard): Promise<number | null> {
    const [firstShard] = await this.#at(shard, (session) => askAboutShards(session, 'LIST'));
    return firstShard === undefined ? null : Number(firstShard.count);
  }

  async #serving(): Promise<ServingShard[]> {
    const found: ServingShard[] = [];
    for (const shard of this.#shards) {
      const member = await shard.awaitServingMember(settleMsOf(this.#run));
      const view = await shard.viewFrom(member);
      if (member === null || view === null) throw new CliError(`${shard.name} has no quorum`);
      const { address } = view.members.find(({ id }) => id === view.leader)!;
      const ids = (['raft_cluster_id', 'raft_timeline'] as const).flatMap(
        (it) => member.info.get(it) || [],
      );
      found.push({ shard, member, address, ids });
    }
    return found;
  }

  #at<T>({ member }: ServingShard, action: (session: CliSession) => Promise<T>): Promise<T> {
    return this.#run.cluster.use(member.folder, action);
  }

  /** Shards refuse changes for a moment after a start or a failover. */
  async #retry(at: ServingShard, action: (session: CliSession) => Promise<unknown>): Promise<void> {
    const run = this.#run;
    const obstacle = await waitOut(run, 'cluster', settleMsOf(run), () =>
      this.#at(at, action).then(() => '', reasonOf),
    );
    if (obstacle !== '') throw new CliError(`${at.shard.name}: ${obstacle}`);
  }
}

/** Removes the lost shards from this shard's topology. The node refuses if one still owns slots. */
async function forgetOthers(session: CliSession, living: readonly string[]): Promise<void> {
  for (const { id = '' } of await askAboutShards(session, 'LIST')) {
    if (!living.includes(id)) await session.ask(['GROUPS', 'REMOVE', id], REPLY_TIMEOUT_MS);
  }
}
