// The clients through which requests reach the data: one for each HTTP connection and user, so that
// the requests of a connection run in order and count as one client.

import type { HttpConnection } from '../platform/http.js';
import type { Login } from '../store/server/client.js';
import type { RespServer } from '../store/server/connection/resp-server.js';
import { DataClient } from './data-client.js';

export class DataClients {
  readonly #server: RespServer;
  readonly #open = new WeakMap<HttpConnection, DataClient>();

  constructor(server: RespServer) {
    this.#server = server;
  }

  of(connection: HttpConnection, login: Login): DataClient {
    const found = this.#open.get(connection);
    const { readLevel } = this.#server.settings.values;
    if (found?.readLevel === readLevel && !found.ended && isSame(found.login, login)) return found;
    found?.end();
    const made = new DataClient(this.#server, connection.remote, login);
    this.#open.set(connection, made);
    if (found === undefined) connection.onClose(() => this.#open.get(connection)?.disconnect());
    return made;
  }
}

function isSame(a: Login, b: Login): boolean {
  return a.user === b.user && a.givenHash === b.givenHash;
}
