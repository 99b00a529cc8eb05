// helios-cli deploy --restore: replaces the data of the shards with that of their backups. Every
// host records the progress, so a repeated command continues (repeat-plan.ts).

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { assert } from '../../base/assert.js';
import { pluralize } from '../../base/text/quantities.js';
import { CliError } from '../../cli/frame/errors.js';
import { QueueControl } from '../../mail/queue/queue-control.js';
import { mailSettings } from '../../mail/settings/settings.js';
import { systemClock } from '../../platform/time/clock.js';
import { isoTime } from '../../platform/time/iso-time.js';
import { atlasSettings } from '../../store/settings/atlas-settings.js';
import type { DeployedShard } from '../cluster/deployed-shard.js';
import type { LeavingNodes } from '../cluster/leaving-nodes.js';
import { mailNamespacesOf } from '../files/node-folder.js';
import type { RestoreRecord } from '../hosts/data-protocol.js';
import type { SurveyedNode } from '../hosts/survey.js';
import { memberIdOf } from '../rollout/preflight.js';
import { forEachNode, type TargetNode, waitOut } from '../run.js';
import { BackupLoader, type BackupLoaderInputs, firstVoterOf } from './backup-loader.js';
import type { RestoredShard } from './data-plan.js';
import { replaceData } from './host-data.js';
import { planRepeat, type RepeatPlan } from './repeat-plan.js';

/** Holds the loaded data until the hosts have it. */
const STAGING_FOLDER = 'private/restoring';

export interface ClusterRestoreInputs extends BackupLoaderInputs {
  readonly nodes: readonly TargetNode[];
  readonly survey: readonly SurveyedNode[];
  readonly leaving: LeavingNodes;
  /** What was done to each node. */
  readonly actions: Record<string, string>;
}

/** The furthest state of the latest restore that any of these hosts has recorded. */
export async function latestRestore(nodes: readonly TargetNode[]): Promise<RestoreRecord | null> {
  const records = await Promise.all(nodes.map(({ link }) => link.call('restoreRecord')));
  const progressOf = ({ installed, isFinished }: RestoreRecord): number =>
    installed.length + Number(isFinished);
  const sorted = records
    .filter((record) => record !== null)
    .sort((a, b) => a.startedAt.localeCompare(b.startedAt) || progressOf(a) - progressOf(b));
  return sorted.at(-1) ?? null;
}

export function unfinishedRestoreError({ startedAt, request }: RestoreRecord): CliError {
  return new CliError(
    `the restore that began at ${startedAt} is unfinished. Continue it with ${request}, or give ` +
      'it up with --allow-empty, which starts with whatever data the hosts have',
  );
}

/** The loaded data is in clear text, so it must not outlast the run. */
export function discardLoadedData(directory: string): void {
  rmSync(join(directory, STAGING_FOLDER), { recursive: true, force: true });
}

export class ClusterRestore {
  /** What load() has loaded, by shard. */
  readonly loaded = new Map<number, RestoredShard>();
  /** The shards whose checks an interrupted run of the same command has passed. */
  readonly resumed = new Set<number>();
  readonly #inputs: ClusterRestoreInputs;
  readonly #loader: BackupLoader;
  readonly #staging: string;
  /** Null if there is nothing to restore. */
  #record: RestoreRecord | null = null;

  constructor(inputs: ClusterRestoreInputs) {
    this.#inputs = inputs;
    this.#loader = new BackupLoader(inputs);
    this.#staging = join(inputs.path, STAGING_FOLDER);
  }

  /** The numbers of the shards that this run restores. */
  get shards(): readonly number[] {
    return this.#record?.shards ?? [];
  }

  /** Loads the backups while the old cluster still runs. Changes nothing on the hosts. */
  async load(): Promise<void> {
    const { run, nodes, shards } = this.#inputs;
    const { request } = this.#loader;
    const latest = await latestRestore(nodes);
    const repeated = latest?.request === request ? latest : null;
    const resumed = repeated?.isFinished === false ? repeated : null;
    const installed: number[] = [];
    discardLoadedData(this.#inputs.path);
    for (const shard of shards) {
      const plan = await this.#planRepeat(shard, repeated);
      if (plan.step === 'keep') {
        run.warn(plan.warning);
        continue;
      }
      if (plan.step === 'finish') {
        installed.push(shard.number);
        continue;
      }
      if (plan.step === 'resume') this.resumed.add(shard.number);
      refuseForeignPeers(shard);
      const running = (await shard.servingMember())?.info.get('raft_cluster_id');
      const hasData = this.#nodesOf(shard).some(({ store }) => store?.hasData);
      const loaded = await this.#loader.load(shard, this.#folderOf(shard), {
        cluster: running,
        hasData,
      });
      if (loaded !== null) this.loaded.set(shard.number, loaded);
      else if (latest?.isFinished === false && latest.shards.includes(shard.number))
        throw unfinishedRestoreError(latest);
      else run.warn(`${shard.name} is not restored, because it runs and has later writes`);
    }
    const restored = [...this.loaded.keys()];
    if (restored.length + installed.length === 0) return;
    this.#record = {
      startedAt: resumed?.startedAt ?? isoTime(Date.now()),
      request,
      shards: [...installed, ...restored],
      installed,
      origins: repeated?.origins ?? {},
      isFinished: false,
    };
  }

  /** Stops the nodes, and puts the loaded data in place. The rollout then starts them. */
  async install(): Promise<void> {
    if (this.#record === null) return;
    const { run, shards } = this.#inputs;
    const { startedAt, installed } = this.#record;
    const pending = shards.filter(
      ({ number }) => this.shards.includes(number) && !installed.includes(number),
    );
    const isLoaded = pending.every(({ number }) => this.loaded.has(number));
    assert(isLoaded, 'no node stops before the backup of its shard is loaded');
    await this.#save({});
    // Mail nodes need the store to finish their deliveries.
    await this.#stop((shard) => shard === 0);
    await this.#stop((shard) => shard > 0 && this.#isReplaced(shard) && !installed.includes(shard));
    for (const shard of pending) {
      await forEachNode(shard.targets, (node) => {
        const isFirst = node.id === firstVoterOf(shard).id;
        return replaceData(run, node, startedAt, isFirst ? this.#folderOf(shard) : null);
      });
      await this.#save({
        installed: [...this.#record.installed, shard.number],
        origins: { ...this.#record.origins, [shard.number]: this.loaded.get(shard.number)! },
      });
    }
    discardLoadedData(this.#inputs.path);
  }

  /** Call when the shards serve their slots, and before a mail node starts. */
  async finish(): Promise<void> {
    if (this.#record === null) return;
    const { run, leaving } = this.#inputs;
    const { namespace } = mailSettings;
    const namespaces = mailNamespacesOf([...run.folders, ...leaving.folders]);
    run.say('cluster: holding the restored mail');
    for (const name of namespaces.length > 0 ? namespaces : [namespace.fallback]) {
      const count = await this.#holdMail(name);
      if (count === 0) continue;
      run.warn(
        `holding ${pluralize(count, 'message')}, which may have been delivered since. Delete ` +
          'those that were, and run "helios-cli queue release --all"',
      );
    }
    run.warn(
      'jobs that have finished since the restored point run again, and revoked users, SMTP ' +
        'logins and DKIM keys are valid again',
    );
    await this.#save({ isFinished: true });
  }

  /** `record` is null unless the latest restore had the same command line. */
  async #planRepeat(shard: DeployedShard, record: RestoreRecord | null): Promise<RepeatPlan> {
    if (record === null) return { step: 'restore' };
    const source = await this.#loader.describeSource(shard);
    return planRepeat(this.#inputs.run.options, {
      record,
      shard,
      nodes: this.#nodesOf(shard),
      source,
    });
  }

  #nodesOf({ number }: DeployedShard): SurveyedNode[] {
    return this.#inputs.survey.filter(({ shard }) => shard === number);
  }

  /** Shards that are not in the inventory any more end with the restore. */
  #isReplaced(shard: number, restored = this.shards): boolean {
    return restored.includes(shard) || !this.#inputs.shards.some(({ number }) => number === shard);
  }

  /** An old node that keeps running would accept writes or deliver mail beside the new cluster. */
  async refuseUnstoppableNodes(): Promise<void> {
    const { run, options, leaving, shards } = this.#inputs;
    const restored = [...this.loaded.keys()];
    if (restored.length === 0) return;
    const unreachable = [...leaving.unreachable].filter(([{ shard }]) =>
      this.#isReplaced(shard, restored),
    );
    await forEachNode(
      unreachable.map(([folder]) => folder).filter(({ isStore }) => isStore),
      async (folder) => {
        if (typeof (await run.cluster.status(folder)) === 'string') return;
        throw new CliError(
          `it still runs, but cannot be stopped: ${leaving.unreachable.get(folder)}`,
        );
      },
    );
    const names = unreachable.map(([{ id, host }]) => `${id} (${host})`);
    for (const shard of shards.filter(({ number }) => restored.includes(number))) {
      const known = [...shard.listed, ...shard.leaving].map(memberIdOf);
      const view = await shard.viewFrom(await shard.servingMember());
      names.push(...(view?.members ?? []).map(({ id }) => id).filter((id) => !known.includes(id)));
    }
    if (names.length === 0 || options.areOldHostsGone) return;
    throw new CliError(
      `${names.join(', ')} cannot be stopped from here, and might serve clients beside the ` +
        'restored cluster. Make sure that they stay down, and add --old-hosts-gone',
    );
  }

  /** Mail nodes have the shard 0. */
  #stop(isWanted: (shard: number) => boolean): Promise<void> {
    const { run, nodes, leaving, actions } = this.#inputs;
    const hosts = [...nodes, ...leaving.hosts.map(({ folder, link }) => ({ ...folder, link }))];
    return forEachNode(
      hosts.filter(({ shard }) => isWanted(shard)),
      async ({ id, service, link }) => {
        actions[id] = 'stop';
        run.say(`${id}: stopping`);
        await link.call('stopService', service);
      },
    );
  }

  /** Returns the number of messages on hold. An active message can be held when its lease expires. */
  async #holdMail(namespace: string): Promise<number> {
    const { run } = this.#inputs;
    let held = 0;
    const hold = () =>
      run.cluster.use(null, async (session) => {
        const queue = new QueueControl(await session.store(), namespace, systemClock);
        await queue.changeAll('hold', {});
        const { incoming, active, deferred, hold: count } = await queue.counts();
        held = count;
        const left = incoming + active + deferred;
        return left === 0 ? '' : `${pluralize(left, 'message')} cannot be held yet`;
      });
    const obstacle = await waitOut(run, 'cluster', run.options.timeoutMs, () =>
      hold().catch((error: Error) => error.message),
    );
    if (obstacle !== '') throw new CliError(`the restored mail is not on hold: ${obstacle}`);
    return held;
  }

  async #save(changes: Partial<RestoreRecord>): Promise<void> {
    assert(this.#record?.isFinished === false, 'only a restore that is under way makes progress');
    this.#record = { ...this.#record, ...changes };
    const { shards, installed, isFinished } = this.#record;
    assert(new Set(installed).size === installed.length, 'a restore installs each shard once');
    assert(!isFinished || installed.length === shards.length, 'a finished restore has all shards');
    // One at a time, because two nodes may share a host.
    for (const { link } of this.#inputs.nodes) await link.call('saveRestoreRecord', this.#record);
  }

  #folderOf({ number }: DeployedShard): string {
    return join(this.#staging, String(number));
  }
}

/** The restored node serves no clients until all of its peers have joined. */
function refuseForeignPeers(shard: DeployedShard): void {
  const { id, settings } = firstVoterOf(shard);
  const memberIds = shard.listed.map(memberIdOf);
  const foreign = settings
    .value(atlasSettings.raftPeers)
    .find((peer) => !memberIds.includes(peer.id));
  if (foreign === undefined) return;
  throw new CliError(
    `${id} would wait for its peer ${foreign.id}, which is not in this deployment. Run ` +
      '"helios-cli init update", or remove that peer from the lists',
  );
}
