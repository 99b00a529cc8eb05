// The context of a subcommand: connections to the cluster, and the terminal.

import type { ConnectionOptions } from 'node:tls';
import { reasonOf } from '../../base/errors.js';
import { hasErrorCode, type NotExecutedCode } from '../../base/protocol/error-replies.js';
import { parseInfo } from '../../base/protocol/info-reply.js';
import { callPathOf } from '../../client/calls/call-path.js';
import { discoverNodes, usableHosts } from '../../client/connection/discovery.js';
import { isCommandTimeout, Store } from '../../client/connection/store.js';
import {
  describeStore,
  discoverySecretProblem,
  type StoreAddress,
  splitSecrets,
} from '../../client/connection/store-url.js';
import type { JobStore } from '../../client/jobs/store.js';
import { silentLogger } from '../../observe/logger.js';
import { systemClock } from '../../platform/time/clock.js';
import { pause } from '../../platform/time/deadline.js';
import { CliError, NodeTimeoutError, UnreachableError } from './errors.js';
import {
  type CommandWords,
  type NodeAddress,
  NodeClient,
  type NodeCredentials,
} from './node-client.js';
import type { Terminal } from './terminal.js';

const CONNECT_TIMEOUT_MS = 5_000;
const LOOKUP_RETRY_MS = 100;
const PROGRESS_GAP_MS = 1_000;
/** Errors after which the command was not executed and another node may succeed. */
const FAILOVER_CODES: readonly NotExecutedCode[] = [
  'CLUSTERDOWN',
  'LOADING',
  'MASTERDOWN',
  'READONLY',
];

export class CliSession {
  readonly terminal: Terminal;
  readonly isJson: boolean;
  readonly access: NodeCredentials;
  /** Loads the TLS files given on the command line. Throws CliError. */
  readonly certificates: () => ConnectionOptions;
  /** From the profile. */
  listsSecretFile: string | undefined;
  /** The options that name a cluster, for a subcommand that finds its cluster in another way. */
  namedCluster: Readonly<Partial<Record<'profile' | 'url' | 'host', string>>> = {};
  readonly #address: StoreAddress;
  #hosts: readonly NodeAddress[];
  #client: NodeClient | null = null;
  #store: Store | null = null;
  #lastProgressAt = 0;

  constructor(
    terminal: Terminal,
    isJson: boolean,
    at: StoreAddress,
    certificates: () => ConnectionOptions,
  ) {
    this.terminal = terminal;
    this.isJson = isJson;
    this.certificates = certificates;
    const { username, password } = at;
    const discoverySecrets =
      at.discoveryNames === undefined ? [] : splitSecrets(terminal.env.STORE_DISCOVERY_SECRET);
    this.access = { username, password, tls: at.tls ? certificates() : null, discoverySecrets };
    this.#hosts = at.hosts;
    this.#address = at;
  }

  /** The nodes that the user has named, or that discovery has found. */
  get hosts(): readonly NodeAddress[] {
    return this.#hosts;
  }

  /** Creates a session with the same credentials for other hosts. */
  at(hosts: readonly NodeAddress[]): CliSession {
    const address = { ...this.#address, hosts };
    return new CliSession(this.terminal, this.isJson, address, this.certificates);
  }

  /** Runs `action` again at another shard if that shard owns its key. */
  async atKeyOwner<Reply>(action: (shard: CliSession) => Promise<Reply>): Promise<Reply> {
    try {
      return await action(this);
    } catch (error) {
      const [, host, port] = /^MOVED \d+ (.+):(\d+)$/.exec(reasonOf(error)) ?? [];
      if (host === undefined) throw error;
      const owner = this.at([{ host, port: Number(port) }]);
      return action(owner).finally(() => owner.close());
    }
  }

  readonly variable = (name: string): string | undefined => this.terminal.env[name];

  /** Sends a command to the first reachable node. Fails over once if that node is not ready. */
  ask(words: CommandWords, withinMs?: number): Promise<unknown> {
    return this.#withFailover((client) => client.ask(words, withinMs));
  }

  /** Like ask(), but returns binary replies. */
  askBytes(words: CommandWords): Promise<Buffer | null> {
    return this.#withFailover((client) => client.askBytes(words));
  }

  async #withFailover<Reply>(ask: (client: NodeClient) => Promise<Reply>): Promise<Reply> {
    const client = await this.connected();
    try {
      return await ask(client);
    } catch (error) {
      const isLost = error instanceof UnreachableError;
      if (isLost) this.#disconnect(client);
      const rest = this.#hosts.slice(this.#hosts.indexOf(client.at) + 1);
      if (isLost || rest.length === 0 || !hasErrorCode(error, ...FAILOVER_CODES)) throw error;
      this.#disconnect(client);
      this.#client = await this.#connectToFirst(rest);
      return await ask(this.#client);
    }
  }

  /** The connection to the first node that can be reached. */
  async connected(): Promise<NodeClient> {
    const problem = discoverySecretProblem(this.#address, this.access.discoverySecrets ?? []);
    if (problem !== null) throw new CliError(`STORE_DISCOVERY_SECRET ${problem}`);
    if (this.#hosts.length === 0) this.#hosts = await this.#discover();
    this.#client ??= await this.#connectToFirst(this.#hosts);
    return this.#client;
  }

  async #discover(): Promise<NodeAddress[]> {
    const { discoveryNames: names } = this.#address;
    if (names === undefined) return [];
    const { discoverySecrets: secrets = [], tls } = this.access;
    const deadline = systemClock.monotonic() + CONNECT_TIMEOUT_MS;
    for (;;) {
      try {
        return usableHosts(await discoverNodes({ names, secrets, tls }));
      } catch (error) {
        await pause(systemClock, LOOKUP_RETRY_MS);
        if (systemClock.monotonic() < deadline) continue;
        throw new CliError(
          `no nodes found for ${describeStore(this.#address)}: ${reasonOf(error)}`,
        );
      }
    }
  }

  /** The database that store() uses. */
  get db(): number {
    return this.#address.db;
  }

  /** A connection with automatic failover and retries, for idempotent queue scripts. */
  async store(): Promise<JobStore> {
    return callPathOf(await this.storeConnection()).forTools;
  }

  /** The connection below store(), which repeats nothing. */
  async storeConnection(): Promise<Store> {
    if (this.#store !== null) return this.#store;
    const client = await this.connected();
    const hosts = [client.at, ...this.#hosts.filter((at) => at !== client.at)];
    const info = parseInfo(await client.ask(['INFO']));
    // An unsharded Helios node serves all keys, even with `cluster-enabled`.
    const cluster = info.cluster_enabled === '1' && info.server_name !== 'helios';
    const { tls, discoverySecrets = [] } = this.access;
    this.#store = new Store({
      address: { ...this.#address, hosts },
      discoverySecrets,
      cluster,
      commandTimeoutMs: CONNECT_TIMEOUT_MS,
      tls: {
        ca: pemText(tls?.ca),
        cert: pemText(tls?.cert),
        key: pemText(tls?.key),
        verify: tls?.rejectUnauthorized ?? true,
      },
      clientName: 'helios-cli',
      clock: systemClock,
      log: silentLogger,
      observe: () => {},
    });
    if (await this.#store.waitUntilUp(CONNECT_TIMEOUT_MS)) return this.#store;
    throw new UnreachableError(`${client.address} cannot be reached any more`, false);
  }

  /** Prints a progress line at most once per second, and only on a terminal. */
  progress(line: string): void {
    const now = Date.now();
    if (!this.terminal.isScreen || this.isJson || now - this.#lastProgressAt < PROGRESS_GAP_MS)
      return;
    this.#lastProgressAt = now;
    this.terminal.error(line);
  }

  close(): void {
    this.#client?.close();
    this.#store?.close();
  }

  #disconnect(client: NodeClient): void {
    client.close();
    this.#client = null;
  }

  async #connectToFirst(hosts: readonly NodeAddress[]): Promise<NodeClient> {
    const failures: Error[] = [];
    for (const at of hosts) {
      const client = new NodeClient(at, this.access, CONNECT_TIMEOUT_MS);
      try {
        await client.connect();
        return client;
      } catch (error) {
        client.close();
        failures.push(error as Error);
      }
    }
    throw new CliError(failures.map(reasonOf).join('\n'), { cause: new AggregateError(failures) });
  }
}

/** True if the error or any of its causes is a timeout. */
export function isTimeout(error: unknown): boolean {
  if (error instanceof NodeTimeoutError || isCommandTimeout(error)) return true;
  if (error instanceof AggregateError) return error.errors.some(isTimeout);
  return error instanceof Error && isTimeout(error.cause);
}

function pemText(file: unknown): string | undefined {
  return file === undefined ? undefined : String(file);
}
