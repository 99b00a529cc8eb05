// Describes the writes that belong in the audit log: audited data commands, such as FLUSHALL, and
// the administration of job queues.

import type { Command } from '../commands/spec.js';
import { ErrorReply, OK, type Reply } from '../resp/reply.js';

export interface WriteAction {
  readonly words: readonly string[];
  readonly reply: Reply;
}

/** Bounds the log entries that one script or transaction causes. */
export const ACTIONS_PER_WRITE_MAX = 100;

/** Describes a command that ran in database `db`. */
export function commandAction(args: readonly string[], db: number, reply: Reply): WriteAction {
  return { words: db === 0 ? args : [...args, `(database ${db})`], reply };
}

/**
 * Null for a script's command that is not audited. helios-cli and the jobs library of every version
 * administer queues with scripts (configure.lua and drop.lua), so those are known by their writes.
 */
export function scriptAction(
  { name, audited, flags }: Command,
  reply: Reply,
  args: readonly string[],
  db: number,
): WriteAction | null {
  if (audited && flags.includes('write'))
    return commandAction([...args, '(in a script)'], db, reply);
  if (name === 'hset' && args[2] === 'paused' && args[1]!.endsWith('}:settings')) {
    return queueAction(args[3] === '1' ? 'pause' : 'resume', args[1]!, db, reply);
  }
  if (name === 'del' && args[2]?.endsWith('}:events') && args[1]!.endsWith('}:links')) {
    return queueAction('delete', args[1]!, db, reply);
  }
  return null;
}

function queueAction(verb: string, key: string, db: number, reply: Reply): WriteAction {
  const queue = key.slice(key.lastIndexOf('{') + 1, key.lastIndexOf('}'));
  return commandAction([verb, 'queue', queue], db, reply instanceof ErrorReply ? reply : OK);
}
