// The reply to a command that belongs on another node, because this one has dismissed its client
// (dismissal.ts), was removed from the cluster, or is stopping.

import { CONDITION, hasAny } from '../../../../base/protocol/conditions.js';
import { keySlot } from '../../../../base/protocol/key-slot.js';
import { keysOf } from '../../../commands/key-specifications.js';
import { movedTo } from '../../../machine/sharding/slot-guard.js';
import { ErrorReply } from '../../../resp/reply.js';
import { asSeenByClient } from '../../topology/client-port.js';
import type { Session } from '../session.js';
import type { CommandEntry } from './command-table.js';

export const DISMISSED = new ErrorReply(
  'CLUSTERDOWN This node is not the primary any more, and cannot serve clients; the command was ' +
    'not executed. Connect to another node',
);

/** True if the connection may belong to a Cluster client. */
export function takesRedirections(session: Session): boolean {
  const { group, settings } = session.server;
  if (group.machine.slots.map !== null) return true;
  // After a MOVED, Helios's own programs would treat the store as sharded.
  return settings.values.clusterEnabled && session.db === 0 && !session.metadata.isHeliosProgram;
}

/**
 * The reply that sends a client to another node; null if the command runs here. Call only for a
 * connection that is not simply serving, or on a node that stops or was removed.
 */
export function referralFor(session: Session, entry: CommandEntry): ErrorReply | null {
  const { lifecycle, server, redirected, readMode } = session;
  const needsCluster = entry.mayWrite || (entry.usesData && !readMode.isLocal);
  const isDismissed = needsCluster && lifecycle.isDismissed;
  const isRemoved = needsCluster && hasAny(server.group.conditions, CONDITION.removed);
  if (!isDismissed && !isRemoved && !redirected) return null;

  const slot = slotOf(session, entry) ?? (isDismissed ? 0 : null);
  const target = redirected || takesRedirections(session) ? server.topology.referral : null;
  const moved = slot !== null && target !== null;
  // The close moves the clients that do not follow redirections.
  if (isDismissed || (isRemoved && moved)) lifecycle.leave();
  if (moved) return movedTo(slot, asSeenByClient(session, server.settings, target));
  return isDismissed ? DISMISSED : null;
}

function slotOf({ decoder }: Session, { row }: CommandEntry): number | null {
  const args = decoder.arguments();
  const [key] = keysOf(row.keys, args);
  return key === undefined ? null : keySlot(args[key.at]!);
}
