// Keeps a client on store nodes in its own availability zone. Every Helios node serves all commands
// of its shard, so the choice does not affect consistency. After a failure the client connects to
// any node; the periodic check here brings it back.

import { Cluster, type Redis } from 'ioredis';
import { reasonOf } from '../../base/errors.js';
import { type InfoReply, parseInfo } from '../../base/info-reply.js';
import type { Logger } from '../../observe/logger.js';
import type { Clock, Timer } from '../../platform/clock.js';
import type { Entropy } from '../../platform/entropy.js';
import { TIMES } from '../calls/times.js';
import {
  type ShardRoutes,
  type StoreClient,
  type StoreClients,
  waitForReady,
} from './store-clients.js';
import { describeHost, type StoreHost } from './store-url.js';

export interface ZonePreferenceParts {
  readonly zone: string;
  readonly clients: StoreClients;
  readonly clock: Clock;
  readonly entropy: Entropy;
  readonly log: Logger;
  /** The client in use. */
  readonly current: () => StoreClient;
  /** Replaces `from` with the connected client `to`. False if `to` was not adopted. */
  readonly move: (from: StoreClient, to: StoreClient) => Promise<boolean>;
}

type SlotRange = [first: number, last: number, ...members: [host: string, port: number][]];

/** How long to cache that a node is in another zone. */
const REMOTE_ZONE_CACHE_MS = 60_000;

export class ZonePreference {
  /** In cluster mode: the routes of the client in use. */
  routes: ShardRoutes = new Map();
  readonly #deps: ZonePreferenceParts;
  readonly #checkTimer: Timer;
  /** For each node found in another zone, when that cached result expires, in monotonic ms. */
  readonly #remoteUntil = new Map<string, number>();
  /** The local nodes that were healthy at the previous check; null before the first check. */
  #healthyNodes: ReadonlySet<string> | null = null;
  #isChecking = false;
  #isClosed = false;
  #hasWarned = false;

  constructor(parts: ZonePreferenceParts) {
    this.#deps = parts;
    this.#checkTimer = parts.clock.every(TIMES.refresh, () => void this.#checkZone());
  }

  /** Called when the store connects. The first check does not wait for the timer. */
  connected(): void {
    if (this.#healthyNodes === null) void this.#checkZone();
  }

  /** In cluster mode, sends commands to the leaders again until the local nodes prove healthy. */
  fallBack(): void {
    const client = this.#deps.current();
    if (this.routes.size === 0 || !(client instanceof Cluster) || this.#isClosed) return;
    this.routes.clear();
    this.#healthyNodes = new Set();
    client.refreshSlotsCache();
  }

  close(): void {
    this.#isClosed = true;
    this.#checkTimer.cancel();
  }

  async #checkZone(): Promise<void> {
    const client = this.#deps.current();
    if (this.#isChecking || client.status !== 'ready') return;
    this.#isChecking = true;
    try {
      await (client instanceof Cluster ? this.#checkShards(client) : this.#checkNode(client));
    } catch (error) {
      this.#deps.log.debug('Zone check failed', { reason: reasonOf(error) });
    } finally {
      this.#isChecking = false;
    }
  }

  async #checkNode(client: Redis): Promise<void> {
    const { clients, zone } = this.#deps;
    const info = parseInfo(await client.info('server').catch(() => ''));
    if (zoneIn(info) === zone) {
      this.#healthyNodes = new Set();
      return;
    }
    await clients.hosts.refresh();
    const target = pickRandom(
      await this.#stableLocalNodes(clients.hosts.all, false),
      this.#deps.entropy,
    );
    if (target !== undefined) await this.#switchTo(client, clients.single(target), [target]);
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
    if (serializeRoutes(routes) === serializeRoutes(this.routes) || this.#isClosed) return;
    const targets = [...new Set(routes.values())];
    const next = clients.cluster(routes);
    if (!(await this.#switchTo(client, next, targets))) return;
    this.routes = routes;
    next.on('-node', (node: Redis) => {
      const lost = nodeKey(clients.hostOf(node));
      if (next === this.#deps.current() && targets.map(nodeKey).includes(lost)) this.fallBack();
    });
  }

  async #switchTo(
    from: StoreClient,
    to: StoreClient,
    targets: readonly StoreHost[],
  ): Promise<boolean> {
    const { clock, move, log, zone } = this.#deps;
    to.on('error', () => {});
    if (!((await waitForReady(to, clock, TIMES.connect)) && (await move(from, to)))) {
      to.disconnect();
      return false;
    }
    const nodes = targets.map(describeHost).join(',');
    if (nodes !== '') log.info('Using store nodes in the local zone', { zone, nodes });
    return true;
  }

  /** The local nodes that passed two checks in a row, so that a flapping node attracts no client. */
  async #stableLocalNodes(hosts: readonly StoreHost[], isSharded: boolean): Promise<StoreHost[]> {
    const { clock, log, zone } = this.#deps;
    for (const [key, until] of this.#remoteUntil) {
      if (until <= clock.monotonic()) this.#remoteUntil.delete(key);
    }
    const results = await Promise.all(hosts.map((host) => this.#isLocalWritable(host, isSharded)));
    if (this.#isClosed) return [];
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
    const { clients, clock, zone } = this.#deps;
    if (this.#isClosed || this.#remoteUntil.has(nodeKey(host))) return false;
    const probe = clients.single(host).on('error', () => {});
    probe.options.retryStrategy = () => null;
    try {
      if (!(await waitForReady(probe, clock, TIMES.connect))) return false;
      const info = parseInfo(await probe.info());
      if (zoneIn(info) !== zone) {
        this.#remoteUntil.set(nodeKey(host), clock.monotonic() + REMOTE_ZONE_CACHE_MS);
        return false;
      }
      if (info.server_name === 'helios') return (await probe.call('raft.ready')) === 'OK';
      // Valkey accepts writes only at a primary, which a cluster client uses anyway.
      return !isSharded && info.role === 'master';
    } catch {
      return false;
    } finally {
      if (probe.status !== 'end') probe.disconnect();
    }
  }
}

function zoneIn(info: InfoReply): string {
  return info.availability_zone ?? '';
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

function serializeRoutes(routes: ShardRoutes): string {
  return [...routes]
    .map(([from, to]) => `${from}>${nodeKey(to)}`)
    .sort()
    .join();
}
