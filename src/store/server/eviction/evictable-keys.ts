// Decides which keys may be evicted. Eviction, the report of the key rules and the estimate of the
// kept memory all ask here. An answer depends on other keys, so each predicate is valid only until
// the next write.

import type { KeyPredicate } from '../../../base/protocol/queue-rules.js';
import type { Database } from '../../keyspace/database.js';
import type { EvictionClass } from '../../machine/key-rules.js';
import type { Machine } from '../../machine/machine.js';
import { ProtectedKeys } from '../../machine/replay/protected-keys.js';
import type { Server } from '../server.js';

/** The keys among which the policy chooses. */
export function evictionScope({ settings }: Server): 'none' | 'volatile' | 'all' {
  const { maxmemory, maxmemoryPolicy } = settings.values;
  if (maxmemory === 0 || maxmemoryPolicy === 'noeviction') return 'none';
  return maxmemoryPolicy.startsWith('volatile-') ? 'volatile' : 'all';
}

/**
 * Recognizes the libraries' keys that have no rule. The operator has said that a cache prefix holds
 * a cache, so there a name proves nothing, and the queue must exist.
 */
export function keptByLayout({ settings, slots }: Machine, { table }: Database): KeyPredicate {
  if (settings.keyRules.hasCachePrefixes) {
    const layout = new ProtectedKeys(table, null);
    return (key) => layout.isOfExistingQueue(key);
  }
  const layout = new ProtectedKeys(table, slots.isOnOtherShard);
  return (key) => layout.has(key);
}

/** The class of each key, whatever the policy. */
export function evictionClasses(
  machine: Machine,
  database: Database,
): (key: string) => EvictionClass {
  const { keyspace, settings } = machine;
  const isOfLibrary = keptByLayout(machine, database);
  return (key) => {
    const byRule = settings.keyRules.evictionClassOf(key);
    if (byRule === 'kept' || keyspace.isElsewhere?.(key) || database.isPinned(key)) return 'kept';
    return isOfLibrary(key) ? 'kept' : byRule;
  };
}

/** Tells whether the current policy may evict the key in a table slot. */
export function evictableSlots(server: Server, database: Database): (slot: number) => boolean {
  const scope = evictionScope(server);
  if (scope === 'none' || database.isImporting) return () => false;
  const { table } = database;
  const classOf = evictionClasses(server.group.machine, database);
  return (slot) =>
    table.isUsed(slot) &&
    (scope === 'all' || table.expireAt(slot) !== 0) &&
    classOf(table.keyAt(slot)!) !== 'kept';
}
