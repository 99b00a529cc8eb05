// Asks store nodes on connections of their own, where no slow command is ahead of the question.

import type { Redis } from 'ioredis';
import { reasonOf } from '../../base/errors.js';
import { type InfoReply, parseInfo } from '../../base/protocol/info-reply.js';
import type { Clock } from '../../platform/time/clock.js';
import { TIMES } from '../calls/times.js';
import { readLine } from './challenge.js';
import { type StoreClient, type StoreClients, waitForReady } from './store-clients.js';
import type { StoreHost } from './store-url.js';

/** Empty if the node does not say, as for a user who may not run INFO. */
export async function infoOf(node: Redis, section: string): Promise<InfoReply> {
  return parseInfo(await node.info(section).catch(() => ''));
}

/** `OK` if this is a Helios node that can serve writes. Otherwise the error. */
export function readinessOf(node: Redis): Promise<string> {
  return node.call('raft.ready').then(String, reasonOf);
}

/** After a failed attempt, the client would look up the hosts and try the next one. */
function withOneAttempt(node: Redis): Redis {
  const { retryStrategy = null } = node.options;
  node.options.retryStrategy = () => null;
  return node.once('ready', () => (node.options.retryStrategy = retryStrategy));
}

export class NodeProbes {
  isClosed = false;
  readonly #clients: StoreClients;
  readonly #clock: Clock;
  readonly #current: (() => StoreClient) | undefined;
  /** The function that closes each open probe. */
  readonly #open = new Set<() => void>();

  /** A probe that has become the store's `current` client stays open. */
  constructor(clients: StoreClients, clock: Clock, current?: () => StoreClient) {
    this.#clients = clients;
    this.#clock = clock;
    this.#current = current;
  }

  /** Rejects with the cause if the connection or the login fails. */
  ask<T>(host: StoreHost, question: (node: Redis) => Promise<T>): Promise<T> {
    return this.use(() => withOneAttempt(this.#clients.single(host)), question);
  }

  /** Like ask(), for any client. */
  async use<Client extends StoreClient, T>(
    open: () => Client,
    question: (client: Client) => Promise<T>,
  ): Promise<T> {
    if (this.isClosed) throw new Error('the store is closed');
    const client = open();
    let cause: unknown;
    client.on('error', (error: unknown) => (cause ??= error));
    const close = (): void => {
      const isOpen = this.#open.delete(close) && client.status !== 'end';
      if (isOpen && client !== this.#current?.()) client.disconnect();
    };
    this.#open.add(close);
    try {
      if (await waitForReady(client, this.#clock, TIMES.connect)) return await question(client);
      throw cause ?? new Error('no answer in time');
    } finally {
      close();
    }
  }

  /** Asks without logging in, so that an unrelated server never receives the password. */
  async isReadyWithoutLogin(host: StoreHost): Promise<boolean> {
    if (this.isClosed) return false;
    try {
      const socket = this.#clients.dial(host);
      const close = (): void => {
        this.#open.delete(close);
        socket.destroy();
      };
      this.#open.add(close);
      socket.setTimeout(this.#clients.connectTimeoutMs, close).write('RAFT.READY\r\n');
      return (await readLine(socket).finally(close)) === '+OK';
    } catch {
      return false;
    }
  }

  close(): void {
    this.isClosed = true;
    for (const close of this.#open) close();
  }
}
