// ACL denial messages, with the exact texts of Redis 7.2.

import { SCRIPT_DATABASE_LEVEL } from '../../base/feature-levels.js';
import { ErrorReply } from '../resp/reply.js';
import { arityMatches } from './catalogue.js';
import type { Args, Command, CommandContext, Denial, Permissions } from './spec.js';

/** Why the user of the running script may not call a command; null if the call is allowed. */
export function denialInScript(
  context: CommandContext,
  command: Command,
  args: Args,
): Denial | null {
  if (context.permissions === null) return null;
  if (context.level < SCRIPT_DATABASE_LEVEL) return context.permissions.denial(command, args, 0);
  // redis.acl_check_cmd can ask about a call whose keys are missing.
  if (!arityMatches(command, args.length)) return { reason: 'command', at: 0 };
  return context.permissions.denial(command, args, context.db.index);
}

/** Omits key and channel names, so that a client cannot probe for them. */
function denialText({ userName }: Permissions, command: Command, { reason }: Denial): string {
  if (reason === 'command') {
    return `User ${userName} has no permissions to run the '${command.name}' command`;
  }
  return `No permissions to access ${reason === 'database' ? reason : `a ${reason}`}`;
}

export function noPermission(user: Permissions, command: Command, denial: Denial): ErrorReply {
  return new ErrorReply(`NOPERM ${denialText(user, command, denial)}`);
}

export function noPermissionInScript(
  user: Permissions,
  command: Command,
  denial: Denial,
): ErrorReply {
  return new ErrorReply(`ERR ACL failure in script: ${denialText(user, command, denial)}`);
}

const REASONS_IN_EXEC: Readonly<Record<Denial['reason'], string>> = {
  command: 'no permission to execute the command or subcommand',
  key: 'no permission to touch the specified keys',
  channel: 'no permission to access one of the channels used as arguments',
  database: 'no permission to access the database',
};

/** The error for a command whose permission was revoked between queueing and EXEC. */
export function noPermissionInExec({ reason }: Denial): ErrorReply {
  return new ErrorReply(
    'NOPERM ACLs rules changed between the moment the transaction was accumulated and the EXEC ' +
      `call. This command is no longer allowed for the following reason: ${REASONS_IN_EXEC[reason]}`,
  );
}

/** The reply of ACL DRYRUN, which names the key or channel. */
export function describeDenial(
  user: Permissions,
  command: Command,
  args: Args,
  denial: Denial,
): string {
  const { reason, at } = denial;
  if (reason === 'command' || reason === 'database') return denialText(user, command, denial);
  return `User ${user.userName} has no permissions to access the '${args[at]}' ${reason}`;
}
