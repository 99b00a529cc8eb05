// Keeps a client on store nodes in its own availability zone. Every Helios node serves all commands
// of its shard, so the choice does not affect consistency. After a failure the client connects to
// any node; the periodic check here brings it back.

import { Cluster, type Redis } from 'ioredis';
import { reasonOf } from '../../base/errors.js';
import type { Logger } from '../../observe/logger.js';
import type { Clock, Timer } from '../../platform/clock.js';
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
  readonly log: Logger;
  /** The client in use. */
  readonly current: () => StoreClient;
  /** Replaces `from` with the connected client `to`. False if `to` was not adopted. */
  readonly move: (from: StoreClient, to: StoreClient) => Promise<boolean>;
}

type SlotRange = [first: number, last: number, ...members: [host: string, port: number][]];

export const ZONE_CHECK_MS = 5_000;
/** How long to cache that a node is in another zone. */
const REMOTE_MS = 60_000;
const CONNECT_MS = 3_000;

export class ZonePreference {
  /** In cluster mode: the routes of the client in use. */
  routes: ShardRoutes = new Map();
  readonly #parts: ZonePreferenceParts;
  readonly #timer: Timer;
  /** By address: until when a node is assumed to be in another zone, monotonic ms. */
  readonly #remoteUntil = new Map<string, number>();
  /** The local nodes that were healthy at the previous check; null before the first check. */
  #healthy: ReadonlySet<string> | null = null;
  #isChecking = false;
  #isClosed = false;
  #hasWarned = false;

  constructor(parts: ZonePreferenceParts) {
    this.#parts = parts;
    this.#timer = parts.clock.every(ZONE_CHECK_MS, () => void this.#check());
  }

  /** Called when the store connects. The first check does not wait for the timer. */
  connected(): void {
    if (this.#healthy === null) void this.#check();
  }

  /** In cluster mode, sends commands to the leaders again until the local nodes prove healthy. */
  fallBack(): void {
    const client = this.#parts.current();
    if (this.routes.size === 0 || !(client instanceof Cluster) || this.#isClosed) return;
    this.routes.clear();
    this.#healthy = new Set();
    client.refreshSlotsCache();
  }

  close(): void {
    this.#isClosed = true;
    this.#timer.cancel();
  }

  async #check(): Promise<void> {
    const client = this.#parts.current();
    if (this.#isChecking || client.status !== 'ready') return;
    this.#isChecking = true;
    try {
      await (client instanceof Cluster ? this.#checkShards(client) : this.#checkNode(client));
    } catch (error) {
      this.#parts.log.debug('Zone check failed', { reason: reasonOf(error) });
    } finally {
      this.#isChecking = false;
    }
  }

  async #checkNode(client: Redis): Promise<void> {
    const { clients, zone } = this.#parts;
    const info = await client.info('server').catch(() => '');
    if (zoneIn(info) === zone) {
      this.#healthy = new Set();
      return;
    }
    await clients.hosts.refresh();
    const target = pickRandom(await this.#stableAmong(clients.hosts.all, false));
    if (target !== undefined) await this.#move(client, clients.single(target), [target]);
  }

  async #checkShards(client: Cluster): Promise<void> {
    const { clients } = this.#parts;
    const shards = shardsOf((await client.call('cluster', 'slots')) as SlotRange[]);
    clients.members = shards.flat();
    const stable = await this.#stableAmong(clients.members, true);
    const routes: ShardRoutes = new Map();
    const used = new Set([...this.routes.values()].map(keyOf));
    for (const members of shards) {
      const local = members.filter((member) => stable.includes(member));
      const target = local.find((member) => used.has(keyOf(member))) ?? pickRandom(local);
      if (target !== undefined) for (const member of members) routes.set(keyOf(member), target);
    }
    if (serializeRoutes(routes) === serializeRoutes(this.routes) || this.#isClosed) return;
    const targets = [...new Set(routes.values())];
    const next = clients.cluster(routes);
    if (!(await this.#move(client, next, targets))) return;
    this.routes = routes;
    next.on('-node', (node: Redis) => {
      const lost = keyOf(clients.hostOf(node));
      if (next === this.#parts.current() && targets.map(keyOf).includes(lost)) this.fallBack();
    });
  }

  async #move(from: StoreClient, to: StoreClient, targets: readonly StoreHost[]): Promise<boolean> {
    const { clock, move, log, zone } = this.#parts;
    to.on('error', () => {});
    if (!((await waitForReady(to, clock, CONNECT_MS)) && (await move(from, to)))) {
      to.disconnect();
      return false;
    }
    const nodes = targets.map(describeHost).join(',');
    if (nodes !== '') log.info('Using store nodes in the local zone', { zone, nodes });
    return true;
  }

  /** The local nodes that passed two checks in a row, so that a flapping node attracts no client. */
  async #stableAmong(hosts: readonly StoreHost[], isSharded: boolean): Promise<StoreHost[]> {
    const { clock, log, zone } = this.#parts;
    for (const [key, until] of this.#remoteUntil) {
      if (until <= clock.monotonic()) this.#remoteUntil.delete(key);
    }
    const results = await Promise.all(hosts.map((host) => this.#isUsable(host, isSharded)));
    if (this.#isClosed) return [];
    const healthy = hosts.filter((_, at) => results[at]);
    if (healthy.length === 0 && !this.#hasWarned) {
      log.warn('No healthy store node in the local zone; using other zones', { zone });
    }
    this.#hasWarned = healthy.length === 0;
    const before = this.#healthy;
    this.#healthy = new Set(healthy.map(keyOf));
    return healthy.filter((host) => before?.has(keyOf(host)) ?? true);
  }

  /** True if the node is in the client's zone and accepts writes. */
  async #isUsable(host: StoreHost, isSharded: boolean): Promise<boolean> {
    const { clients, clock, zone } = this.#parts;
    if (this.#isClosed || this.#remoteUntil.has(keyOf(host))) return false;
    const probe = clients.single(host).on('error', () => {});
    probe.options.retryStrategy = () => null;
    try {
      if (!(await waitForReady(probe, clock, CONNECT_MS))) return false;
      const info = await probe.info();
      if (zoneIn(info) !== zone) {
        this.#remoteUntil.set(keyOf(host), clock.monotonic() + REMOTE_MS);
        return false;
      }
      if (/^server_name:helios/m.test(info)) return (await probe.call('raft.ready')) === 'OK';
      // Valkey accepts writes only at a primary, which a cluster client uses anyway.
      return !isSharded && /^role:master/m.test(info);
    } catch {
      return false;
    } finally {
      if (probe.status !== 'end') probe.disconnect();
    }
  }
}

function zoneIn(info: string): string {
  return /^availability_zone:(.*)$/m.exec(info)?.[1] ?? '';
}

/** The form in which ioredis names a node. */
function keyOf({ host, port }: StoreHost): string {
  return `${host}:${port}`;
}

/** A random choice spreads the clients of a zone over its nodes. */
function pickRandom(hosts: readonly StoreHost[]): StoreHost | undefined {
  return hosts[Math.floor(Math.random() * hosts.length)];
}

/** The members of each shard, from the reply to CLUSTER SLOTS. */
function shardsOf(ranges: readonly SlotRange[]): StoreHost[][] {
  const lists = ranges.map(([, , ...members]) => members.map(([host, port]) => ({ host, port })));
  return [...new Map(lists.map((members) => [members.map(keyOf).join(), members])).values()];
}

function serializeRoutes(routes: ShardRoutes): string {
  return [...routes]
    .map(([from, to]) => `${from}>${keyOf(to)}`)
    .sort()
    .join();
}
