// A client that works for the node itself, not for a user, and connects again if it has to. The
// queues use it.

import type { RedisClient } from '../client/jobs/store.js';
import type { RespServer } from '../store/server/connection/resp-server.js';
import { DataClient, type DataReply } from './data-client.js';
import type { Argument } from './exchange.js';

export class OwnClient implements RedisClient {
  readonly #server: RespServer;
  #client: DataClient | null = null;

  constructor(server: RespServer) {
    this.#server = server;
  }

  call(command: string, ...args: readonly Argument[]): Promise<DataReply> {
    return this.#connected().call(command, ...args);
  }

  getBuffer(key: string): Promise<Buffer | null> {
    return this.#connected().bytes('get', key);
  }

  duplicate(): OwnClient {
    return new OwnClient(this.#server);
  }

  /** Commands without an answer fail. The next one connects again. */
  disconnect(): void {
    this.#client?.disconnect();
  }

  /** Errors are those of the commands. */
  on(): this {
    return this;
  }

  #connected(): DataClient {
    const { readLevel } = this.#server.settings.values;
    if (this.#client?.readLevel === readLevel && !this.#client.ended) return this.#client;
    this.#client?.end();
    this.#client = this.#connect();
    return this.#client;
  }

  #connect(): DataClient {
    const { access } = this.#server;
    const login = { user: access.users.node, givenHash: '' };
    return new DataClient(this.#server, '127.0.0.1:0', login);
  }
}
