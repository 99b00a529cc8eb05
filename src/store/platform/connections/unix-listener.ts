// Accepts client connections on a Unix socket.

import { chmodSync } from 'node:fs';
import { createServer } from 'node:net';
import { resolve } from 'node:path';
import { limitClients, RESP_REFUSAL } from '../../../platform/network/descriptors.js';
import { listenOnPath } from '../../../platform/network/local-socket.js';
import { type Connection, type Listener, SocketConnection } from '../../../platform/network/net.js';

/** With `mode` 0 the umask applies. close() removes the socket file. Rejects with E_LISTEN. */
export async function listenUnix(
  path: string,
  mode: number,
  accept: (connection: Connection) => void,
): Promise<Listener> {
  // The form in which Redis shows both ends of such a connection.
  const address = `${resolve(path)}:0`;
  const server = createServer({ allowHalfOpen: true }, (socket) =>
    accept(new SocketConnection(socket, address, address)),
  );
  await listenOnPath(limitClients(server, RESP_REFUSAL), path, { isPublic: false });
  if (mode !== 0) chmodSync(path, mode);
  return { host: path, port: 0, close: () => new Promise((done) => server.close(() => done())) };
}
