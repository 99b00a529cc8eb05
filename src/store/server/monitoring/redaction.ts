// Removes secrets from a command and its reply before anybody but the caller sees them: in SLOWLOG,
// COMMANDLOG, MONITOR, the node's log and the audit log. Each command's row says what to hide.

import type { KeyPredicate } from '../../../base/protocol/queue-rules.js';
import { REDACTED } from '../../../config/kinds.js';
import type { Command } from '../../commands/spec.js';
import { ErrorReply, type Reply } from '../../resp/reply.js';

/** From the first quotation mark to the last, because a quoted argument may contain more. */
const QUOTED_TEXT = /(?<!\w)'.*'(?!\w)/s;

/** Also hides whatever follows a reserved key, whose value is a secret in any command or script. */
export function redact(
  command: Pick<Command, 'hides'> | null,
  args: readonly string[],
  isReserved: KeyPredicate,
): readonly string[] {
  const reservedAt = args.findIndex(isReserved);
  return args.map((arg, at) => {
    const isHidden = (reservedAt > 0 && at > reservedAt) || command?.hides(at, args) === true;
    return isHidden ? REDACTED : arg;
  });
}

/** An audited command. If it was refused, any argument may be a misplaced secret. */
export function redactAction(
  { hides, auditHides }: Pick<Command, 'hides'> & { auditHides: Command['hides'] | null },
  args: readonly string[],
  reply: Reply,
  isReserved: KeyPredicate,
): { readonly args: readonly string[]; readonly reply: Reply } {
  if (!(reply instanceof ErrorReply))
    return { args: redact({ hides: auditHides ?? hides }, args, isReserved), reply };
  const shown = redact({ hides }, args, isReserved);
  const hasSecret = shown.includes(REDACTED);
  return { args: shown, reply: hasSecret ? new ErrorReply(withoutQuotes(reply.text)) : reply };
}

/** Removes the arguments that an error message quotes. */
function withoutQuotes(error: string): string {
  return error.replace(QUOTED_TEXT, REDACTED);
}
