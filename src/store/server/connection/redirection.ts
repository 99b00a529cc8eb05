// While a node with `cluster-enabled` stops, clients that connect to it again are told where the
// leader is. Clients in Cluster mode then repeat the command there by themselves.

import { keySlot } from '../../../base/key-slot.js';
import { formatEndpoint } from '../../../config/endpoint.js';
import { keysOf } from '../../commands/key-specifications.js';
import { ErrorReply } from '../../resp/reply.js';
import type { CommandEntry } from './command-table.js';
import type { Session } from './session.js';

/** Null for a command without keys. */
export function redirectionOf(
  session: Session,
  { row }: CommandEntry,
  args: readonly string[],
): ErrorReply | null {
  const [key] = keysOf(row.keys, args);
  const { leader } = session.server.topology.seenBy(session);
  if (key === undefined || leader.isSelf) return null;
  return new ErrorReply(`MOVED ${keySlot(args[key.at]!)} ${formatEndpoint(leader)}`);
}
