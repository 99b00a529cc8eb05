// Reads this node's conditions from the components that detect them.

import { CONDITION, type ConditionSet } from '../../../base/protocol/conditions.js';
import type { Replica, ReplicaParts } from '../../replica/replica.js';

/** Bytes of clients' writes that may wait on this node. */
export const WAITING_BYTES_MAX = 512 * 2 ** 20;

export function senseConditions(parts: ReplicaParts, replica: Replica): ConditionSet {
  const { core, fence, lag } = parts;
  let found = parts.diskMonitor.conditions;
  if (fence.cause === 'diverged') found |= CONDITION.diverged;
  if (parts.capacities.outgrown) found |= CONDITION.outgrown;
  if (parts.machine.keyspace.externalValues.dropped > 0) found |= CONDITION['values-dropped'];
  if (parts.integrity.quarantined) found |= CONDITION.quarantined;
  if (parts.ownCluster.awaitsPeers) found |= CONDITION['awaiting-peers'];
  if (parts.directory.isDeleted) found |= CONDITION['directory-deleted'];
  if (parts.members.gone) found |= fence.isUp ? CONDITION.fenced : CONDITION.removed;
  if (lag.behind) found |= CONDITION.behind;
  if (lag.unsure) found |= CONDITION['lag-unknown'];
  if (parts.writes.proposals.bytes > WAITING_BYTES_MAX) found |= CONDITION.overloaded;
  if (replica.leaderless) found |= CONDITION.leaderless;
  if (!core.hearsLeader) found |= CONDITION.electing;
  if (core.admission !== 'admitted') found |= CONDITION.joining;
  return found;
}
