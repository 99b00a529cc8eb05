// Deletes the keys that remain after an outgoing migration or an aborted incoming one. They are
// invisible to commands, and their slots cannot migrate here until they are deleted.

import { formatSlots, keySlot } from '../../../base/protocol/key-slot.js';
import { pause } from '../../../platform/time/deadline.js';
import type { ShardsHost } from './host.js';

/** Keys scanned before yielding to the event loop, and keys deleted per log entry. */
const SCAN_BATCH = 2000;
const DELETE_BATCH = 200;

export async function deleteOldKeys(host: ShardsHost): Promise<void> {
  const { server, slots } = host;
  const old = slots.old;
  const stamp = slots.arrivalStamp(old);
  const { databases } = server.group.machine.keyspace;
  const tables = databases.map(({ table }) => table);
  let found = 0;
  for (const [index, table] of tables.entries()) {
    let keys: string[] = [];
    for (const at of table.walk()) {
      const key = table.keyAt(at);
      if (key !== undefined && old.has(keySlot(key))) keys.push(key);
      if (at % SCAN_BATCH === SCAN_BATCH - 1) await pause(server.clock, 1);
      if (keys.length < DELETE_BATCH) continue;
      found += keys.length;
      await host.write('delete', String(index), ...keys);
      keys = [];
      if (!host.leads) return;
    }
    found += keys.length;
    if (keys.length > 0) await host.write('delete', String(index), ...keys);
  }
  // Only a full scan that finds no key proves that none is left.
  const isSame = databases.every(({ table }, index) => table === tables[index]);
  if (found === 0 && isSame && host.leads) await host.write('deleted', formatSlots(old), stamp);
}
