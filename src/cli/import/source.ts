// The control connection to a source server: everything except the replication stream.

import { setTimeout as pause } from 'node:timers/promises';
import { hasErrorCode, isErrorReply } from '../../base/protocol/error-replies.js';
import { type InfoReply, parseInfo } from '../../base/protocol/info-reply.js';
import { formatEndpoint } from '../../config/endpoint.js';
import { CliError, UnreachableError } from '../frame/errors.js';
import {
  type CommandWords,
  type NodeAddress,
  NodeClient,
  type NodeCredentials,
} from '../frame/node-client.js';
import { configNumber } from './info.js';

const CONNECT_TIMEOUT_MS = 5_000;
/** How long the source may be busy with a script. */
const BUSY_MS_MAX = 60_000;
const RETRY_MS = 100;

export const SCAN_HINT = 'To import without replication, stop all writers and use --scan.';

export class Source {
  readonly at: NodeAddress;
  readonly access: NodeCredentials;
  readonly address: string;
  #client: NodeClient | null = null;
  #runId: string | undefined;
  #isClosed = false;

  constructor(at: NodeAddress, access: NodeCredentials) {
    this.at = at;
    this.access = access;
    this.address = formatEndpoint(at);
  }

  /**
   * Runs idempotent `work`, one call at a time. Reconnects once if the connection is lost, since
   * the source's `timeout` closes it during a long copy.
   */
  async withClient<Result>(work: (client: NodeClient) => Promise<Result>): Promise<Result> {
    const until = Date.now() + BUSY_MS_MAX;
    for (;;) {
      if (this.#isClosed) throw new CliError(`the connection to ${this.address} is closed`);
      const isNew = this.#client === null;
      const client = this.#client ?? new NodeClient(this.at, this.access, CONNECT_TIMEOUT_MS);
      this.#client = client;
      try {
        if (isNew) await client.connect();
        return await work(client);
      } catch (error) {
        if (error instanceof UnreachableError) {
          client.close();
          this.#client = null;
          if (isNew) throw new CliError(error.message);
        } else if (isErrorReply(error) && hasErrorCode(error, 'BUSY') && Date.now() < until) {
          await pause(RETRY_MS);
        } else {
          throw error;
        }
      }
    }
  }

  /** Rejects with a CliError that names this server and the command. */
  ask(words: CommandWords): Promise<unknown> {
    return this.withClient((client) => client.ask(words)).catch((error: unknown) => {
      if (!isErrorReply(error)) throw error;
      throw new CliError(`${this.address} refuses ${words[0]}: ${error.message}`, { cause: error });
    });
  }

  async info(): Promise<InfoReply> {
    return parseInfo(await this.ask(['INFO']));
  }

  /** How often each command has run. It is empty if the server does not report that. */
  async commandCalls(): Promise<ReadonlyMap<string, number>> {
    const reply = await this.withClient((client) => client.ask(['INFO', 'commandstats'])).catch(
      (error: unknown) => {
        if (!isErrorReply(error)) throw error;
      },
    );
    const rows = String(reply).matchAll(/^cmdstat_([^:]+):calls=(\d+)/gm);
    return new Map(Array.from(rows, ([, name, calls]) => [name!.toLowerCase(), Number(calls)]));
  }

  async setting(name: string): Promise<number> {
    const value = configNumber(await this.ask(['CONFIG', 'GET', name]));
    if (value === null) throw new CliError(`${this.address} does not have the parameter ${name}`);
    return value;
  }

  /** Rejects unless the user may DUMP every key. Only `~*` matches the empty key. */
  async checkDump(): Promise<void> {
    await this.ask(['DUMP', '']).catch((error: Error) => {
      // Cluster nodes check permissions before they redirect.
      if (!hasErrorCode(error.cause, 'MOVED')) throw error;
    });
  }

  /** The replication offset. Rejects after a failover, or a restart since the first call. */
  async offset(): Promise<number> {
    const { role, run_id, master_repl_offset } = await this.info();
    this.#runId ??= run_id;
    if (run_id !== this.#runId) throw new CliError(`${this.address} restarted: repeat the command`);
    if (role === 'master') return Number(master_repl_offset);
    throw new CliError(`${this.address} is no longer the primary: use the new primary`);
  }

  close(): void {
    this.#isClosed = true;
    this.#client?.close();
  }
}
