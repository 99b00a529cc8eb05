// Answers the commands that `deploy` sends to a store node, from the state of a model site.

import { SLOTS } from '../../../src/base/protocol/key-slot.js';
import { configStatusFields } from '../../../src/base/reports/config-status.js';
import { NodeTimeoutError } from '../../../src/cli/frame/errors.js';
import type { NodeAddress, NodeCredentials } from '../../../src/cli/frame/node-client.js';
import { atlasSettings } from '../../../src/store/settings/atlas-settings.js';
import type { ModelDaemon } from './daemon.js';
import type { ModelCluster, ModelSite } from './site.js';

/** In the model, applications use this database, and each write takes this much memory. */
const DATABASE = '3';
const WRITE_BYTES = 2 ** 20;

export class ModelClient {
  readonly at: NodeAddress;
  readonly #site: ModelSite;
  readonly #access: NodeCredentials;
  #node!: ModelDaemon;
  #database = '0';

  constructor(site: ModelSite, at: NodeAddress, access: NodeCredentials) {
    this.#site = site;
    this.at = at;
    this.#access = access;
  }

  async connect(): Promise<void> {
    const node = this.#site.host(this.at.host).store;
    const { username, password, tls } = this.#access;
    if (!node?.isLoaded || node.has('refuses clients') || portOf(node) !== this.at.port)
      throw new Error('ECONNREFUSED');
    if (node.has('times out') || node.host.firewalled.has(this.at.port))
      throw new NodeTimeoutError('no answer');
    if (![tls?.ca, tls?.cert, tls?.key].every((pem) => String(pem).startsWith('-----BEGIN')))
      throw new Error('bad certificate');
    if (!node.accepts(username, password)) throw new Error('WRONGPASS');
    this.#node = node;
    this.#site.open.add(this);
  }

  close(): void {
    this.#site.open.delete(this);
  }

  async ask(words: readonly string[]): Promise<unknown> {
    const site = this.#site;
    const node = this.#node;
    const [command, first = '', ...args] = words;
    const cluster = site.clusterOf(node);
    const [, given] = [...site.replies].find(([start]) => words.join(' ').startsWith(start)) ?? [];
    if (given?.startsWith('-')) throw new Error(given.slice(1));
    if (given !== undefined) return given;
    if (command === 'INFO') return infoOf(site, node);
    if (command === 'RAFT.LISTPEERS') return peersOf(site, node);
    if (command === 'CONFIG' && first === 'GET') return [...(cluster?.config ?? [])].flat();
    if (cluster === undefined || !site.isReady(node)) throw new Error('not ready');
    if (command === 'GROUPS') return askShards(site, cluster, first, args);
    if (command === 'SCAN') return this.#scan(first);
    if (command === 'SELECT') this.#database = first;
    else if (command === 'CONFIG') cluster.config.set(args[0]!, args[1]!);
    else if (command === 'RAFT.RESET') cluster.members.clear();
    else if (command === 'RAFT.PROMOTE') cluster.members.set(first, 'voter');
    else if (command === 'RAFT.DEMOTE') cluster.members.set(first, 'replica');
    if (command !== 'RAFT.READY' && command !== 'SELECT') site.note(words.join(' '));
    return 'OK';
  }

  #scan(cursor: string): unknown {
    if (this.#database !== DATABASE) return ['0', ['helios:mail:queues']];
    return cursor === '0' ? ['1', []] : ['0', this.#node.host.data!.writes];
  }
}

function portOf({ startSettings }: ModelDaemon): number {
  return startSettings.value(atlasSettings.tlsPort);
}

function infoOf(site: ModelSite, node: ModelDaemon): string {
  const { data } = node.host;
  const cluster = site.clusterOf(node);
  const leader = node.has('finds no leader') ? undefined : cluster?.leader;
  const applicant = site.stores.find((each) => each.host.data === null);
  const keys = data?.writes.length ?? 0;
  const fields = {
    ...configStatusFields(node.config),
    ...(applicant && { raft_applicant0: `id=${applicant.id},addr=${applicant.host.address}` }),
    helios_version: node.version,
    used_memory_rss: WRITE_BYTES,
    used_memory_dataset: keys * WRITE_BYTES,
    raft_cluster_id: data?.cluster ?? '',
    raft_standing: data === null ? 'new' : 'admitted',
    raft_state: leader === node ? 'Leader' : 'Follower',
    raft_leader: leader?.id ?? '',
    raft_conditions: Date.now() < node.caughtUpAt ? 'behind' : '',
    raft_timeline: '',
    raft_feature_level: cluster?.level ?? 0,
    db0: `keys=${site.heartbeats.size}`,
    [`db${DATABASE}`]: `keys=${keys}`,
  };
  return Object.entries(fields)
    .map((field) => field.join(':'))
    .join('\r\n');
}

function peersOf(site: ModelSite, node: ModelDaemon): string[] {
  const cluster = site.clusterOf(node);
  return [...(cluster?.members ?? node.peers.map((id) => [id, 'voter']))].map(([id, wanted]) => {
    const peer = site.stores.find((each) => each.id === id);
    const voter = cluster?.leader?.id === id ? 'leader' : 'voter';
    const role = wanted === 'replica' ? 'learner stays=yes' : voter;
    const link = peer ? `yes resp=${peer.host.address}:${portOf(peer)}` : 'no';
    return `id=${id} role=${role} connected=${link} lag=0`;
  });
}

function askShards(site: ModelSite, { id }: ModelCluster, verb: string, args: string[]): unknown {
  const { slots } = site;
  const leaderAt = (shard: string) => `${site.clusters.get(shard)!.leader?.host.address}:6379`;
  if (verb === 'CROSSSLOT') return site.crossings;
  if (verb === 'STATUS') return `id=${id}`;
  if (verb === 'LIST') {
    const ids = slots.size === 0 ? [] : [...new Set([id, ...slots.keys()])];
    return ids.map((each) => `id=${each} count=${slots.get(each) ?? 0} members=${leaderAt(each)}`);
  }
  if (verb === 'ADD') slots.set(id, SLOTS).set(site.host(args[0]!.split(':')[0]!).data!.cluster, 0);
  if (verb === 'REBALANCE') for (const each of slots.keys()) slots.set(each, SLOTS / slots.size);
  if (verb === 'REMOVE') slots.delete(args[0]!);
  if (verb === 'CLAIM') {
    if (!args.includes('WITH') || args.includes(leaderAt(id))) throw new Error('name the others');
    slots.set(id, SLOTS / site.leaders.length);
  }
  site.note(`GROUPS ${verb}`);
  return 'OK';
}
