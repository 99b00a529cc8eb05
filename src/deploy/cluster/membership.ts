// Makes the members of a shard match the inventory. Each step follows from the leader's view, so a
// run continues wherever an earlier one stopped.

import { CliError } from '../../cli/frame/errors.js';
import { MembershipChange } from '../../cli/members/set-peers.js';
import type { MembershipGoal } from '../../cli/members/set-peers-plan.js';
import { addressOf } from '../../cli/shards/shard-view.js';
import { keysIn, type StoreView } from '../../diagnostics/cluster-view.js';
import { atlasSettings } from '../../store/settings/atlas-settings.js';
import type { NodeFolder } from '../files/node-folder.js';
import { raftAddressOf } from '../init/node-config.js';
import { hasDataFiles } from '../restore/host-data.js';
import { memberIdOf } from '../rollout/preflight.js';
import type { Rollout } from '../rollout/rollout.js';
import { type DeployRun, settleMsOf, type TargetNode, waitOut } from '../run.js';
import type { DeployedShard } from './deployed-shard.js';

export class ShardMembership {
  readonly #run: DeployRun;
  readonly #rollout: Rollout;
  readonly #shard: DeployedShard;

  constructor(run: DeployRun, rollout: Rollout, shard: DeployedShard) {
    this.#run = run;
    this.#rollout = rollout;
    this.#shard = shard;
  }

  /** Adds before it removes. Members that the deployment has never had stay. */
  async update(): Promise<void> {
    const { isDryRun, ids } = this.#run.options;
    const shard = this.#shard;
    let view = await this.#findLeader();
    if (view === null) return;
    const isMember = (node: NodeFolder): boolean =>
      view!.members.some(({ id }) => id === memberIdOf(node));
    // One at a time, because the new nodes would form their own cluster if all of them ran.
    for (const node of shard.targets.filter((each) => !isMember(each))) {
      this.#announce(node, isDryRun ? 'would join' : 'joining');
      if (!isDryRun) view = await this.#join(node, view);
    }
    const leaving = ids.length > 0 ? [] : shard.leaving.filter(isMember);
    for (const node of leaving) this.#announce(node, isDryRun ? 'would leave' : 'leaving');
    if (isDryRun) return;
    if (leaving.length > 0) {
      const gone = leaving.map(memberIdOf);
      const staying = peersOf(view).filter(({ id }) => !gone.includes(id));
      view = await this.#change(view, { peers: staying, mayAdd: false, mayRemove: true });
    }
    for (const node of shard.targets) await this.#applyRole(node, view);
  }

  /** Null if there is no leader, and the rollout can safely start the nodes without one. */
  async #findLeader(): Promise<StoreView | null> {
    const run = this.#run;
    const shard = this.#shard;
    const view = await shard.viewFrom(await shard.servingMember());
    if (view !== null || run.options.isDryRun) return view;
    const mustRemove = shard.leaving.length > 0 && run.options.ids.length === 0;
    // Empty nodes would form a second cluster.
    const needsLeader = mustRemove || (await shard.isEmpty());
    const established: TargetNode[] = [];
    for (const node of shard.targets) {
      if (await hasDataFiles(node, node.link)) established.push(node);
    }
    const mayAdd = established.length > 0 && established.length < shard.targets.length;
    if (!needsLeader && !mayAdd) return null;
    for (const node of established) await this.#rollout.start(node);
    const later = await shard.viewFrom(await shard.awaitServingMember(settleMsOf(run)));
    // Members that have lost their disks rejoin by themselves.
    if (later !== null || !needsLeader) return later;
    throw new CliError(
      `${shard.name} has no quorum, so its members cannot change. Start the old nodes, or see ` +
        'docs/operate/disaster-recovery.md',
    );
  }

  async #join(node: TargetNode, view: StoreView): Promise<StoreView> {
    await this.#rollout.start(node);
    if (this.#shard.listed.length === 1) await this.#leaveOwnCluster(node);
    const peer = { id: memberIdOf(node), address: raftAddressOf(node.settings, node.host) };
    return this.#change(view, { peers: [peer], mayAdd: true, mayRemove: false });
  }

  /** A node without peers forms a cluster at once, and counts the users of its files as data. */
  async #leaveOwnCluster(node: TargetNode): Promise<void> {
    const run = this.#run;
    let isOwnCluster = false;
    await waitOut(run, node.id, settleMsOf(run), async () => {
      const status = await run.cluster.status(node);
      if (typeof status === 'string') return status;
      isOwnCluster = status.info.get('raft_leader') === memberIdOf(node) && !keysIn(status.info);
      return status.unready;
    });
    if (isOwnCluster)
      await run.cluster.use(node, (session) => session.ask(['RAFT.RESET', memberIdOf(node)]));
  }

  /** Returns the view after the change. */
  async #change(view: StoreView, goal: MembershipGoal): Promise<StoreView> {
    const run = this.#run;
    const shard = this.#shard;
    const hosts = view.members
      .filter(({ info, isConnected, address }) => address !== '' && (isConnected || info !== null))
      .map(({ address }) => addressOf(address));
    await run.cluster.use(null, (session) =>
      new MembershipChange(session.at(hosts), goal).run(run.options.timeoutMs),
    );
    let after: StoreView | null = null;
    const obstacle = await waitOut(run, 'cluster', settleMsOf(run), async () => {
      after = await shard.viewFrom(await shard.servingMember());
      return after === null ? `${shard.name} has no leader` : '';
    });
    if (after === null) throw new CliError(obstacle);
    return after;
  }

  /** Applies a role that the files have changed. A role that an operator has set stays. */
  async #applyRole(node: TargetNode, view: StoreView): Promise<void> {
    const { raftRole } = atlasSettings;
    const role = node.settings.value(raftRole);
    const member = view.members.find(({ id }) => id === memberIdOf(node));
    if (member === undefined || (member.wantedRole === 'replica') === (role === 'replica')) return;
    if (node.previous === null || node.previous.value(raftRole) === role) {
      this.#run.warn(`${node.id} is a ${member.wantedRole}, but the files make it a ${role}`);
      return;
    }
    this.#announce(node, `becoming a ${role}`);
    const leader = [addressOf(view.members.find(({ id }) => id === view.leader)!.address)];
    await this.#run.cluster.use(null, async (session) => {
      const there = session.at(leader);
      const command = role === 'replica' ? 'RAFT.DEMOTE' : 'RAFT.PROMOTE';
      await there.ask([command, member.id]).finally(() => there.close());
    });
  }

  #announce({ id }: NodeFolder, what: string): void {
    this.#rollout.actions[id] ??= 'membership';
    this.#run.say(`${id}: ${what}`);
  }
}

/** Only the IDs matter for members that stay. */
function peersOf({ members }: StoreView): MembershipGoal['peers'] {
  return members.map(({ id }) => ({ id, address: { host: '', port: 0 } }));
}
