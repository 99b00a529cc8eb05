// An in-process client that runs commands as the node and reconnects on demand. Job queues use it.

import type { RedisClient } from '../client/jobs/store.js';
import type { Argument, DataReply } from '../store/resp/pipeline.js';
import type { RespServer } from '../store/server/connection/resp-server.js';
import { DataClient } from './data-client.js';

export class InternalClient implements RedisClient {
  readonly #server: RespServer;
  #client: DataClient | null = null;

  constructor(server: RespServer) {
    this.#server = server;
  }

  call(command: string, ...args: readonly Argument[]): Promise<DataReply> {
    return this.#ensureConnected().call(command, ...args);
  }

  getBuffer(key: string): Promise<Buffer | null> {
    return this.#ensureConnected().bytes('get', key);
  }

  duplicate(): InternalClient {
    return new InternalClient(this.#server);
  }

  /** Fails pending commands. The next command reconnects. */
  disconnect(): void {
    this.#client?.disconnect();
  }

  /** This client emits no events: errors reject the commands. */
  on(): this {
    return this;
  }

  #ensureConnected(): DataClient {
    const { readLevel } = this.#server.settings.values;
    if (this.#client?.readLevel === readLevel && !this.#client.ended) return this.#client;
    this.#client?.end();
    const login = { user: this.#server.access.users.node, givenHash: '' };
    this.#client = new DataClient(this.#server, '127.0.0.1:0', login);
    return this.#client;
  }
}
