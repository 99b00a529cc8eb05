// Detects store settings that can lose queued mail. A Redis or Valkey server that is configured as
// a cache evicts keys when memory is full, or loses them on restart.

import { parseInfo } from '../../base/protocol/info-reply.js';

/** `reply` is the store's reply to INFO. */
export function storeRisks(reply: string): string[] {
  const info = parseInfo(reply);
  const risks: string[] = [];
  const evicts = info.maxmemory !== '0' && info.maxmemory_policy?.startsWith('allkeys');
  // The versions of Helios that report this field never evict a queue.
  if (evicts && info.effective_maxmemory === undefined) {
    risks.push('it evicts keys when its memory is full; expected maxmemory-policy noeviction');
  }
  if (info.aof_enabled === '0') {
    risks.push('it does not write each change to its disk; expected appendonly yes');
  }
  return risks;
}
