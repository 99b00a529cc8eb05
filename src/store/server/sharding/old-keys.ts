// Deletes the keys of slots that belong to another group: they have moved there, or a move to here
// was given up. No command sees them any more. Until they are gone the slots cannot come here.

import { formatSlots, keySlot } from '../../../base/key-slot.js';
import { pause } from '../../../platform/deadline.js';
import type { ShardsHost } from './host.js';

/** Keys looked at, and keys deleted by an entry, before others have their turn. */
const LOOKED_AT = 2000;
const DELETED = 200;

export async function deleteOldKeys(groups: ShardsHost): Promise<void> {
  const { server, slots } = groups;
  const old = slots.old;
  const stamp = slots.arrivalStamp(old);
  const { databases } = server.group.machine.keyspace;
  const tables = databases.map(({ table }) => table);
  let found = 0;
  for (const [index, table] of tables.entries()) {
    let keys: string[] = [];
    // A key keeps its place, whatever else changes.
    for (let at = 0; at < table.slotCount; at++) {
      const key = table.keyAt(at);
      if (key !== undefined && old.has(keySlot(key))) keys.push(key);
      if (at % LOOKED_AT === LOOKED_AT - 1) await pause(server.clock, 1);
      if (keys.length < DELETED) continue;
      found += keys.length;
      await groups.write('delete', String(index), ...keys);
      keys = [];
      if (!groups.leads) return;
    }
    found += keys.length;
    if (keys.length > 0) await groups.write('delete', String(index), ...keys);
  }
  // Only a look at everything that finds nothing proves that nothing is left.
  const isSame = databases.every(({ table }, index) => table === tables[index]);
  if (found === 0 && isSame && groups.leads) await groups.write('deleted', formatSlots(old), stamp);
}
