// A poll is a pop that finds nothing. It changes no data, so one node can run it as a read.

import type { Database } from '../keyspace/database.js';
import { keysOf } from './key-specifications.js';
import type { Args, Command } from './spec.js';

/** An expired key still counts as present, because the pop would delete it. */
export function isEmptyPoll({ pops, keys, onlyKeyAt }: Command, args: Args, db: Database): boolean {
  if (!pops) return false;
  if (onlyKeyAt > 0) return !db.has(args[onlyKeyAt]!, 0);
  const sources = keysOf(keys.slice(0, 1), args);
  return sources.length > 0 && sources.every(({ at }) => !db.has(args[at]!, 0));
}
