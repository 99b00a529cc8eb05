// Model hosts with shared storage, and the clusters that their daemons form. The site notes each
// step of a run that clients would suffer from.

import { featureLevelOf } from '../../../src/base/feature-levels.js';
import { atlasSettings } from '../../../src/store/settings/atlas-settings.js';
import type { ModelDaemon } from './daemon.js';
import { type ModelData, withWrite, writeModelBackup } from './data.js';
import { ModelFiles, newDirectory } from './file-system.js';
import { ModelHost } from './host.js';

export interface ModelCluster {
  readonly id: string;
  /** Roles by node ID. */
  readonly members: Map<string, string>;
  readonly config: Map<string, string>;
  /** Undefined without a quorum. */
  leader: ModelDaemon | undefined;
  level: number;
}

const { raftRole, maxmemory, backupTo, backupRecipients } = atlasSettings;

export class ModelSite {
  /** Mounted at /srv on every host. */
  readonly sharedFiles = new ModelFiles(newDirectory());
  readonly hosts = new Map<string, ModelHost>();
  readonly clusters = new Map<string, ModelCluster>();
  /** The number of slots by cluster; empty without shards. */
  readonly slots = new Map<string, number>();
  /** The mail nodes that the store remembers. */
  readonly heartbeats = new Map<string, ModelDaemon>();
  /** What the current run has done to the services, such as `restart node-1`. */
  readonly events: string[] = [];
  readonly violations: string[] = [];
  /** Agents and client connections. */
  readonly open = new Set<object>();
  /** Replace the replies to the commands that begin with the key. An error starts with a dash. */
  readonly replies = new Map<string, string>();
  /** The reply to GROUPS CROSSSLOT. */
  crossings: readonly (readonly (string | number)[])[] = [];
  readonly restoredMail = { incoming: 0, active: 0, deferred: 0, hold: 0 };
  /** The operator has asked for downtime. */
  mayStop = false;
  /** The number of changes to files and services after which agents are killed. */
  changesLeft = Infinity;
  onEvent = (_event: string): void => {};
  #waiting: (() => void)[] = [];
  #serial = 0;

  host(address: string): ModelHost {
    if (!this.hosts.has(address)) this.hosts.set(address, new ModelHost(this, address));
    return this.hosts.get(address)!;
  }

  get daemons(): ModelDaemon[] {
    return [...this.hosts.values()].flatMap(({ daemons }) => [...daemons.values()]);
  }

  /** The store nodes that can reach each other. */
  get stores(): ModelDaemon[] {
    return this.daemons.filter(
      (each) => each === each.host.store && each.isLoaded && !each.has('finds no leader'),
    );
  }

  get leaders(): ModelDaemon[] {
    return [...this.clusters.values()].flatMap(({ leader }) => leader ?? []);
  }

  /** What clients can read from the first shard; null without a quorum. */
  get served(): ModelData | null {
    return this.leaders[0]?.host.data ?? null;
  }

  clusterOf({ id, host }: ModelDaemon): ModelCluster | undefined {
    const cluster = this.clusters.get(host.data?.cluster ?? '');
    return cluster?.members.has(id) ? cluster : undefined;
  }

  isReady(store: ModelDaemon): boolean {
    const hasLeader = this.clusterOf(store)?.leader !== undefined;
    return hasLeader && this.stores.includes(store) && Date.now() >= store.caughtUpAt;
  }

  newClusterId(): string {
    const serial = String(++this.#serial);
    return `${serial.padStart(8, '0')}-0000-0000-0000-${serial.padStart(12, '0')}`;
  }

  write(): void {
    for (const { host } of this.leaders) host.data = withWrite(host.data!);
    this.tick();
  }

  /** Returns the paths of the backups. The defaults are those of the schedule. */
  backUp(files?: ModelFiles, location?: string, recipients?: readonly string[]): string[] {
    return this.leaders.map(({ id, host, settings }) =>
      writeModelBackup(
        (path, contents) => (files ?? host.serviceFiles).put(path, contents),
        location ?? settings.value(backupTo),
        host.data!,
        id,
        recipients ?? settings.value(backupRecipients),
      ),
    );
  }

  note(event: string): void {
    this.events.push(event);
    this.onEvent(event);
    this.tick();
  }

  stop(daemon: ModelDaemon | undefined, verb: string): void {
    if (daemon === undefined) return;
    const cluster = this.clusterOf(daemon);
    const wasServing = cluster?.leader !== undefined;
    daemon.host.daemons.delete(daemon.service);
    this.note(`${verb} ${daemon.id}`);
    if (!wasServing || cluster.leader !== undefined || votersOf(cluster).length < 3) return;
    if (!this.mayStop) this.violations.push(`the quorum needed ${daemon.id}`);
    else if (this.daemons.some((each) => each !== each.host.store && each.host.sshStatus === 0))
      this.violations.push('the store stopped before the mail nodes');
  }

  reload(daemon: ModelDaemon): void {
    daemon.reload();
    this.note(`reload ${daemon.id}`);
  }

  started(daemon: ModelDaemon, wasStopped: boolean): void {
    const { incoming, active, deferred } = this.restoredMail;
    if (daemon.service === 'helios-smtp' && incoming + active + deferred > 0)
      this.violations.push(`${daemon.id} sends restored mail again`);
    if (wasStopped) this.note(`start ${daemon.id}`);
    else this.tick();
  }

  nextTick(): Promise<void> {
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  /** Brings the daemons up to date with the clock and with each other. */
  tick(): void {
    for (const daemon of this.daemons.filter(({ isLoaded }) => isLoaded)) {
      const crashes = daemon.has('crashes') && Date.now() >= daemon.caughtUpAt;
      const isTooOld = featureLevelOf(daemon.version)! < (this.clusterOf(daemon)?.level ?? 0);
      if (isTooOld) this.violations.push(`${daemon.id} cannot read its data`);
      if (crashes || isTooOld || daemon.has('fails to start')) daemon.host.crash(daemon);
      else if (daemon.service === 'helios-smtp' && Date.now() >= daemon.caughtUpAt)
        this.heartbeats.set(daemon.id, daemon);
    }
    for (const store of this.stores) this.#form(store);
    for (const cluster of this.clusters.values()) this.#replicate(cluster);
    for (const resolve of this.#waiting.splice(0)) resolve();
  }

  /** An empty or restored node forms a cluster once all of its peers run and are empty. */
  #form(first: ModelDaemon): void {
    const seed = first.host.data;
    if (seed !== null && !seed.isSeed) return;
    const nodes = this.stores.filter(({ id }) => first.peers.includes(id));
    if (nodes.length < first.peers.length || nodes.some((it) => it !== first && it.host.data))
      return;
    const id = seed?.cluster ?? this.newClusterId();
    const { writes = [], last = { index: 1, time: Date.now() } } = seed ?? {};
    for (const { host } of nodes) host.data = { cluster: id, writes, last };
    const members = new Map(nodes.map((node) => [node.id, node.settings.value(raftRole)]));
    const config = new Map([['maxmemory', first.settings.configText(maxmemory)]]);
    this.clusters.set(id, { id, members, config, leader: undefined, level: 0 });
    const queued = seed === null ? 0 : 1;
    Object.assign(this.restoredMail, { incoming: queued, active: 2 * queued, hold: 0 });
  }

  #replicate(cluster: ModelCluster): void {
    const members = this.stores.filter(
      ({ id, host }) =>
        cluster.members.has(id) && (host.data?.cluster ?? cluster.id) === cluster.id,
    );
    const voters = votersOf(cluster);
    const able = members
      .filter(
        ({ id, host, caughtUpAt }) => voters.includes(id) && host.data && Date.now() >= caughtUpAt,
      )
      .sort((a, b) => b.host.data!.last.index - a.host.data!.last.index);
    if (able.length <= voters.length / 2) cluster.leader = undefined;
    else if (!able.includes(cluster.leader!)) cluster.leader = able[0];
    if (cluster.leader === undefined) return;
    const data = cluster.leader.host.data!;
    for (const { host } of members) if (host.data?.last.index !== data.last.index) host.data = data;
    if (members.length === cluster.members.size)
      cluster.level = Math.max(cluster.level, Math.min(...members.map((it) => it.offeredLevel)));
  }
}

function votersOf({ members }: ModelCluster): string[] {
  return [...members.keys()].filter((id) => members.get(id) === 'voter');
}
