// Opens the ioredis clients of one store: to one node at a time, or to all shards in cluster mode.

import { connect as connectTcp, type Socket } from 'node:net';
import { type ConnectionOptions, checkServerIdentity, connect as connectTls } from 'node:tls';
import { Cluster, Redis, type RedisOptions } from 'ioredis';
import {
  hasErrorCode,
  isMemberDiskError,
  type NotExecutedCode,
} from '../../base/protocol/error-replies.js';
import type { Logger } from '../../observe/logger.js';
import type { Clock } from '../../platform/time/clock.js';
import { pause } from '../../platform/time/deadline.js';
import { TIMES } from '../calls/times.js';
import { challengingConnector } from './challenge.js';
import { discoverNodes, usableHosts } from './discovery.js';
import { SilenceLimit } from './silence-limit.js';
import { createSrvLookup, StoreHosts } from './store-hosts.js';
import type { StoreAddress, StoreHost } from './store-url.js';

export type StoreClient = Redis | Cluster;

export interface StoreTls {
  readonly ca: string | undefined;
  readonly cert: string | undefined;
  readonly key: string | undefined;
  readonly verify: boolean;
}

/** New credentials for a store. Omitted fields keep their values. */
export interface StoreCredentials {
  /** Empty for the default user. */
  readonly username?: string;
  readonly password?: string;
  /** Certificates and the key are PEM text. */
  readonly tls?: Partial<StoreTls>;
  /** For a `+mdns` URL. */
  readonly discoverySecrets?: readonly string[];
}

export interface StoreClientOptions {
  readonly address: StoreAddress;
  /** DNS servers for SRV lookups. Default: the system resolvers. */
  readonly dns?: readonly string[];
  /** Used only with a `+mdns` address. */
  readonly discoverySecrets?: readonly string[];
  readonly commandTimeoutMs: number;
  /**
   * Makes `commandTimeoutMs` limit a node's silence, after which the connection is replaced. While
   * the store is slow, that limit rises up to this value. While the replies to earlier commands
   * arrive, a command waits for up to TIMES.backlog: a repeat would only queue up behind it.
   */
  readonly busyTimeoutMs?: number;
  readonly tls: StoreTls;
  readonly clientName: string;
  readonly clock: Clock;
  readonly log: Logger;
  /** Creates the client of one node. A simulator passes its own. */
  readonly createRedis?: ((options: RedisOptions) => Redis) | undefined;
}

/** Maps a member's `host:port` to the member of the same shard that receives its commands. */
export type ShardRoutes = Map<string, StoreHost>;

/** With exactOptionalPropertyTypes the types of ioredis require `replyMapping`. */
type ClientOptions = RedisOptions & { replyMapping: 'legacy' };

/** Error replies that make the client fail over to another host. */
const FAILOVER_CODES: readonly NotExecutedCode[] = ['READONLY', 'CLUSTERDOWN', 'MASTERDOWN'];

export class StoreClients {
  readonly hosts: StoreHosts;
  /** Known members of a sharded store. A cluster client that lost all connections tries them too. */
  members: readonly StoreHost[] = [];
  /** The member that the last failover found. The URL may not list it. */
  confirmedMember: StoreHost | null = null;
  /** Null without `busyTimeoutMs`. */
  readonly silenceLimit: SilenceLimit | null;
  #options: StoreClientOptions;

  constructor(options: StoreClientOptions) {
    const { commandTimeoutMs, busyTimeoutMs, clock } = options;
    this.#options = options;
    this.silenceLimit =
      busyTimeoutMs === undefined ? null : new SilenceLimit(commandTimeoutMs, busyTimeoutMs, clock);
    this.hosts = new StoreHosts(options.address, this.#createHostLookup(), options.log);
  }

  /** The hosts through which a new connection may reach the store. */
  get entryHosts(): readonly StoreHost[] {
    const { hosts, confirmedMember } = this;
    const isUnlisted = confirmedMember !== null && hosts.indexOf(confirmedMember) < 0;
    return isUnlisted ? [...hosts.all, confirmedMember] : hosts.all;
  }

  get connectTimeoutMs(): number {
    return Math.max(this.#options.commandTimeoutMs, TIMES.connectMin);
  }

  /** Opens a socket with the TLS checks of a client, but without a login. */
  dial(at: StoreHost): Socket {
    const { host, port } = at;
    return this.#options.address.tls
      ? connectTls({ ...this.#hostTls(at), host, port })
      : connectTcp({ host, port });
  }

  /** Applies to every later connection, including the reconnections of open clients. */
  useCredentials(next: StoreCredentials): void {
    const { address, tls, discoverySecrets = [] } = this.#options;
    const { username = address.username, password = address.password } = next;
    this.#options = {
      ...this.#options,
      address: { ...address, username, password },
      tls: { ...tls, ...next.tls, verify: next.tls?.verify ?? tls.verify },
      discoverySecrets: next.discoverySecrets ?? discoverySecrets,
    };
  }

  /** ioredis reads these options for each connection, so getters keep them current. */
  #supplyCredentials({ options }: Redis, tls: () => ConnectionOptions): void {
    Object.defineProperties(options, {
      username: { enumerable: true, get: () => this.#options.address.username || null },
      password: { enumerable: true, get: () => this.#options.address.password || null },
      tls: { enumerable: true, get: () => (this.#options.address.tls ? tls() : undefined) },
    });
  }

  /** A handshake does not wait for the quorum, so it keeps the configured limits. */
  #supplySilenceLimit(client: Redis, timeoutMs: number): void {
    const { silenceLimit } = this;
    if (silenceLimit === null) return;
    Object.defineProperty(client.options, 'socketTimeout', {
      enumerable: true,
      get: () => (client.status === 'ready' ? Math.max(timeoutMs, silenceLimit.ms) : timeoutMs),
    });
    const { commandTimeout = 0 } = client.options;
    const backlogMs = Math.max(commandTimeout, TIMES.backlog);
    Object.defineProperty(client.options, 'commandTimeout', {
      enumerable: true,
      get: () => (client.status === 'ready' ? backlogMs : commandTimeout),
    });
  }

  #createHostLookup(): (() => Promise<StoreHost[]>) | null {
    const { address, clock, dns = [] } = this.#options;
    const { service, discoveryNames: names } = address;
    if (service !== undefined) return createSrvLookup(service, dns, clock);
    if (names === undefined) return null;
    return async () => {
      const { discoverySecrets: secrets = [] } = this.#options;
      const tls = address.tls ? this.#tlsFor(undefined) : null;
      return usableHosts(await discoverNodes({ names, secrets, tls }));
    };
  }

  /** Connects to `first`, or to the first host. After a failure it tries the hosts in turn. */
  single(first?: StoreHost, timeoutMs = this.#options.commandTimeoutMs): Redis {
    const { clock, createRedis = (options: ClientOptions) => new Redis(options) } = this.#options;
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
    };
    const client: Redis = createRedis({
      ...this.#commonOptions(timeoutMs, () => current?.clusterId),
      lazyConnect: true,
      reconnectOnError: ({ message }) =>
        hosts.mayHaveOthers &&
        (hasErrorCode(message, ...FAILOVER_CODES) || isMemberDiskError(message)),
      retryStrategy: (times) => {
        void hosts.refresh();
        setTarget(next());
        return reconnectDelayMs(Math.ceil(times / hosts.all.length));
      },
    });
    this.#supplyCredentials(client, () => this.#hostTls(current));
    this.#supplySilenceLimit(client, timeoutMs);
    const connect = async (): Promise<void> => {
      while (hosts.all.length === 0 && client.status !== 'end') {
        await hosts.refresh();
        if (hosts.all.length === 0) await pause(clock, TIMES.lookupRetry);
      }
      setTarget(first ?? next());
      // The client reports failures as events, and retries by itself.
      if (client.status === 'wait') await client.connect().catch(() => {});
    };
    void connect();
    return client;
  }

  cluster(routes: ShardRoutes, timeoutMs = this.#options.commandTimeoutMs): Cluster {
    const redisOptions = this.#commonOptions(timeoutMs);
    const known = (): StoreHost[] =>
      [...this.entryHosts, ...this.members].map(({ host, port }) => ({ host, port }));
    // ioredis reads this array for each attempt.
    const seeds = known();
    const cluster = new Cluster(seeds, {
      redisOptions,
      natMap: (member) => routes.get(member) ?? null,
      enableOfflineQueue: false,
      // The check would fail while any shard is down, although the others can be used.
      enableReadyCheck: false,
      maxRedirections: 16,
      slotsRefreshTimeout: Math.max(timeoutMs, TIMES.connectMin),
      clusterRetryStrategy: (times) => {
        void this.hosts.refresh().then(() => seeds.splice(0, seeds.length, ...known()));
        return reconnectDelayMs(times);
      },
    });
    return cluster.on('+node', (node: Redis) => {
      this.#supplyCredentials(node, () => this.#memberTls(this.hostOf(node)));
      this.#supplySilenceLimit(node, timeoutMs);
    });
  }

  #hostTls(at: StoreHost | undefined): ConnectionOptions {
    return at === undefined || this.hosts.indexOf(at) >= 0 ? this.#tlsFor(at) : this.#memberTls(at);
  }

  /** A member's certificate may name its own address or any configured host. */
  #memberTls(member: StoreHost): ConnectionOptions {
    const names = [member, ...this.hosts.all].map(({ name, host }) => name ?? host);
    return {
      ...this.#tlsFor(this.hosts.all[0]),
      checkServerIdentity(_name, certificate) {
        const errors = names.map((name) => checkServerIdentity(name, certificate));
        return errors.includes(undefined) ? undefined : errors[0];
      },
    };
  }

  /** The host that a single-node client is connected to, or will try next. */
  hostOf({ options: { host = '', port = 0 } }: Redis): StoreHost {
    return this.hosts.all[this.hosts.indexOf({ host, port })] ?? { host, port };
  }

  #commonOptions(timeoutMs: number, expectedCluster?: () => string | undefined): ClientOptions {
    const { address, clientName, busyTimeoutMs } = this.#options;
    const common: ClientOptions = {
      replyMapping: 'legacy',
      db: address.db,
      connectionName: clientName,
      commandTimeout: Math.max(timeoutMs, busyTimeoutMs ?? 0),
      connectTimeout: Math.max(timeoutMs, TIMES.connectMin),
      // If a host accepts the connection but does not respond, try the next one.
      socketTimeout: busyTimeoutMs === undefined ? timeoutMs * 2 : timeoutMs,
      maxRetriesPerRequest: 0,
      enableOfflineQueue: false,
      autoResendUnfulfilledCommands: false,
      // Notifications would redirect the client to another host, and extend its timeouts.
      maintNotifications: 'disabled',
      maxLoadingRetryTime: TIMES.retryMax,
      keepAlive: TIMES.keepAlive,
    };
    if (address.discoveryNames !== undefined) {
      const secrets = (): readonly string[] => this.#options.discoverySecrets ?? [];
      common.Connector = challengingConnector(secrets, expectedCluster);
    }
    return common;
  }

  #tlsFor(at: StoreHost | undefined): ConnectionOptions {
    const { ca, cert, key, verify } = this.#options.tls;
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

function reconnectDelayMs(round: number): number {
  return Math.min(TIMES.reconnectStep * round, TIMES.reconnectMax);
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
