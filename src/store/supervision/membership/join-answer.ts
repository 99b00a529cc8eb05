// Answers an invitation to join a cluster. An empty node accepts, leaving its own single-node
// cluster if necessary. A node with data refuses and names the command that deletes the data.

import type { HandshakeRefusal, Hello } from '../../peer/handshake.js';
import { refusalOf } from '../../peer/handshake.js';
import type { Admission } from '../../raft/types.js';
import { parseMembers } from './member-addresses.js';

export interface LocalJoinState {
  readonly nodeId: string;
  /** Empty while this node belongs to no cluster. */
  readonly clusterId: string;
  readonly admission: Admission;
  /** This node is the only member of its cluster. */
  readonly alone: boolean;
  /** The node has keys or users, or pending writes that may create them. */
  readonly hasData: boolean;
  /** True if this node is about to add `id` to its own cluster. */
  readonly awaits: (id: string) => boolean;
}

/** If `leave` is set, this node discards its single-node cluster and waits to be added. */
export interface JoinAnswer {
  readonly refusal: HandshakeRefusal | null;
  readonly leave: boolean;
}

const ACCEPTED: JoinAnswer = { refusal: null, leave: false };

/** Answers a `join` handshake. */
export function answerJoin(hello: Hello, self: LocalJoinState): JoinAnswer {
  const { nodeId, clusterId, admission } = self;
  if (hello.to !== nodeId) return refuse(`this node is ${nodeId}, not ${hello.to}`);
  if (clusterId !== '' && clusterId === hello.clusterId) return ACCEPTED;
  if (admission !== 'admitted' && !self.hasData) return ACCEPTED;
  if (self.alone && !self.hasData) return leaveAndRetry(nodeId);
  // A node that crashed while it was joining may have data, but no cluster ID.
  const isForeign = !self.alone && clusterId !== '';
  const what = isForeign ? 'is a member of another cluster' : 'has data of its own';
  return refuse(
    `${nodeId} ${what} (cluster ${clusterId || 'unknown'}). To delete that data: ` +
      `${isForeign ? 'remove it there, then ' : ''}RAFT.RESET ${nodeId} at ${nodeId} ` +
      `(helios-cli reset ${nodeId}), and add it again`,
  );
}

/**
 * Answers a refused peer that lists this node as a member. This happens if the peers started late
 * and this node formed a single-node cluster meanwhile. Returns null in other cases.
 */
export function answerLatePeer(hello: Hello, self: LocalJoinState): JoinAnswer | null {
  const { nodeId, clusterId } = self;
  if (hello.to !== nodeId || hello.clusterId === clusterId) return null;
  if (!listsMember(hello, nodeId) || !self.alone) return null;
  if (!self.hasData) return leaveAndRetry(nodeId);
  if (isClaim(hello, self)) {
    return refuse(
      `${nodeId} has started a second cluster, which has data. To delete that data and rejoin: ` +
        `RAFT.RESET ${nodeId} at ${nodeId}`,
    );
  }
  if (self.awaits(hello.nodeId)) {
    const when = 'once all its configured peers have confirmed that they are empty';
    const reason = `${nodeId} has data and will add ${hello.nodeId} ${when}`;
    return { refusal: refusalOf(reason, 'again'), leave: false };
  }
  return refuse(
    `${nodeId} serves alone and has data, since no member contacted it in time ` +
      '(raft-bootstrap-grace). To make one cluster with this data: ' +
      `RAFT.ADDPEER ${hello.nodeId} ${hello.raftAddress} at ${nodeId}. ` +
      `To delete it: RAFT.RESET ${nodeId} at ${nodeId}`,
  );
}

/** True if the greeting comes from a member of another cluster whose roster has this node's ID. */
export function isClaim(hello: Hello, { nodeId, clusterId }: LocalJoinState): boolean {
  const isForeign = clusterId !== '' && hello.clusterId !== '' && hello.clusterId !== clusterId;
  return (
    isForeign && hello.standing === 'admitted' && hello.to === nodeId && listsMember(hello, nodeId)
  );
}

function listsMember({ members }: Hello, nodeId: string): boolean {
  return parseMembers(members)?.some(({ id }) => id === nodeId) ?? false;
}

function leaveAndRetry(nodeId: string): JoinAnswer {
  return {
    refusal: refusalOf(`${nodeId} is leaving its empty single-node cluster; retry`, 'again'),
    leave: true,
  };
}

function refuse(reason: string): JoinAnswer {
  return { refusal: refusalOf(reason), leave: false };
}
