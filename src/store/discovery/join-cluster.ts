// Asks a discovered member to add this node, over the member's client port.

import { Redis } from 'ioredis';
import { challengingConnector } from '../../client/connection/challenge.js';
import type { DiscoveredNode, DiscoveryQuery } from '../../client/connection/discovery.js';
import { formatEndpoint } from '../../config/endpoint.js';
import type { AtlasValues } from '../settings/atlas-settings.js';

/** The member replies once the membership change is committed. */
const REPLY_TIMEOUT_MS = 20_000;

/** `key` is the fingerprint of this node's member key. Rejects if the node was not added. */
export async function joinThrough(
  seed: DiscoveredNode,
  { secrets, tls }: DiscoveryQuery,
  { requirepass, raftNodeId, raftAdvertiseAddr }: AtlasValues,
  key: string,
): Promise<void> {
  const client = new Redis({
    host: seed.at.host,
    port: seed.at.port,
    ...(tls === null ? {} : { tls }),
    Connector: challengingConnector(
      () => secrets,
      () => seed.clusterId,
    ),
    password: requirepass,
    connectionName: 'helios-discovery',
    commandTimeout: REPLY_TIMEOUT_MS,
    enableReadyCheck: false,
    maintNotifications: 'disabled',
    retryStrategy: () => null,
  });
  let cause: unknown;
  client.on('error', (error) => {
    cause ??= error;
  });
  // The leader promotes a spare at once if the shard has too few voters.
  const role = seed.hasReplicationFactor ? ['SPARE'] : [];
  try {
    await client.call('raft.addpeer', raftNodeId, formatEndpoint(raftAdvertiseAddr), key, ...role);
  } catch (error) {
    throw cause ?? error;
  } finally {
    client.disconnect();
  }
}
