// State that a feature keeps for each server, and creates on first use.

import type { Server } from './server.js';

export function perServer<T extends object>(create: (server: Server) => T): (server: Server) => T {
  const byServer = new WeakMap<Server, T>();
  return (server) => {
    if (!byServer.has(server)) byServer.set(server, create(server));
    return byServer.get(server)!;
  };
}
