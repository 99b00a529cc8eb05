// Which shards and nodes hold which queues. Field names follow RivetQ.

import { keySlot, parseSlots } from '../base/protocol/key-slot.js';
import type { RebalanceStatus, ShardNode, ShardSummary } from '../base/reports/rebalance-status.js';
import { formatEndpoint } from '../config/endpoint.js';
import { HttpError } from '../platform/http/http.js';
import type { Server } from '../store/server/server.js';
import { RefusedError } from '../store/server/sharding/link.js';
import { resolveShard } from '../store/server/sharding/rebalance/find-shard.js';
import { localNodes } from '../store/server/sharding/rebalance/shard-report.js';
import { statusOf } from '../store/server/sharding/rebalance/status.js';
import { Shards } from '../store/server/sharding/shards.js';
import type { ApiShard } from './api-types.js';
import type { CachedValue } from './cached-value.js';

/** Surveys all shards. With `drained`, the plan assumes that this shard is marked for removal. */
export async function rebalanceStatus(server: Server, drained?: string): Promise<RebalanceStatus> {
  const shards = Shards.of(server);
  if (shards === null) throw new HttpError(503, 'this node cannot reach other shards');
  try {
    const id = drained === undefined ? undefined : resolveShard(shards, drained);
    return statusOf(await shards.rebalancer.survey(), id);
  } catch (error) {
    if (!(error instanceof RefusedError)) throw error;
    throw new HttpError(409, error.message.replace(/^ERR /, ''));
  }
}

/** All keys of a queue have its name as their hash tag. */
export function queueSlot(queue: string): number {
  return keySlot(`{${queue}}`);
}

/** The nodes that hold a queue; without a queue, the nodes of this node's shard. */
export async function shardingOf(
  server: Server,
  status: CachedValue<RebalanceStatus>,
  queue: string | undefined,
): Promise<object> {
  const { map, self, rebalance } = server.group.machine.slots;
  const groups = shardsOf(server);
  const local = localNodes(server);
  const cluster =
    map === null
      ? { node_count: local.length }
      : { node_count: groups.flatMap(({ nodes }) => nodes).length, groups };
  if (queue === undefined) return { ...cluster, ...replicasOf(local) };
  const slot = queueSlot(queue);
  const group = map?.ownerOf(slot);
  const isLocal = group === undefined || (group === self && self !== '');
  const nodes = isLocal
    ? local
    : ((await status.get()).shards.find(({ id }) => id === group)?.nodes ?? []);
  return {
    ...cluster,
    ...replicasOf(nodes),
    queue,
    slot,
    group,
    pinned: rebalance.policy.pinned.includes(slot),
    preferred: nodes.map(({ id }) => id),
    members: nodes,
  };
}

function replicasOf(nodes: readonly ShardNode[]): object {
  return { replication: nodes.length, nodes: nodes.map(({ id }) => id).sort() };
}

/** This node's shard comes first. Empty in an unsharded cluster. */
export function shardsOf(server: Server): readonly ApiShard[] {
  const shards = Shards.of(server);
  const { map } = server.group.machine.slots;
  if (shards === null || map === null) return [];
  return [shards.place, ...map.shards.values()].map(({ id, members }) => ({
    id,
    slots: map.slotsOf(id).length,
    nodes: members.map((member) => member.id).sort(),
    addresses: members.map(formatEndpoint),
  }));
}

/** Maps each queue to its shard and to that shard's leader. */
export function queueDistribution(
  server: Server,
  { shards, pinned_slots }: RebalanceStatus,
  names: readonly string[],
): object {
  const owners = new Map<number, { readonly shard: string; readonly node: string }>();
  const byNode = new Map<string, number>();
  for (const shard of shards) {
    const owner = { shard: shard.id, node: leaderName(shard, shards) };
    for (const slot of parseSlots(shard.slots) ?? []) owners.set(slot, owner);
    byNode.set(owner.node, 0);
  }
  const pinned = new Set(pinned_slots);
  const queues = names.map((queue) => {
    const slot = queueSlot(queue);
    const { shard = '', node = '' } = owners.get(slot) ?? {};
    return { queue, slot, shard, node, pinned: pinned.has(slot) };
  });
  for (const { node } of queues) if (node !== '') byNode.set(node, byNode.get(node)! + 1);
  const self = Shards.of(server)?.place.id;
  return {
    total_queues: queues.length,
    local_queues: queues.filter(({ shard }) => shard === self).length,
    queues_by_node: Object.fromEntries(byNode),
    queue_mappings: Object.fromEntries(queues.map(({ queue, node }) => [queue, node])),
    queues,
  };
}

/** Node ids are unique only within a shard, so an ambiguous id gets its shard as a suffix. */
function leaderName(shard: ShardSummary, all: readonly ShardSummary[]): string {
  const name = shard.nodes[0]?.id ?? '';
  const isUnique = all.every(
    (other) => other === shard || other.nodes.every(({ id }) => id !== name),
  );
  return isUnique ? name : `${name}@${shard.id.slice(0, 8)}`;
}
