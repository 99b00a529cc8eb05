// Decides which member reports a shard's subscriber counts to a client. Every member knows the
// total, which a standalone client needs. A Cluster client adds up the replies of all members, so
// it must get the total from one of them and 0 from the others.

import type { Client } from '../client.js';
import type { Server } from '../server.js';
import { isInClusterMode } from '../sharding/cluster-view.js';

/**
 * In Cluster mode, these libraries send READONLY to every replica that they use. Their older
 * versions give no name, and neither does redis-cli.
 */
const MARKS_REPLICAS = /^(?:ioredis|node-redis|$)/;

export function reportsSubscribersTo(client: Client, server: Server): boolean {
  if (!isInClusterMode(server)) return true;
  const { libName, readOnlySentTo, hasSentRoutedCommand } = client;
  if (server.topology.leader.isSelf) {
    // Followers accept writes, so ioredis does not notice a leadership transfer. It keeps getting
    // the total from the previous leader until it sends READWRITE here.
    return !(libName.startsWith('ioredis') && readOnlySentTo === 'follower');
  }
  if (readOnlySentTo !== null) return false;
  if (MARKS_REPLICAS.test(libName)) return true;
  // GLIDE sends such commands only to a primary, so this member was the leader then.
  return hasSentRoutedCommand && !libName.startsWith('Glide');
}
