// Decides whether RAFT.ADDPEER with RESET may wipe a removed member that has returned with its old
// data. The leader and the returning node each check what only they can know.

import type { Hello, MemberIdentity } from '../../peer/handshake.js';
import { majority } from '../../raft/quorum.js';
import type { Membership } from '../../raft/types.js';

type DataIdentity = Pick<MemberIdentity, 'nodeId' | 'uuid' | 'clusterId' | 'timeline' | 'standing'>;

/** The leader's check of a removed node. Returns null if the cluster has all of the node's data. */
export function reasonNotToWipe(
  node: DataIdentity,
  leader: DataIdentity,
  { voters }: Pick<Membership, 'voters'>,
  isAlive: (id: string) => boolean,
): string | null {
  const { nodeId: id } = node;
  if (!sharesHistory(node, leader)) {
    return (
      `${id} has data from before a recovery or restore, which this cluster may lack. ` +
      `To delete that data: RAFT.RESET ${id} at ${id}`
    );
  }
  const hasQuorum = voters.filter(isAlive).length >= majority(voters.length);
  return hasQuorum ? null : `${id} keeps its data, because the cluster has no quorum`;
}

/** The node's check of an authenticated invitation. The UUID makes a repeated request harmless. */
export function asksToWipe(invitation: Hello, self: DataIdentity): boolean {
  return invitation.wipes === self.uuid && sharesHistory(self, invitation);
}

function sharesHistory(node: DataIdentity, leader: DataIdentity): boolean {
  const isSameTimeline = node.timeline?.id === leader.timeline?.id;
  if (node.clusterId !== '') return node.clusterId === leader.clusterId && isSameTimeline;
  // A learner that was removed before it received the roster has no cluster ID. Neither has a
  // member that crashed before it had stored the ID, but that member's log may contain writes.
  return node.standing !== 'admitted' || isSameTimeline;
}
