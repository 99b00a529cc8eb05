// Which nodes have which queues, with the names of RivetQ.

import { keySlot } from '../base/key-slot.js';
import { formatEndpoint } from '../config/endpoint.js';
import type { ShardLocation } from '../store/machine/sharding/slot-map.js';
import type { Server } from '../store/server/server.js';
import { Shards } from '../store/server/sharding/shards.js';
import type { ApiShard } from './api-types.js';
import { preferredNodes } from './hash-ring.js';

export function shardingOf(server: Server, queue: string | undefined): object {
  const shards = Shards.of(server);
  const { map } = server.group.machine.slots;
  if (shards === null || map === null) {
    const ids = server.topology.members.map(({ id }) => id).sort();
    return { node_count: ids.length, ...placementOf(ids, queue) };
  }
  const all = [shards.place, ...map.shards.values()];
  const owner = queue === undefined ? undefined : map.ownerOf(keySlot(`{${queue}}`));
  const about = all.find(({ id }) => id === owner) ?? shards.place;
  return {
    node_count: all.flatMap(({ members }) => members).length,
    ...placementOf(idsOf(about), queue),
    ...(owner === undefined ? {} : { group: owner }),
    groups: shardsOf(server),
  };
}

/** This node's shard comes first. Empty in an unsharded cluster. */
export function shardsOf(server: Server): readonly ApiShard[] {
  const shards = Shards.of(server);
  const { map } = server.group.machine.slots;
  if (shards === null || map === null) return [];
  return [shards.place, ...map.shards.values()].map((shard) => ({
    id: shard.id,
    slots: map.slotsOf(shard.id).length,
    nodes: idsOf(shard),
    addresses: shard.members.map(formatEndpoint),
  }));
}

/** All these nodes have the queue: the order is a preference. */
function placementOf(nodes: readonly string[], queue: string | undefined): object {
  const order = queue === undefined ? {} : { queue, preferred: preferredNodes(queue, nodes) };
  return { replication: nodes.length, nodes, ...order };
}

function idsOf({ members }: ShardLocation): readonly string[] {
  return members.map(({ id }) => id).sort();
}
