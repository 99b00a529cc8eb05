// Finds the clients that would abandon their commands when a new leader is announced. A client
// listens on one connection, often to another member, and sends commands on others. Only the name
// of its library links them.
//
//   library     subscribes to                  at the announcement
//   ioredis     +switch-master, if configured  closes its connection, and resends
//   go-redis    +switch-master                 closes its connections, and resends
//   node-redis  patterns, among them +slave    asks for the master, closes, and resends
//   Jedis       +switch-master                 replaces its pool; running commands finish
//   Lettuce     the pattern *                  reloads the topology; running commands finish

import type { Client } from '../client.js';
import type { Server } from '../server.js';
import { PubSub } from './pubsub.js';

export const SWITCH_MASTER = '+switch-master';
export const NEW_REPLICA = '+slave';
/** Starts both the request and the report. */
export const LEAVERS_REPORT = 'leaving-libraries ';

export type LibraryFilter = (client: Pick<Client, 'metadata'>) => boolean;

/** The libraries of this node's listeners that leave. An empty name is an unknown library. */
export function leaversReport(server: Server): string {
  const pubSub = PubSub.of(server);
  const listeners = [...pubSub.subscribersOf('channels', SWITCH_MASTER)];
  const libraries = new Set(listeners.map(({ metadata }) => metadata.library));
  libraries.delete('jedis');
  if (pubSub.subscribersOf('patterns', NEW_REPLICA).size > 0) libraries.add('node-redis');
  return LEAVERS_REPORT + JSON.stringify([...libraries]);
}

/** True if a client of any member listens in a way that may make it leave. */
export function hasFailoverListeners(server: Server): boolean {
  const pubSub = PubSub.of(server);
  return pubSub.countOf('channels', SWITCH_MASTER) + pubSub.countOf('patterns', NEW_REPLICA) > 0;
}

/** Selects the connections that may leave; null if none will. When in doubt, a connection does. */
export async function findLeavers({ group }: Server): Promise<LibraryFilter | null> {
  const reports = await group.reports.ask(LEAVERS_REPORT);
  const libraries = new Set<string>();
  for (const id of [group.status().nodeId, ...group.peerRuns().keys()]) {
    const report = reports.get(id);
    if (!report?.startsWith(LEAVERS_REPORT)) return ({ metadata }) => !metadata.isHeliosProgram;
    for (const name of JSON.parse(report.slice(LEAVERS_REPORT.length))) libraries.add(name);
  }
  if (libraries.size === 0) return null;
  // A library can be told not to name its data connections.
  libraries.add('');
  return ({ metadata }) => libraries.has(metadata.library) && !metadata.isHeliosProgram;
}
