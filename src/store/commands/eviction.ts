// The command that evicts keys because of maxmemory. Only the memory policy writes it to the log.
// It is not in the command table, so clients and scripts cannot call it.

import type { CommandContext } from './spec.js';

export const EVICT = 'EVICT';

/** Runs `EVICT key [key ...]`, and returns the number of keys deleted. */
export function evict({ db, keyspace }: CommandContext, args: readonly string[]): number {
  if (db.isImporting) return 0;
  let evicted = 0;
  for (let i = 1; i < args.length; i++) {
    if (keyspace.isElsewhere?.(args[i]!)) continue;
    if (db.isPinned(args[i]!)) continue;
    db.expireForFeeds(args[i]!);
    if (db.delete(args[i]!, 'evicted')) evicted++;
  }
  keyspace.stats.evicted += evicted;
  return evicted;
}
