// Keeps one DataClient per HTTP connection and user, so that a connection's requests run in order
// and count as one client.

import type { HttpConnection } from '../platform/http/http.js';
import type { Login } from '../store/server/client.js';
import type { RespServer } from '../store/server/connection/resp-server.js';
import { DataClient } from './data-client.js';

export class DataClients {
  readonly #server: RespServer;
  readonly #byConnection = new WeakMap<HttpConnection, DataClient>();

  constructor(server: RespServer) {
    this.#server = server;
  }

  of(connection: HttpConnection, login: Login): DataClient {
    const found = this.#byConnection.get(connection);
    const { readLevel } = this.#server.settings.values;
    if (found?.readLevel === readLevel && !found.ended && isSameLogin(found.login, login))
      return found;
    found?.end();
    const created = new DataClient(this.#server, connection.remote, login);
    this.#byConnection.set(connection, created);
    if (found === undefined) connection.onClose(() => this.#forget(connection));
    return created;
  }

  /** A handler that is still running may ask for a client again, which then closes at once. */
  #forget(connection: HttpConnection): void {
    this.#byConnection.get(connection)?.disconnect();
    this.#byConnection.delete(connection);
  }
}

function isSameLogin(a: Login, b: Login): boolean {
  return a.user === b.user && a.givenHash === b.givenHash;
}
