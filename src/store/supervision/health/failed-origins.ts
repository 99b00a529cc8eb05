// Tells the leader which origins can no longer settle their pops (machine/pops/).
//
// Those are removed or silent members. A restarted node returns the pops of its earlier
// incarnations itself, with its first settlement.

import { nodeIdOf, originName } from '../../machine/origins.js';
import type { GroupParts } from '../../member/assemble.js';
import { rosterMember } from '../../raft/roster.js';

/**
 * True if the origin's data directory has left the cluster, or has acknowledged nothing for the
 * write timeout. That time restarts with each election and each stall of this node.
 */
export function hasOriginFailed(
  { core, changes, replica }: Pick<GroupParts, 'core' | 'changes' | 'replica'>,
  origin: string,
): boolean {
  const id = nodeIdOf(origin);
  const member = rosterMember(core.committedMembership.roster, id);
  if (member === null) return true;
  const isReplaced = member.uuid !== '' && originName(id, member.uuid) !== origin;
  return isReplaced || (changes.facts(id).lostMs ?? 0) >= replica.requestTimeoutMs;
}
