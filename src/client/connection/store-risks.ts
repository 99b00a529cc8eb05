// Detects store settings that can lose queued mail. A Redis or Valkey server that is configured as
// a cache evicts keys when memory is full, or loses them on restart.

/** `info` is the store's reply to INFO. */
export function storeRisks(info: string): string[] {
  const risks: string[] = [];
  const evicts = !/^maxmemory:0\r?$/m.test(info) && /^maxmemory_policy:allkeys/m.test(info);
  // The versions of Helios that report this field never evict a queue.
  if (evicts && !/^effective_maxmemory:/m.test(info)) {
    risks.push('it evicts keys when its memory is full; expected maxmemory-policy noeviction');
  }
  if (/^aof_enabled:0\r?$/m.test(info)) {
    risks.push('it does not write each change to its disk; expected appendonly yes');
  }
  return risks;
}
