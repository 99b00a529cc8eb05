// Keeps a client on store nodes in its own availability zone. Every Helios node serves all commands
// of its shard, so the choice does not affect consistency. After a failure the client connects to
// any node; the periodic check here brings it back.

import { isDeepStrictEqual } from 'node:util';
import { Cluster, type Redis } from 'ioredis';
import { reasonOf } from '../../base/errors.js';
import { parseInfo } from '../../base/protocol/info-reply.js';
import type { Logger } from '../../observe/logger.js';
import type { Entropy } from '../../platform/crypto/entropy.js';
import type { Clock } from '../../platform/time/clock.js';
import { TIMES } from '../calls/times.js';
import { infoOf, type NodeProbes, readinessOf } from './node-probes.js';
import type { ShardRoutes, StoreClient, StoreClients } from './store-clients.js';
import { describeHost, type StoreHost } from './store-url.js';

export interface ZonePreferenceParts {
  /** Empty for no preference. */
  readonly zone: string;
  readonly clients: StoreClients;
  readonly clock: Clock;
  readonly entropy: Entropy;
  readonly log: Logger;
  /** The client in use. */
  readonly current: () => StoreClient;
}

/** Replaces `from` with the connected client `to`. False if `to` was not adopted. */
type Move = (from: StoreClient, to: StoreClient) => Promise<boolean>;
type SlotRange = [first: number, last: number, ...members: [host: string, port: number][]];

export class ZonePreference {
  /** In cluster mode: the routes of the client in use. */
  routes: ShardRoutes = new Map();
  readonly #deps: ZonePreferenceParts;
  readonly #probes: NodeProbes;
  readonly #move: Move;
  /** For each node found in another zone, when that cached result expires, in monotonic ms. */
  readonly #remoteUntil = new Map<string, number>();
  /** The local nodes that were healthy at the previous check; null before the first check. */
  #healthyNodes: ReadonlySet<string> | null = null;
  #hasWarned = false;

  constructor(parts: ZonePreferenceParts, probes: NodeProbes, move: Move) {
    this.#deps = parts;
    this.#probes = probes;
    this.#move = move;
  }

  get hasChecked(): boolean {
    return this.#healthyNodes !== null;
  }

  /** In cluster mode, sends commands to the leaders again until the local nodes prove healthy. */
  fallBack(): void {
    const client = this.#deps.current();
    if (this.routes.size === 0 || !(client instanceof Cluster) || this.#probes.isClosed) return;
    this.routes.clear();
    this.#healthyNodes = new Set();
    client.refreshSlotsCache();
  }

  /** Moves the store to nodes in its zone, if some are healthy. Never rejects. */
  async check(): Promise<void> {
    const client = this.#deps.current();
    if (client.status !== 'ready') return;
    try {
      await (client instanceof Cluster ? this.#checkShards(client) : this.#checkNode(client));
    } catch (error) {
      this.#deps.log.debug('Zone check failed', { reason: reasonOf(error) });
    }
  }

  async #checkNode(client: Redis): Promise<void> {
    const { clients, zone, entropy } = this.#deps;
    if ((await infoOf(client, 'server')).availability_zone === zone) {
      this.#healthyNodes = new Set();
      return;
    }
    await clients.hosts.refresh();
    const target = pickRandom(await this.#stableLocalNodes(clients.hosts.all, false), entropy);
    if (target === undefined) return;
    if (await this.#probes.ask(target, (next) => this.#move(client, next))) this.#logUse([target]);
  }

  async #checkShards(client: Cluster): Promise<void> {
    const { clients } = this.#deps;
    const shards = shardsOf((await client.call('cluster', 'slots')) as SlotRange[]);
    clients.members = shards.flat();
    const stable = await this.#stableLocalNodes(clients.members, true);
    const routes: ShardRoutes = new Map();
    const used = new Set([...this.routes.values()].map(nodeKey));
    for (const members of shards) {
      const local = members.filter((member) => stable.includes(member));
      const target =
        local.find((member) => used.has(nodeKey(member))) ?? pickRandom(local, this.#deps.entropy);
      if (target !== undefined) for (const member of members) routes.set(nodeKey(member), target);
    }
    if (isDeepStrictEqual(routes, this.routes)) return;
    const targets = [...new Set(routes.values())];
    const adopt = async (next: Cluster): Promise<void> => {
      if (!(await this.#move(client, next))) return;
      this.routes = routes;
      this.#logUse(targets);
      next.on('-node', (node: Redis) => {
        const lost = nodeKey(clients.hostOf(node));
        if (next === this.#deps.current() && targets.map(nodeKey).includes(lost)) this.fallBack();
      });
    };
    await this.#probes.use(() => clients.cluster(routes), adopt);
  }

  #logUse(targets: readonly StoreHost[]): void {
    const { log, zone } = this.#deps;
    const nodes = targets.map(describeHost).join(',');
    if (nodes !== '') log.info('Using store nodes in the local zone', { zone, nodes });
  }

  /** The local nodes that passed two checks in a row, so that a flapping node attracts no client. */
  async #stableLocalNodes(hosts: readonly StoreHost[], isSharded: boolean): Promise<StoreHost[]> {
    const { clock, log, zone } = this.#deps;
    for (const [key, until] of this.#remoteUntil) {
      if (until <= clock.monotonic()) this.#remoteUntil.delete(key);
    }
    const results = await Promise.all(hosts.map((host) => this.#isLocalWritable(host, isSharded)));
    if (this.#probes.isClosed) return [];
    const healthy = hosts.filter((_, at) => results[at]);
    if (healthy.length === 0 && !this.#hasWarned) {
      log.warn('No healthy store node in the local zone; using other zones', { zone });
    }
    this.#hasWarned = healthy.length === 0;
    const before = this.#healthyNodes;
    this.#healthyNodes = new Set(healthy.map(nodeKey));
    return healthy.filter((host) => before?.has(nodeKey(host)) ?? true);
  }

  /** True if the node is in the client's zone and accepts writes. */
  async #isLocalWritable(host: StoreHost, isSharded: boolean): Promise<boolean> {
    const { clock, zone } = this.#deps;
    if (this.#remoteUntil.has(nodeKey(host))) return false;
    const question = async (node: Redis): Promise<boolean> => {
      const info = parseInfo(await node.info());
      if (info.availability_zone !== zone) {
        this.#remoteUntil.set(nodeKey(host), clock.monotonic() + TIMES.cache);
        return false;
      }
      if (info.server_name === 'helios') return (await readinessOf(node)) === 'OK';
      // Valkey accepts writes only at a primary, which a cluster client uses anyway.
      return !isSharded && info.role === 'master';
    };
    return this.#probes.ask(host, question).catch(() => false);
  }
}

/** The form in which ioredis names a node. */
function nodeKey({ host, port }: StoreHost): string {
  return `${host}:${port}`;
}

/** A random choice spreads the clients of a zone over its nodes. */
function pickRandom(hosts: readonly StoreHost[], entropy: Entropy): StoreHost | undefined {
  return hosts[entropy.seed48() % hosts.length];
}

/** The members of each shard, from the reply to CLUSTER SLOTS. */
function shardsOf(ranges: readonly SlotRange[]): StoreHost[][] {
  const lists = ranges.map(([, , ...members]) => members.map(([host, port]) => ({ host, port })));
  return [...new Map(lists.map((members) => [members.map(nodeKey).join(), members])).values()];
}
