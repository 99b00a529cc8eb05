// The memory limits that are in force.

import type { Server } from '../server.js';

/** The memory that this process may use, in bytes. */
export function processMemoryLimit({ settings, instruments }: Server): number {
  return settings.values.memoryLimit || instruments.process.totalMemory;
}

/** The lower of maxmemory and the hard limit, in the bytes of Keyspace.bytes. */
export function effectiveMaxmemory({
  settings,
  group,
}: Pick<Server, 'settings' | 'group'>): number {
  const { maxmemory } = settings.values;
  const { hardLimit } = group.capacities;
  return maxmemory === 0 ? hardLimit : Math.min(maxmemory, hardLimit);
}
