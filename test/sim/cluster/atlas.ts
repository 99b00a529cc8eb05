// The fault atlas decides whose data may be damaged now. A write that a majority acknowledged must
// survive on some disk. So in each membership in force a majority of the voters is undamaged, and a
// damaged host counts as undamaged only after it has been admitted again.

import { majority } from '../../../src/store/raft/quorum.js';
import type { Membership } from '../../../src/store/raft/types.js';
import type { SimHost } from './host.js';

export interface FaultAtlas {
  readonly hosts: readonly SimHost[];
  /** Memberships that some running node uses now. */
  readonly inForce: readonly Membership[];
  /** True if the set of voters can change in this run. */
  readonly votersChange: boolean;
}

export function mayDamage(host: SimHost, atlas: FaultAtlas): boolean {
  if (host.damaged || host.foreign) return false;
  if (atlas.votersChange) return isOutsideAllQuorums(host, atlas);
  if (!host.admitted) return false;
  const isIntact = (id: string): boolean => {
    const other = atlas.hosts.find((each) => each.id === id)!;
    return other !== host && other.admitted && !other.damaged;
  };
  // A learner may be made a voter before anybody notices that it has lost its data.
  const inForce = atlas.inForce.map((each) => {
    return { ...each, voters: [...each.voters, ...each.learners] };
  });
  return isQuorum(isIntact, atlas) && isQuorum(isIntact, { ...atlas, inForce });
}

/** True if the hosts that pass `isIncluded` form a quorum of every membership in force. */
export function isQuorum(isIncluded: (id: string) => boolean, { inForce }: FaultAtlas): boolean {
  return inForce.every(({ voters, outgoing }) =>
    [voters, outgoing].every(
      (half) => half.length === 0 || half.filter(isIncluded).length >= majority(half.length),
    ),
  );
}

/**
 * Used while voters change. True if the host is not a voter and no membership has a sole voter,
 * whose quorum would depend on this host as soon as it was added.
 */
function isOutsideAllQuorums({ id }: SimHost, { inForce }: FaultAtlas): boolean {
  return inForce.every(({ voters, outgoing }) => {
    return !voters.includes(id) && !outgoing.includes(id) && voters.length !== 1;
  });
}
