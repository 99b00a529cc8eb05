// Tells a pool that the operator has removed from one that a node lacks because its settings are
// outdated or different. Only the settings that defined a pool can remove it.

import type { ClusterNode } from '../../client/coordination/view.js';
import type { SettingsFacts } from '../lists/settings-record.js';
import type { PoolFacts } from '../queue/destination-status.js';
import type { MessageFacts } from '../queue/queue.js';

/** A lease that lasts this long past a message's arrival was renewed after that arrival. */
const LATER_LEASE_MS = 15_000;

export function poolsSharedAt({ revision }: SettingsFacts): number | undefined {
  return revision?.paths.includes('next_hop.pools') ? revision.at : undefined;
}

/** For a message whose pool this node lacks. */
export function isPoolRemoved(
  { pool = '', poolSharedAt, node, receivedAt }: MessageFacts,
  { revision }: SettingsFacts,
  nodes: readonly ClusterNode[],
): boolean {
  const active = nodes.filter(({ state, facts }) => state === 'active' && facts.pools);
  if (active.some(({ facts }) => Object.hasOwn(facts.pools as PoolFacts, pool))) return false;
  if (poolSharedAt !== undefined) return (revision?.at ?? 0) > poolSharedAt;
  return active.some(({ id, until }) => id === node && until > receivedAt + LATER_LEASE_MS);
}
