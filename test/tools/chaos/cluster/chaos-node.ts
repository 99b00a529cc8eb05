// One daemon at its address in the test network, with a connection from the test to it.

import { join } from 'node:path';
import { parseInfo } from '../../../../src/base/protocol/info-reply.js';
import { Daemon, type DaemonOptions, memberFlags } from '../../../harness/daemon.js';
import { type Reply, RespClient } from '../../../harness/resp-client.js';
import type { Network } from './network.js';

export interface ChaosNodeSpec {
  readonly number: number;
  readonly network: Network;
  /** Has the node's data directory and log. */
  readonly directory: string;
  readonly port: number;
  readonly raftPort: number;
}

const CALL_MS_MAX = 3000;

export class ChaosNode extends Daemon {
  readonly number: number;
  readonly host: string;
  #control: RespClient | null = null;

  constructor(
    { number, network, directory, port, raftPort }: ChaosNodeSpec,
    flags: readonly string[],
    { command = [], env = {} }: DaemonOptions,
  ) {
    const id = `node-${number}`;
    const host = network.addressOf(number);
    const place = { id, port, raftPort, dataDir: join(directory, id) };
    const options = { env, command: [...network.prefix(number), ...command] };
    super(place, [...memberFlags(place, host), ...flags], options);
    this.number = number;
    this.host = host;
  }

  get raftAddress(): string {
    return `${this.host}:${this.raftPort}`;
  }

  /** Sends one command on the test's own connection. Rejects with ServerError or NoAnswer. */
  async ask(...command: string[]): Promise<Reply> {
    if (this.#control === null || !this.#control.usable) {
      this.#control = await RespClient.connect(this.host, this.port, CALL_MS_MAX);
    }
    return this.#control.call(command);
  }

  /** The fields of INFO raft. */
  async raftInfo(): Promise<Record<string, string>> {
    return parseInfo(String(await this.ask('INFO', 'raft')));
  }
}
