// The connection to the store: Helios, Valkey or Redis, single or Cluster. Commands fail after
// `commandTimeoutMs`, and at once while the store is down. If the connection is lost, the outcome
// of pending commands is unknown. Only script() repeats commands, because only scripts may run
// twice; ioredis must not resend anything. A store that answers MOVED has its keys at several
// places, even if nobody said so: from then on it is asked as a Cluster.

import { Cluster, Redis, type RedisOptions } from 'ioredis';
import { OperationalError, reasonOf } from '../../base/errors.js';
import type { Logger } from '../../observe/logger.js';
import type { Clock } from '../../platform/clock.js';
import { pause, settledWithin } from '../../platform/deadline.js';
import type { Script } from '../jobs/lua.js';
import {
  evaluate,
  isTemporary,
  type JobStore,
  type RedisClient,
  repeated,
  type StoreValue,
  type Waiter,
  waiterOn,
} from '../jobs/store.js';
import { StoreHosts } from './store-hosts.js';
import { describeStore, type StoreAddress, type StoreHost } from './store-url.js';

export type StoreClient = Redis | Cluster;

export interface StoreTls {
  readonly ca: string | undefined;
  readonly cert: string | undefined;
  readonly key: string | undefined;
  readonly verify: boolean;
}

export interface StoreOptions {
  readonly address: StoreAddress;
  /** DNS servers for an address that DNS resolves; none: those of the system. */
  readonly dns?: readonly string[];
  readonly cluster: boolean;
  readonly commandTimeoutMs: number;
  readonly tls: StoreTls;
  readonly clientName: string;
  /** What the log says when the store is lost; by default what that means for mail nodes. */
  readonly whenLost?: string;
  readonly clock: Clock;
  readonly log: Logger;
  /** Called after each command with its name, its duration, and whether it failed. */
  readonly observe: (command: string, ms: number, failed: boolean) => void;
}

/** The command was not executed, or its outcome is unknown. */
export class StoreUnavailable extends OperationalError {}

/** Error replies that another host of the URL might not give. */
const WRONG_HOST = /^(READONLY|CLUSTERDOWN|MASTERDOWN) /;

/** Nothing was done, since the keys are at several places. */
const ELSEWHERE = /^(MOVED|CROSSSLOT) /;

const DNS_PAUSE_MS = 500;
/** Limit for a command that waits. */
const WAIT_MS = 10_000;

export class Store implements JobStore {
  readonly #options: Omit<StoreOptions, 'tls' | 'cluster'> & { tls: StoreTls; cluster: boolean };
  #client: StoreClient;
  /** Settled when the store is asked as a Cluster, if it was not from the start. */
  #spread: Promise<void> | null = null;
  /** Since when that is so, monotonic ms. */
  spreadAt: number | null = null;
  readonly #clock: Clock;
  #up = false;
  #downSince: number;
  #closed = false;
  /** Why it could not be reached since it was up. */
  readonly #reasons = new Set<string>();
  /** Those who wait until it is up. */
  readonly #waiting = new Set<() => void>();

  constructor(options: StoreOptions) {
    this.#options = { ...options };
    this.#clock = options.clock;
    this.#downSince = options.clock.monotonic();
    this.#client = this.#open(this.#options);
  }

  /** What it tells counts while it is the one in use. */
  #open(options: StoreOptions): StoreClient {
    const client = open(options);
    const on = (event: 'ready' | 'close' | 'error', run: (error: unknown) => void): void => {
      client.on(event, (error?: unknown) => {
        if (client === this.#client) run(error);
      });
    };
    on('ready', () => this.#wentUp());
    on('close', () => this.#wentDown('connection closed'));
    on('error', (error) => this.#report(whyOf(error)));
    return client;
  }

  get up(): boolean {
    return this.#up;
  }

  /** Its keys are at several places, so those of a step must have a common hash tag. */
  get isCluster(): boolean {
    return this.#options.cluster;
  }

  /** How long the store has been down; 0 if it is up. */
  get downForMs(): number {
    return this.#up ? 0 : this.#clock.monotonic() - this.#downSince;
  }

  /** For connections from now on, but not those to the members of a Redis Cluster. */
  useTls(tls: StoreTls): void {
    this.#options.tls = tls;
  }

  /** True if the store is up within `ms`. */
  waitUntilUp(ms: number): Promise<boolean> {
    if (this.#up || this.#closed) return Promise.resolve(this.#up);
    return new Promise((resolve) => {
      const finish = (): void => {
        timer.cancel();
        this.#waiting.delete(finish);
        resolve(this.#up);
      };
      const timer = this.#clock.after(ms, finish);
      this.#waiting.add(finish);
    });
  }

  /** Sends a command once. Rejects with StoreUnavailable or the store's error reply. */
  async run<T>(name: string, send: (client: StoreClient) => Promise<T>): Promise<T> {
    const started = this.#clock.monotonic();
    let failed = true;
    try {
      if (!this.#up) throw new StoreUnavailable('E_STORE_DOWN', 'the store is not connected');
      const reply = await this.#following(() => send(this.#client));
      failed = false;
      return reply;
    } catch (error) {
      throw explain(name, error);
    } finally {
      this.#options.observe(name, this.#clock.monotonic() - started, failed);
    }
  }

  /** Runs a script, and repeats it until there is a reply or `withinMs` have passed. */
  script(
    script: Script,
    keys: readonly string[],
    args: readonly StoreValue[],
    withinMs: number,
  ): Promise<unknown> {
    const step = (client: StoreClient): Promise<unknown> =>
      evaluate(client as RedisClient, script, keys, args);
    return repeated(
      () => this.run(script.name, step),
      withinMs,
      this.#clock,
      async (leftMs) => !this.#closed && (await this.waitUntilUp(leftMs)),
    );
  }

  command(name: string, ...args: readonly StoreValue[]): Promise<unknown> {
    return this.run(name, (client) => (client as RedisClient).call(name, ...args));
  }

  bytes(key: string): Promise<Buffer | null> {
    return this.run('get', (client) => client.getBuffer(key));
  }

  openWaiter(): Waiter {
    let waiter: Waiter | null = null;
    let asked = this.#client;
    const opened = (): Waiter => {
      // The store is asked in another way now.
      if (asked !== this.#client) waiter?.close();
      if (asked !== this.#client || waiter === null) {
        const client = open({ ...this.#options, commandTimeoutMs: WAIT_MS });
        waiter = waiterOn(client as RedisClient, this.#clock);
      }
      asked = this.#client;
      return waiter;
    };
    return {
      ask: (...words) => this.#following(() => opened().ask!(...words)),
      pop: (...words) => this.#following(() => opened().pop(...words)),
      close: () => waiter?.close(),
    };
  }

  /** Sends again what was refused because a key is elsewhere. */
  async #following<T>(send: () => Promise<T>): Promise<T> {
    const { cluster, commandTimeoutMs } = this.#options;
    try {
      return await send();
    } catch (error) {
      if (cluster || !(error instanceof Error && ELSEWHERE.test(error.message))) throw error;
      this.#spread ??= this.#becomeCluster();
      if (await settledWithin(this.#clock, this.#spread, commandTimeoutMs)) return send();
      throw new StoreUnavailable('E_STORE_DOWN', `the store says ${error.message}`);
    }
  }

  /** Resolves when it is asked as a Cluster. */
  #becomeCluster(): Promise<void> {
    const { address, log } = this.#options;
    const before = this.#client as Redis;
    const { host = '', port = 0 } = before.options;
    const hosts = address.hosts.length > 0 ? address.hosts : [{ host, port }];
    log.info('The store is sharded; switching to cluster mode', { store: describeStore(address) });
    const client = this.#open({ ...this.#options, address: { ...address, hosts }, cluster: true });
    return new Promise((resolve) => {
      client.once('ready', () => {
        before.disconnect();
        this.#options.cluster = true;
        this.spreadAt = this.#clock.monotonic();
        this.#client = client;
        if (this.#closed) client.disconnect();
        resolve();
      });
    });
  }

  close(): void {
    this.#closed = true;
    this.#client.disconnect();
    // Their timers would keep the process from ending.
    for (const finish of this.#waiting) finish();
  }

  /** Logs each new reason as a warning, and repeated ones only for debugging. */
  #report(reason: string): void {
    const { log, address } = this.#options;
    const store = describeStore(address);
    if (this.#reasons.has(reason)) log.debug('Store still unreachable', { store, reason });
    else log.warn('Store unreachable', { store, reason });
    this.#reasons.add(reason);
  }

  #wentUp(): void {
    this.#up = true;
    this.#reasons.clear();
    this.#options.log.info('Store connected', { store: describeStore(this.#options.address) });
    for (const finish of this.#waiting) finish();
  }

  #wentDown(reason: string): void {
    if (!this.#up) return;
    this.#up = false;
    this.#downSince = this.#clock.monotonic();
    if (this.#closed) return;
    const store = describeStore(this.#options.address);
    const { whenLost = 'Store lost: mail is refused with 451 until it is up' } = this.#options;
    this.#options.log.warn(whenLost, {
      store,
      reason,
    });
  }
}

/** What ioredis says of its options and timers, in the words of an operator. */
function whyOf(error: unknown): string {
  const reason = reasonOf(error);
  if (/^(?:Socket timeout|Command timed out)/.test(reason)) return 'no answer in time';
  return reason.includes('maxRetriesPerRequest') ? 'the connection broke' : reason;
}

/** Distinguishes error replies from failures of the connection. */
function explain(name: string, error: unknown): unknown {
  if (error instanceof StoreUnavailable || !isTemporary(error)) return error;
  return new StoreUnavailable('E_STORE_UNKNOWN', `${name}: ${whyOf(error)}`, { cause: error });
}

/** With exactOptionalPropertyTypes the types of ioredis require `replyMapping`. */
type ClientOptions = RedisOptions & { replyMapping: 'legacy' };

function commonOptions(options: StoreOptions): ClientOptions {
  const { address, commandTimeoutMs } = options;
  const common: ClientOptions = {
    replyMapping: 'legacy',
    db: address.db,
    connectionName: options.clientName,
    commandTimeout: commandTimeoutMs,
    connectTimeout: Math.max(commandTimeoutMs, 1_000),
    // If a host accepts the connection but does not respond, try the next one.
    socketTimeout: commandTimeoutMs * 2,
    maxRetriesPerRequest: 0,
    enableOfflineQueue: false,
    autoResendUnfulfilledCommands: false,
    maxLoadingRetryTime: 200,
    keepAlive: 5_000,
  };
  if (address.username !== '') common.username = address.username;
  if (address.password !== '') common.password = address.password;
  return common;
}

function tlsFor(options: StoreOptions, at: StoreHost): NonNullable<RedisOptions['tls']> {
  const { ca, cert, key, verify } = options.tls;
  const tls: NonNullable<RedisOptions['tls']> = { rejectUnauthorized: verify };
  if (ca !== undefined) tls.ca = ca;
  if (cert !== undefined) tls.cert = cert;
  if (key !== undefined) tls.key = key;
  const { host, name = host } = at;
  // SNI is only for host names (RFC 6066 section 3).
  if (!/^[\d.]+$|:/.test(name)) tls.servername = name;
  return tls;
}

function open(options: StoreOptions): StoreClient {
  return options.cluster ? openCluster(options) : openSingle(options);
}

function openSingle(options: StoreOptions): Redis {
  const { address, dns = [], log, clock } = options;
  const hosts = new StoreHosts(address, dns, log);
  const aim = (target: RedisOptions): void => {
    const at = hosts.next();
    if (at === null) return;
    target.host = at.host;
    target.port = at.port;
    if (address.tls) target.tls = tlsFor(options, at);
  };
  const settings = commonOptions(options);
  aim(settings);
  settings.lazyConnect = true;
  settings.reconnectOnError = (error) => hosts.count > 1 && WRONG_HOST.test(error.message);
  settings.retryStrategy = (times) => {
    void hosts.refresh();
    // ioredis reads host and port from its options for each connection, so this selects the next
    // host.
    aim(client.options);
    const round = Math.ceil(times / hosts.count);
    return Math.min(50 * round, 1_000);
  };
  const client: Redis = new Redis(settings);
  const connect = async (): Promise<void> => {
    while (hosts.count === 0 && client.status !== 'end') {
      await hosts.refresh();
      if (hosts.count === 0) await pause(clock, DNS_PAUSE_MS);
      else aim(client.options);
    }
    // It reports failures as events, and tries again by itself.
    if (client.status === 'wait') await client.connect().catch(() => {});
  };
  void connect();
  return client;
}

function openCluster(options: StoreOptions): Cluster {
  const { hosts, tls } = options.address;
  const redisOptions = commonOptions(options);
  const first = hosts[0];
  if (tls && first !== undefined) redisOptions.tls = tlsFor(options, first);
  return new Cluster(
    hosts.map((at) => ({ host: at.host, port: at.port })),
    {
      redisOptions,
      enableOfflineQueue: false,
      maxRedirections: 16,
      slotsRefreshTimeout: Math.max(options.commandTimeoutMs, 1_000),
      clusterRetryStrategy: (times) => Math.min(50 * times, 1_000),
    },
  );
}
