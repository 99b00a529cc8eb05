// Until every member is upgraded, `apply` must behave as in the older version, bugs included. This
// node refuses the commands that would trigger such a bug, before they enter the log.

import { FUNCTION_INDEX_LEVEL, SCRIPT_DATABASE_LEVEL } from '../../../base/feature-levels.js';
import type { Machine } from '../../machine/machine.js';
import type { RequestDecoder } from '../../resp/decoder.js';
import { ErrorReply } from '../../resp/reply.js';
import type { Client } from '../client.js';
import type { CommandEntry } from './command-table.js';

/** From this level on, no guard applies. */
export const UNGUARDED_LEVEL = Math.max(FUNCTION_INDEX_LEVEL, SCRIPT_DATABASE_LEVEL);

const UNCHECKED_SCRIPT = new ErrorReply(
  'NOPERM A user whose permissions differ between databases can run scripts once all members are ' +
    'upgraded',
);

export function refusalDuringUpgrade(
  machine: Machine,
  client: Client,
  entry: CommandEntry,
  request: RequestDecoder,
): ErrorReply | null {
  if (entry.runsScript && machine.level < SCRIPT_DATABASE_LEVEL) {
    return gainsRightsOfDatabaseZero(machine, client) ? UNCHECKED_SCRIPT : null;
  }
  if (entry.name === 'function|restore' && machine.level < FUNCTION_INDEX_LEVEL) {
    return refusalOfRestore(machine, request.arguments());
  }
  return null;
}

/** True if a script can reach a database to which a selector for database 0 does not apply. */
function gainsRightsOfDatabaseZero({ keyspace }: Machine, { user, db }: Client): boolean {
  if (user.permissions === null) return false;
  const { selectors } = user.rules;
  return keyspace.databases.some(
    ({ index }) =>
      selectors.some((each) => each.allowsDatabase(0) && !each.allowsDatabase(index)) &&
      (index === db || selectors.some((each) => each.allowsDatabase(index))),
  );
}

function refusalOfRestore({ scripting }: Machine, args: readonly string[]): ErrorReply | null {
  if (scripting === null || args[3]?.toLowerCase() !== 'replace') return null;
  try {
    const name = scripting.functions.droppedByReplace(args[2]!);
    if (name === null) return null;
    return new ErrorReply(
      `ERR Function ${name} moves to another library, which REPLACE supports once all members are ` +
        'upgraded. Delete its old library first, or use FLUSH',
    );
  } catch (error) {
    // The command itself reports an invalid library.
    if (error instanceof ErrorReply) return null;
    throw error;
  }
}
