// The limit on the size of the data that is in force.

import type { Server } from '../server.js';

/** The lower of maxmemory and the hard limit, in the bytes of Keyspace.bytes. */
export function effectiveMaxmemory({
  settings,
  group,
}: Pick<Server, 'settings' | 'group'>): number {
  const { maxmemory } = settings.values;
  const { hardLimit } = group.capacities;
  return maxmemory === 0 ? hardLimit : Math.min(maxmemory, hardLimit);
}
