// Decides which member reports a shard's subscriber counts to a client. Every member knows the
// total, which a standalone client needs. A Cluster client adds up the replies of all members, so
// it must get the total from one of them and 0 from the others.

import type { Client } from '../client.js';
import type { ShardAtReadOnly } from '../client-state.js';
import type { Server } from '../server.js';
import { isInClusterMode } from '../sharding/cluster-view.js';

/**
 * In Cluster mode, these libraries send READONLY to every replica that they use. Their older
 * versions give no name, and neither does redis-cli.
 */
const MARKS_REPLICAS = /^(?:ioredis|node-redis|$)/;

export function reportsSubscribersTo(client: Client, server: Server): boolean {
  if (!isInClusterMode(server)) return true;
  const { libName } = client.metadata;
  const { shardAtReadOnly } = client.readMode;
  if (shardAtReadOnly !== null && libName.startsWith('ioredis')) {
    return standsInForPrimary(client, shardAtReadOnly, server);
  }
  if (server.topology.leader.isSelf) return true;
  if (shardAtReadOnly !== null) return false;
  if (MARKS_REPLICAS.test(libName)) return true;
  // GLIDE sends such commands only to a primary, so this member was the leader then.
  return client.activity.hasSentRoutedCommand && !libName.startsWith('Glide');
}

/**
 * Followers accept writes, so ioredis does not notice a new leader. It gets the total from its
 * primary for as long as that process runs. It forgets a node whose connection ends, and reloads
 * the topology only when it has no node left.
 */
function standsInForPrimary(client: Client, before: ShardAtReadOnly, server: Server): boolean {
  const runs = server.group.peerRuns();
  const isSameRun = (id: string): boolean =>
    runs.has(id) && runs.get(id) === before.peerRuns.get(id);
  const { nodeId } = server.group.status();
  const elected = server.topology.electedSince(before.at);
  const possiblePrimaries = [before.leaderId, ...elected.filter((id) => id !== nodeId)];
  if (possiblePrimaries.every(isSameRun)) return false;
  const { leader } = server.topology;
  if (leader.isSelf) return true;
  if (isSameRun(leader.id) || !runs.has(leader.id)) return false;
  // The client may have forgotten the leader too. If so, losing its replicas makes it reload.
  client.leaveAfterNextReply();
  return elected.includes(nodeId);
}
