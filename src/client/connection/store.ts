// The connection to the store: Helios, Valkey or Redis, single or Cluster. Commands fail after
// `commandTimeoutMs`, and at once while it is disconnected. Only the call path repeats them;
// ioredis must not resend anything. The first MOVED reply switches to cluster mode.

import { Cluster, type Redis } from 'ioredis';
import { reasonOf } from '../../base/errors.js';
import {
  anObject,
  anyValue,
  type OptionKinds,
  requireOptions,
} from '../../base/library/options.js';
import {
  type ErrorCode,
  hasErrorCode,
  isLoginRejected,
} from '../../base/protocol/error-replies.js';
import type { KeyDeclaration } from '../../base/protocol/key-declarations.js';
import { type Entropy, systemEntropy } from '../../platform/crypto/entropy.js';
import type { Clock } from '../../platform/time/clock.js';
import { settledWithin } from '../../platform/time/deadline.js';
import { callPathOf } from '../calls/call-path.js';
import { type DeclareKeys, keyDeclarer } from '../calls/key-declarer.js';
import { isTemporary, StoreUnavailableError } from '../calls/store-errors.js';
import { StoreLifecycle } from '../calls/store-lifecycle.js';
import { TIMES } from '../calls/times.js';
import type { Script } from '../jobs/lua.js';
import {
  createWaiter,
  evaluate,
  type JobStore,
  primaryOf,
  type RedisClient,
  type StoreValue,
  type Waiter,
  waiterWhileOpen,
} from '../jobs/store.js';
import { LoginCheck } from './login-check.js';
import { NodeMonitor } from './node-monitor.js';
import { ReadConnections } from './read-connections.js';
import {
  type StoreClient,
  type StoreClientOptions,
  StoreClients,
  type StoreCredentials,
  type StoreTls,
  waitForReady,
} from './store-clients.js';
import { describeHost, describeStore } from './store-url.js';

export { type StoreClient, type StoreCredentials, type StoreTls, StoreUnavailableError };

export interface StoreOptions extends StoreClientOptions {
  readonly cluster: boolean;
  /** Prefer nodes in this availability zone. */
  readonly zone?: string;
  /** Also fail over to Helios members that a static URL does not list. Default: false */
  readonly learnsMembers?: boolean;
  /** Default: the system's */
  readonly entropy?: Entropy | undefined;
  /** The program's own keys, which stay declared while it sends commands. */
  readonly declarations?: readonly KeyDeclaration[] | undefined;
  /** Receives the warnings about unprotected keys, and turns on the check of the eviction policy. */
  readonly onKeyRisk?: (message: string) => void;
  /** Called after each command with its name, its duration, and whether it failed. */
  readonly observe: (command: string, ms: number, failed: boolean) => void;
}

/** Errors that reveal a sharded store. The command was not executed. */
const SHARDED_CODES: readonly ErrorCode[] = ['MOVED', 'CROSSSLOT'];

const CREDENTIAL_KINDS: OptionKinds<StoreCredentials> = {
  username: anyValue,
  password: anyValue,
  tls: anObject,
  discoverySecrets: { expected: 'an array of strings', fits: Array.isArray },
};

interface BlockingConnection {
  /** The store's client at the time this connection was opened. */
  readonly main: StoreClient;
  readonly client: StoreClient;
  readonly waiter: Waiter;
}

export class Store implements JobStore {
  readonly clock: Clock;
  readonly entropy: Entropy;
  readonly lifecycle = new StoreLifecycle();
  readonly declareKeys: DeclareKeys;
  readonly #options: StoreOptions;
  readonly #clients: StoreClients;
  #monitor!: NodeMonitor;
  readonly #reads: ReadConnections;
  #loginCheck: LoginCheck | null = null;
  #client!: StoreClient;
  /** The cluster client, while it connects. */
  #nextClient: StoreClient | null = null;
  /** Resolves when an automatic switch to cluster mode has completed. */
  #clusterSwitch: Promise<void> | null = null;
  /** When the connection switched to cluster mode, in monotonic ms. */
  spreadAt: number | null = null;
  /** Why a node has last refused the login or failed the TLS checks; waiting does not cure that. */
  setupProblem: string | null = null;
  #isUp = false;
  #isClosed = false;
  /** Connection errors already logged during the current outage. */
  readonly #loggedErrors = new Set<string>();
  /** Pending waitUntilUp() calls. */
  readonly #connectWaiters = new Set<() => void>();

  constructor(options: StoreOptions) {
    this.#options = options;
    this.clock = this.lifecycle.libraryClock(options.clock);
    this.entropy = options.entropy ?? systemEntropy;
    this.#clients = new StoreClients(options);
    this.#reads = new ReadConnections(options.clock);
    this.declareKeys = keyDeclarer({
      command: (...words) => this.command(...words),
      clock: options.clock,
      warn: options.onKeyRisk ?? ((reason) => options.log.warn('Keys not declared', { reason })),
      checksPolicy: options.onKeyRisk !== undefined,
    });
    this.#open(Boolean(options.cluster));
  }

  #open(isCluster: boolean): void {
    const { clock, log, learnsMembers, address, zone = '' } = this.#options;
    const clients = this.#clients;
    this.#client = this.#attachListeners(isCluster ? clients.cluster(new Map()) : clients.single());
    this.#monitor = new NodeMonitor({
      clients,
      learnsMembers: learnsMembers === true && address.hosts.length > 0,
      zone,
      clock,
      entropy: this.entropy,
      log,
      current: () => this.#client,
      reader: () => this.#reads.forAllKeys(this.#client),
      replace: (from, to) => this.#trySwitchClient(from, to),
    });
  }

  #trySwitchClient(from: StoreClient, to: StoreClient): boolean {
    if (this.#isClosed || from !== this.#client || to.status !== 'ready') return false;
    this.#replaceClient(this.#attachListeners(to));
    return true;
  }

  /** The new client must already be connected. */
  #replaceClient(client: StoreClient): void {
    const before = this.#client;
    this.#client = client;
    before.disconnect();
    // A frozen node never completes the close, and pending commands would wait for their timeout.
    if (!(before instanceof Cluster || client instanceof Cluster)) before.stream?.destroy();
    if (this.#isUp) this.#monitor.noteConnected();
    else this.#onConnected();
  }

  /** The listeners ignore events while `client` is not the active client. */
  #attachListeners(client: StoreClient): StoreClient {
    const on = (event: 'ready' | 'close' | 'error', run: (error: unknown) => void): void => {
      client.on(event, (error?: unknown) => {
        if (client === this.#client) run(error);
      });
    };
    on('ready', () => this.#onConnected());
    on('close', () => {
      if (this.#isUp) this.#onDisconnected();
      else this.#monitor.failOver(client);
    });
    on('error', (error) => {
      this.#noteConnectionError(error);
      if (isCommandTimeout(error)) this.#monitor.failOver(client);
    });
    return client;
  }

  get up(): boolean {
    return this.#isUp;
  }

  /** True if the store is sharded, so the keys of a script must share a hash tag. */
  get isCluster(): boolean {
    return this.#client.isCluster;
  }

  /** The hosts in the URL that no longer lead to a member. Empty without `learnsMembers`. */
  get staleHosts(): readonly string[] {
    return this.#monitor.learned?.staleHosts ?? [];
  }

  shardOf(key: string): string | undefined {
    return primaryOf(this.#client, key);
  }

  /** Applies to new connections; open ones stay logged in. Tests the login in the background. */
  useCredentials(credentials: StoreCredentials): void {
    requireOptions('E_CONFIG', 'useCredentials(credentials)', credentials, CREDENTIAL_KINDS);
    if (this.#isClosed) return;
    this.#clients.useCredentials(credentials);
    this.#loginCheck?.cancel();
    this.#loginCheck = new LoginCheck(this.#clients, this.#options);
  }

  /** Why the credentials from useCredentials() do not work, or an empty string. */
  get loginProblem(): string {
    return this.#loginCheck?.problem ?? '';
  }

  /** True if the store is up within `ms`. */
  waitUntilUp(ms: number): Promise<boolean> {
    if (this.#isUp || this.#isClosed) return Promise.resolve(this.#isUp);
    return new Promise((resolve) => {
      const finish = (): void => {
        timer.cancel();
        this.#connectWaiters.delete(finish);
        resolve(this.#isUp);
      };
      const timer = this.clock.after(ms, finish);
      this.#connectWaiters.add(finish);
    });
  }

  /** Resolves once the store has left its first node, if that one was removed from the cluster. */
  get nodeChecked(): Promise<void> {
    return this.#monitor.nodeChecked;
  }

  /** Sends a command once. Rejects with StoreUnavailableError or the store's error reply. */
  async run<T>(name: string, send: (client: StoreClient) => Promise<T>): Promise<T> {
    const { declarations } = this.#options;
    if (declarations !== undefined && this.#isUp) this.declareKeys(declarations);
    const started = this.clock.monotonic();
    const client = this.#isUp ? this.#client : null;
    let failed = true;
    try {
      if (!this.#isUp)
        throw new StoreUnavailableError('E_STORE_DOWN', 'the store is not connected');
      const attempt = (): Promise<T> => this.#withClusterFallback(() => send(this.#corkedClient()));
      const reply = await this.#monitor.send(attempt);
      failed = false;
      this.#monitor.noteReply(this.clock.monotonic() - started);
      return reply;
    } catch (error) {
      if (!isTemporary(error)) throw error;
      this.#monitor.noteFailure(client, this.clock.monotonic() - started);
      if (error instanceof StoreUnavailableError) throw error;
      const message = `${name}: ${describeFailure(error)}`;
      throw new StoreUnavailableError('E_STORE_UNKNOWN', message, { cause: error });
    } finally {
      this.#options.observe(name, this.clock.monotonic() - started, failed);
    }
  }

  /**
   * Like run(), for a read that may overtake the writes in flight. With a null `key`, `send` gets a
   * client for the whole store.
   */
  read<T>(name: string, key: string | null, send: (client: StoreClient) => Promise<T>): Promise<T> {
    return this.run(name, (client) =>
      key === null ? send(this.#reads.forAllKeys(client)) : this.#reads.read(client, key, send),
    );
  }

  /** Corks the socket for this event loop turn, so that its commands share one Raft log entry. */
  #corkedClient(): StoreClient {
    const client = this.#client;
    if (client instanceof Cluster || client.stream.writableCorked > 0) return client;
    const { stream } = client;
    stream.cork();
    this.clock.endOfTurn(() => stream.uncork());
    return client;
  }

  script(script: Script, keys: readonly string[], args: readonly StoreValue[]): Promise<unknown> {
    return this.run(script.name, (client) => evaluate(client as RedisClient, script, keys, args));
  }

  command(name: string, ...args: readonly StoreValue[]): Promise<unknown> {
    // In cluster mode ioredis subscribes on a separate connection, which would skip the challenge.
    if (this.#options.address.discoveryNames !== undefined && /subscribe$/i.test(name)) {
      return Promise.reject(new TypeError(`${name} is not supported on this connection`));
    }
    return this.run(name, (client) => (client as RedisClient).call(name, ...args));
  }

  bytes(key: string): Promise<Buffer | null> {
    return this.run('get', (client) => client.getBuffer(key));
  }

  openWaiter(): Waiter {
    return waiterWhileOpen(this.lifecycle, () => this.#openFailoverWaiter());
  }

  /** A waiter that follows the main client to another node, and into cluster mode. */
  #openFailoverWaiter(): Waiter {
    let open: BlockingConnection | null = null;
    let isClosed = false;
    let onLost: (() => void) | undefined;
    const opened = async (): Promise<Waiter> => {
      if (isClosed) throw new StoreUnavailableError('E_STORE_DOWN', 'the connection is closed');
      if (open === null || this.#isOutdated(open)) {
        open?.waiter.close();
        open = this.#openBlockingConnection();
        if (onLost !== undefined) open.waiter.onLost?.(onLost);
        await waitForReady(open.client, this.clock, this.#options.commandTimeoutMs);
      }
      return open.waiter;
    };
    return {
      ask: (...words) => this.#withClusterFallback(async () => (await opened()).ask!(...words)),
      onLost: (listener) => {
        onLost = listener;
      },
      pop: (...words) => this.#withClusterFallback(async () => (await opened()).pop(...words)),
      close: () => {
        isClosed = true;
        open?.waiter.close();
      },
    };
  }

  #openBlockingConnection(): BlockingConnection {
    const clients = this.#clients;
    const main = this.#client;
    const client =
      main instanceof Cluster
        ? clients.cluster(this.#monitor.zone?.routes ?? new Map(), TIMES.blockingCommand)
        : clients.single(this.#isUp ? clients.hostOf(main) : undefined, TIMES.blockingCommand);
    return { main, client, waiter: createWaiter(client as RedisClient, this.clock) };
  }

  /** True if the main client was replaced, or if the waiter has gone to a dead or distant node. */
  #isOutdated({ main, client }: BlockingConnection): boolean {
    if (main !== this.#client) return true;
    if (!this.#isUp || this.isCluster) return false;
    if (this.#monitor.zone === undefined && client.status === 'ready') return false;
    const hostOf = (each: StoreClient): string => describeHost(this.#clients.hostOf(each as Redis));
    return hostOf(client) !== hostOf(main);
  }

  /** If the reply shows that the store is sharded, switches to cluster mode and resends. */
  async #withClusterFallback<T>(send: () => Promise<T>): Promise<T> {
    const cluster = this.isCluster;
    const { commandTimeoutMs } = this.#options;
    try {
      return await send();
    } catch (error) {
      if (cluster || this.#isClosed || !hasErrorCode(error, ...SHARDED_CODES)) throw error;
      this.#clusterSwitch ??= this.#switchToClusterMode();
      if (await settledWithin(this.clock, this.#clusterSwitch, commandTimeoutMs)) return send();
      throw new StoreUnavailableError('E_STORE_DOWN', `the store replied ${reasonOf(error)}`);
    }
  }

  #switchToClusterMode(): Promise<void> {
    const { address, log } = this.#options;
    log.info('The store is sharded; switching to cluster mode', { store: describeStore(address) });
    const client = this.#attachListeners(this.#clients.cluster(new Map()));
    this.#nextClient = client;
    return new Promise((resolve) => {
      client.once('ready', () => {
        this.#nextClient = null;
        this.spreadAt = this.clock.monotonic();
        if (this.#isClosed) client.disconnect();
        else this.#replaceClient(client);
        resolve();
      });
    });
  }

  /** Undoes suspend(), and connects in the background. */
  reopen(): void {
    if (!this.#isClosed) return;
    this.#isClosed = false;
    this.lifecycle.open();
    this.#isUp = false;
    this.#open(this.isCluster);
  }

  /** Disconnects, and lets the process exit. The store's libraries continue after reopen(). */
  suspend(): void {
    this.#disconnect();
    this.lifecycle.suspend();
  }

  /** Disconnects, and stops the store's libraries permanently. */
  close(): void {
    this.#disconnect();
    this.lifecycle.close();
  }

  #disconnect(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#loginCheck?.cancel();
    this.#monitor.close();
    this.#nextClient?.disconnect();
    this.#client.disconnect();
    // Pending waits have timers that would keep the process alive.
    for (const finish of this.#connectWaiters) finish();
  }

  /** Logs each new reason as a warning, and repeated ones only for debugging. */
  #noteConnectionError(error: unknown): void {
    const reason = describeFailure(error);
    if (isSetupError(error)) this.setupProblem = reason;
    const { log, address } = this.#options;
    const store = describeStore(address);
    if (this.#loggedErrors.has(reason)) log.debug('Store still unreachable', { store, reason });
    else log.warn('Store unreachable', { store, reason });
    this.#loggedErrors.add(reason);
  }

  #onConnected(): void {
    this.#isUp = true;
    this.#loggedErrors.clear();
    this.#monitor.noteConnected();
    this.#loginCheck?.retryNow();
    callPathOf(this).shards.probeNow();
    this.#options.log.info('Store connected', { store: describeStore(this.#options.address) });
    for (const finish of this.#connectWaiters) finish();
  }

  #onDisconnected(): void {
    this.#isUp = false;
    if (this.#isClosed) return;
    this.#monitor.noteClosed(this.#client);
    const store = describeStore(this.#options.address);
    this.#options.log.warn('Store lost', { store, reason: 'connection closed' });
  }
}

/** ioredis gives these errors neither a type nor a code. */
export function isCommandTimeout(error: unknown): boolean {
  return /^(?:Socket timeout|Command timed out)/.test(reasonOf(error));
}

function isSetupError(error: unknown): boolean {
  const { code = '' } = error as NodeJS.ErrnoException;
  return (
    isLoginRejected(error) ||
    hasErrorCode(error, 'DENIED') ||
    /CERT|SIGNATURE|^ERR_(?:SSL|TLS)/.test(code)
  );
}

/** Translates ioredis errors into messages for operators. */
function describeFailure(error: unknown): string {
  if (isCommandTimeout(error)) return 'no answer in time';
  const reason = reasonOf(error);
  return reason.includes('maxRetriesPerRequest') ? 'the connection broke' : reason;
}
