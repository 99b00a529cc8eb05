// Recognizes writes that would change nothing: a pop that finds no key, and a conditional write
// whose condition fails. One node runs such a command as a read, so a wrong "yes" would make its
// data differ from the others'. A key whose deadline has passed is neither missing nor live here:
// only the log can delete it.

import type { Database } from '../keyspace/database.js';
import { ErrorReply } from '../resp/reply.js';
import { keysOf } from './key-specifications.js';
import type { Args, Command } from './spec.js';

/** `now` must not be earlier than the time at which the command would run. */
export function isNoOpWrite(command: Command, args: Args, db: Database, now: number): boolean {
  if (command.pops) return isEmptyPop(command, args, db);
  try {
    return command.condition?.fails(args, db, now) ?? false;
  } catch (error) {
    if (error instanceof ErrorReply) return false;
    throw error;
  }
}

export function isMissing(db: Database, key: string): boolean {
  return !db.has(key, 0);
}

function isEmptyPop({ keys, onlyKeyAt }: Command, args: Args, db: Database): boolean {
  if (onlyKeyAt > 0) return isMissing(db, args[onlyKeyAt]!);
  const sources = keysOf(keys.slice(0, 1), args);
  return sources.length > 0 && sources.every(({ at }) => isMissing(db, args[at]!));
}
