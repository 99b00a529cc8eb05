// The memory limits that are in force.

import type { AtlasValues } from '../../settings/atlas-settings.js';
import type { Server } from '../server.js';

/** What a deleted key leaves in the columns of its table, the expiry queue and a snapshot. */
const FREE_SLOT_BYTES = 32;
/** Free slots up to this share of the hard limit fit into the memory beside the data. */
const UNCOUNTED_SLOTS_SHARE = 1 / 8;
/** New keys reuse free slots, so some room must remain for them. */
const ROOM_SHARE_MIN = 1 / 64;

/** The memory that this process may use, in bytes. */
export function processMemoryLimit({ settings, instruments }: Server): number {
  return settings.values.memoryLimit || instruments.process.totalMemory;
}

/** The lower of maxmemory and the hard limit less free key slots, in Keyspace.bytes. */
export function effectiveMaxmemory({
  settings,
  group,
}: Pick<Server, 'settings' | 'group'>): number {
  const { maxmemory } = settings.values;
  const { hardLimit } = group.capacities;
  const slotBytes = FREE_SLOT_BYTES * group.machine.keyspace.freeSlotCount;
  const counted = Math.max(0, slotBytes - UNCOUNTED_SLOTS_SHARE * hardLimit);
  const room = Math.floor(Math.max(hardLimit - counted, ROOM_SHARE_MIN * hardLimit));
  return maxmemory === 0 ? room : Math.min(maxmemory, room);
}

/** The memory that this node can spare for client buffers; always enough for one command. */
export function clientBudgetBytes({ group, settings }: Server): number {
  return Math.max(group.capacities.own, 2 * settings.values.clientQueryBufferLimit);
}

/** The limit on all client buffers: the configured one, unless the node is too small for it. */
export function effectiveClientMemoryLimit(server: Server): number {
  const configured = clientMemoryLimit(server.settings.values);
  return Number.isFinite(configured) ? Math.min(configured, clientBudgetBytes(server)) : configured;
}

/** The configured maxmemory-clients in bytes; Infinity for no limit. */
export function clientMemoryLimit({ maxmemoryClients: limit, maxmemory }: AtlasValues): number {
  const bytes = limit >= 0 ? limit : Math.floor((maxmemory * -limit) / 100);
  return bytes === 0 ? Number.POSITIVE_INFINITY : bytes;
}
