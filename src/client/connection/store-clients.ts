// Opens the ioredis clients of one store: to one node at a time, or to all shards in cluster mode.

import type { ConnectionOptions } from 'node:tls';
import { Cluster, Redis, type RedisOptions } from 'ioredis';
import type { Logger } from '../../observe/logger.js';
import type { Clock } from '../../platform/clock.js';
import { pause } from '../../platform/deadline.js';
import { challengingConnector } from './challenge.js';
import { discoverNodes, usableHosts } from './discovery.js';
import { resolveSrvHosts, StoreHosts } from './store-hosts.js';
import type { StoreAddress, StoreHost } from './store-url.js';

export type StoreClient = Redis | Cluster;

export interface StoreTls {
  readonly ca: string | undefined;
  readonly cert: string | undefined;
  readonly key: string | undefined;
  readonly verify: boolean;
}

export interface StoreClientOptions {
  readonly address: StoreAddress;
  /** DNS servers for SRV lookups. Default: the system resolvers. */
  readonly dns?: readonly string[];
  /** Used only with a `+mdns` address. */
  readonly discoverySecrets?: readonly string[];
  readonly commandTimeoutMs: number;
  readonly tls: StoreTls;
  readonly clientName: string;
  readonly clock: Clock;
  readonly log: Logger;
}

/** Maps a member's `host:port` to the member of the same shard that receives its commands. */
export type ShardRoutes = Map<string, StoreHost>;

/** With exactOptionalPropertyTypes the types of ioredis require `replyMapping`. */
type ClientOptions = RedisOptions & { replyMapping: 'legacy' };

/** Error replies that make the client fail over to another host. */
const FAILOVER_ERROR = /^(READONLY|CLUSTERDOWN|MASTERDOWN) /;
const LOOKUP_RETRY_MS = 500;

export class StoreClients {
  readonly hosts: StoreHosts;
  /** Applies to later connections, except those of an open cluster client. */
  tls: StoreTls;
  /** Known members of a sharded store. A cluster client that lost all connections tries them too. */
  members: readonly StoreHost[] = [];
  readonly #options: StoreClientOptions;

  constructor(options: StoreClientOptions) {
    this.#options = options;
    this.tls = options.tls;
    this.hosts = new StoreHosts(options.address, this.#createHostLookup(), options.log);
  }

  #createHostLookup(): (() => Promise<StoreHost[]>) | null {
    const { address, dns = [], discoverySecrets: secrets = [] } = this.#options;
    const { service, discoveryNames: names } = address;
    if (service !== undefined) return () => resolveSrvHosts(service, dns);
    if (names === undefined) return null;
    return async () => {
      const tls = address.tls ? this.#tlsFor(undefined) : null;
      return usableHosts(await discoverNodes({ names, secrets, tls }));
    };
  }

  /** Connects to `first`, or to the first host. After a failure it tries the hosts in turn. */
  single(first?: StoreHost, timeoutMs = this.#options.commandTimeoutMs): Redis {
    const { address, clock } = this.#options;
    const { hosts } = this;
    let current: StoreHost | undefined;
    let turn = first === undefined ? 0 : hosts.indexOf(first) + 1;
    const next = (): StoreHost | undefined => hosts.all[turn++ % hosts.all.length];
    // ioredis reads the host from its options for each connection.
    const setTarget = (at: StoreHost | undefined): void => {
      if (at === undefined) return;
      current = at;
      client.options.host = at.host;
      client.options.port = at.port;
      if (address.tls) client.options.tls = this.#tlsFor(at);
    };
    const client: Redis = new Redis({
      ...this.#commonOptions(timeoutMs, () => current?.clusterId),
      lazyConnect: true,
      reconnectOnError: (error) => hosts.mayHaveOthers && FAILOVER_ERROR.test(error.message),
      retryStrategy: (times) => {
        void hosts.refresh();
        setTarget(next());
        return Math.min(50 * Math.ceil(times / hosts.all.length), 1_000);
      },
    });
    const connect = async (): Promise<void> => {
      while (hosts.all.length === 0 && client.status !== 'end') {
        await hosts.refresh();
        if (hosts.all.length === 0) await pause(clock, LOOKUP_RETRY_MS);
      }
      setTarget(first ?? next());
      // The client reports failures as events, and retries by itself.
      if (client.status === 'wait') await client.connect().catch(() => {});
    };
    void connect();
    return client;
  }

  cluster(routes: ShardRoutes, timeoutMs = this.#options.commandTimeoutMs): Cluster {
    const { address } = this.#options;
    const redisOptions = this.#commonOptions(timeoutMs);
    if (address.tls) redisOptions.tls = this.#tlsFor(this.hosts.all[0]);
    const known = (): StoreHost[] =>
      [...this.hosts.all, ...this.members].map(({ host, port }) => ({ host, port }));
    // ioredis reads this array for each attempt.
    const seeds = known();
    return new Cluster(seeds, {
      redisOptions,
      natMap: (member) => routes.get(member) ?? null,
      enableOfflineQueue: false,
      // The check would fail while any shard is down, although the others can be used.
      enableReadyCheck: false,
      maxRedirections: 16,
      slotsRefreshTimeout: Math.max(timeoutMs, 1_000),
      clusterRetryStrategy: (times) => {
        void this.hosts.refresh().then(() => seeds.splice(0, seeds.length, ...known()));
        return Math.min(50 * times, 1_000);
      },
    });
  }

  /** The host that a single-node client is connected to, or will try next. */
  hostOf({ options: { host = '', port = 0 } }: Redis): StoreHost {
    return this.hosts.all[this.hosts.indexOf({ host, port })] ?? { host, port };
  }

  #commonOptions(timeoutMs: number, expectedCluster?: () => string | undefined): ClientOptions {
    const { address, clientName, discoverySecrets = [] } = this.#options;
    const common: ClientOptions = {
      replyMapping: 'legacy',
      db: address.db,
      connectionName: clientName,
      commandTimeout: timeoutMs,
      connectTimeout: Math.max(timeoutMs, 1_000),
      // If a host accepts the connection but does not respond, try the next one.
      socketTimeout: timeoutMs * 2,
      maxRetriesPerRequest: 0,
      enableOfflineQueue: false,
      autoResendUnfulfilledCommands: false,
      maxLoadingRetryTime: 200,
      keepAlive: 5_000,
    };
    if (address.username !== '') common.username = address.username;
    if (address.password !== '') common.password = address.password;
    if (address.discoveryNames !== undefined) {
      common.Connector = challengingConnector(discoverySecrets, expectedCluster);
    }
    return common;
  }

  #tlsFor(at: StoreHost | undefined): ConnectionOptions {
    const { ca, cert, key, verify } = this.tls;
    const tls: ConnectionOptions = { rejectUnauthorized: verify };
    if (ca !== undefined) tls.ca = ca;
    if (cert !== undefined) tls.cert = cert;
    if (key !== undefined) tls.key = key;
    const name = at?.name ?? at?.host;
    // SNI is only for host names (RFC 6066 section 3).
    if (name !== undefined && !/^[\d.]+$|:/.test(name)) tls.servername = name;
    return tls;
  }
}

/** True if the client's current connection attempt succeeds within `ms`. */
export function waitForReady(client: StoreClient, clock: Clock, ms: number): Promise<boolean> {
  if (client.status === 'ready') return Promise.resolve(true);
  return new Promise((resolve) => {
    const finish = (): void => {
      timer.cancel();
      client.off('ready', finish);
      client.off('close', finish);
      resolve(client.status === 'ready');
    };
    const timer = clock.after(ms, finish);
    client.on('ready', finish);
    client.on('close', finish);
  });
}
