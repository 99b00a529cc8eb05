// What a subcommand works with: the nodes that the command line names, and the terminal.

import type { ConnectionOptions } from 'node:tls';
import { reasonOf } from '../../base/errors.js';
import { discoverNodes, usableHosts } from '../../client/connection/discovery.js';
import { Store } from '../../client/connection/store.js';
import {
  describeStore,
  discoverySecretProblem,
  type StoreAddress,
  secretsIn,
} from '../../client/connection/store-url.js';
import { silentLogger } from '../../observe/logger.js';
import { systemClock } from '../../platform/clock.js';
import { pause } from '../../platform/deadline.js';
import { CliError, UnreachableError } from './errors.js';
import { type NodeAddress, NodeClient, type NodeCredentials, type Words } from './node-client.js';
import type { Terminal } from './terminal.js';

const CONNECT_MS = 5_000;
const LOOKUP_PAUSE_MS = 100;
const PROGRESS_MS = 1_000;
/** Errors of a node that has done nothing, and that another one may not have. */
const ASK_ANOTHER = /^(?:CLUSTERDOWN|LOADING|MASTERDOWN|READONLY) /;

export class CliSession {
  readonly terminal: Terminal;
  readonly isJson: boolean;
  readonly access: NodeCredentials;
  /** What the command line says about certificates. Throws CliError. */
  readonly certificates: () => ConnectionOptions;
  readonly #address: StoreAddress;
  #hosts: readonly NodeAddress[];
  #client: NodeClient | null = null;
  #store: Store | null = null;
  #toldAt = 0;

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
      at.discoveryNames === undefined ? [] : secretsIn(terminal.env.STORE_DISCOVERY_SECRET);
    this.access = { username, password, tls: at.tls ? certificates() : null, discoverySecrets };
    this.#hosts = at.hosts;
    this.#address = at;
  }

  /** The same at other nodes. */
  at(hosts: readonly NodeAddress[]): CliSession {
    const address = { ...this.#address, hosts };
    return new CliSession(this.terminal, this.isJson, address, this.certificates);
  }

  /** The value of an environment variable. */
  readonly variable = (name: string): string | undefined => this.terminal.env[name];

  /**
   * Asks the first node that can be reached, and the next one if that cannot serve clients now.
   */
  ask(words: Words, withinMs?: number): Promise<unknown> {
    return this.#askBy((client) => client.ask(words, withinMs));
  }

  /** The same for a reply that may be no text. */
  askBytes(words: Words): Promise<Buffer | null> {
    return this.#askBy((client) => client.askBytes(words));
  }

  async #askBy<Reply>(ask: (client: NodeClient) => Promise<Reply>): Promise<Reply> {
    const client = await this.connected();
    try {
      return await ask(client);
    } catch (error) {
      const isLost = error instanceof UnreachableError;
      if (isLost) this.#drop(client);
      const rest = this.#hosts.slice(this.#hosts.indexOf(client.at) + 1);
      if (isLost || rest.length === 0 || !ASK_ANOTHER.test((error as Error).message)) throw error;
      this.#drop(client);
      this.#client = await this.#first(rest);
      return await ask(this.#client);
    }
  }

  /** The connection to the first node that can be reached. */
  async connected(): Promise<NodeClient> {
    const problem = discoverySecretProblem(this.#address, this.access.discoverySecrets ?? []);
    if (problem !== null) throw new CliError(`STORE_DISCOVERY_SECRET ${problem}`);
    if (this.#hosts.length === 0) this.#hosts = await this.#discover();
    this.#client ??= await this.#first(this.#hosts);
    return this.#client;
  }

  async #discover(): Promise<NodeAddress[]> {
    const { discoveryNames: names } = this.#address;
    if (names === undefined) return [];
    const { discoverySecrets: secrets = [], tls } = this.access;
    const deadline = systemClock.monotonic() + CONNECT_MS;
    for (;;) {
      try {
        return usableHosts(await discoverNodes({ names, secrets, tls }));
      } catch (error) {
        await pause(systemClock, LOOKUP_PAUSE_MS);
        if (systemClock.monotonic() < deadline) continue;
        throw new CliError(
          `no nodes found for ${describeStore(this.#address)}: ${reasonOf(error)}`,
        );
      }
    }
  }

  /** For queues, whose steps may be repeated: it follows the nodes that answer. */
  async store(): Promise<Store> {
    if (this.#store !== null) return this.#store;
    const client = await this.connected();
    const hosts = [client.at, ...this.#hosts.filter((at) => at !== client.at)];
    const info = String(await client.ask(['INFO']));
    // With `cluster-enabled` every member of Helios serves all keys all the same.
    const cluster = /^cluster_enabled:1/m.test(info) && !/^server_name:helios/m.test(info);
    const { tls, discoverySecrets = [] } = this.access;
    this.#store = new Store({
      address: { ...this.#address, hosts },
      discoverySecrets,
      cluster,
      commandTimeoutMs: CONNECT_MS,
      tls: {
        ca: pem(tls?.ca),
        cert: pem(tls?.cert),
        key: pem(tls?.key),
        verify: tls?.rejectUnauthorized ?? true,
      },
      clientName: 'helios-cli',
      clock: systemClock,
      log: silentLogger,
      observe: () => {},
    });
    if (await this.#store.waitUntilUp(CONNECT_MS)) return this.#store;
    throw new UnreachableError(`${client.address} cannot be reached any more`, false);
  }

  /** Tells how far long work is, if somebody looks, and not too often. */
  progress(line: string): void {
    const now = Date.now();
    if (!this.terminal.isScreen || this.isJson || now - this.#toldAt < PROGRESS_MS) return;
    this.#toldAt = now;
    this.terminal.error(line);
  }

  close(): void {
    this.#client?.close();
    this.#store?.close();
  }

  #drop(client: NodeClient): void {
    client.close();
    this.#client = null;
  }

  async #first(hosts: readonly NodeAddress[]): Promise<NodeClient> {
    const failures: string[] = [];
    for (const at of hosts) {
      const client = new NodeClient(at, this.access, CONNECT_MS);
      try {
        await client.connect();
        return client;
      } catch (error) {
        client.close();
        failures.push((error as Error).message);
      }
    }
    throw new CliError(failures.join('\n'));
  }
}

function pem(file: unknown): string | undefined {
  return file === undefined ? undefined : String(file);
}
