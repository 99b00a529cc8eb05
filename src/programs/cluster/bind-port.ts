// Reserves a port by listening on it.

import { createServer, type Server } from 'node:net';

/** A listening server, or why the port cannot be used. */
export function bindPort(host: string, port: number): Promise<Server | string> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once('error', (error: NodeJS.ErrnoException) => {
      resolve(error.code === 'EADDRINUSE' ? 'it is taken' : (error.code ?? error.message));
    });
    server.listen({ host, port }, () => resolve(server));
  });
}
