// The identity that this node reveals to a client that has proven the discovery secret.

import { formatEndpoint } from '../../config/endpoint.js';
import type { ClusterStanding, ProvenIdentity } from '../../platform/crypto/discovery-proof.js';
import { seeksCluster } from '../member/boot/seed-nodes.js';
import type { GroupMember } from '../member/group-member.js';
import type { Config } from '../settings/load.js';

export function identityOf(member: GroupMember, config: Config): ProvenIdentity {
  return {
    ...clusterStateOf(member, config),
    name: config.discoveryName,
    nodeId: config.raftNodeId,
    key: member.key,
    raftAddress: formatEndpoint(config.raftAdvertiseAddr),
  };
}

function clusterStateOf(
  { components, contact, wasMember }: GroupMember,
  config: Config,
): ClusterStanding {
  const none = { clusterId: '', members: [], hasReplicationFactor: false };
  if (contact !== null)
    return {
      ...none,
      state: config.raftBootstrap && !seeksCluster(config) && !wasMember ? 'founder' : 'outside',
    };
  if (components === null) return { ...none, state: 'loading' };
  if (components.supervisor.members.removed) return { ...none, state: 'removed' };
  const { clusterId, members, replication } = components.core.membership.roster;
  if (clusterId === '' || !members.some(({ id }) => id === config.raftNodeId)) {
    return { ...none, state: components.core.admission === 'joining' ? 'outside' : 'loading' };
  }
  return {
    state: 'member',
    clusterId,
    members: members.map(({ id, key }) => ({ id, key })),
    hasReplicationFactor: replication !== undefined,
  };
}
