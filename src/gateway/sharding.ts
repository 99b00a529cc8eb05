// Which nodes have which queues, with the names of RivetQ.

import { keySlot } from '../base/key-slot.js';
import { formatEndpoint } from '../config/endpoint.js';
import type { ShardLocation } from '../store/machine/sharding/slot-map.js';
import type { Server } from '../store/server/server.js';
import { Shards } from '../store/server/sharding/shards.js';
import { preferredNodes } from './hash-ring.js';

export function shardingOf(server: Server, queue: string | undefined): object {
  const groups = Shards.of(server);
  const { map } = server.group.machine.slots;
  if (groups === null || map === null) {
    const ids = server.topology.members.map(({ id }) => id).sort();
    return { node_count: ids.length, ...placeOf(ids, queue) };
  }
  const all = [groups.place, ...map.shards.values()];
  const owner = queue === undefined ? undefined : map.ownerOf(keySlot(`{${queue}}`));
  const about = all.find(({ id }) => id === owner) ?? groups.place;
  return {
    node_count: all.flatMap(({ members }) => members).length,
    ...placeOf(idsOf(about), queue),
    ...(owner === undefined ? {} : { group: owner }),
    groups: groupsOf(server),
  };
}

export interface ApiShard {
  readonly id: string;
  /** How many it owns. */
  readonly slots: number;
  readonly nodes: readonly string[];
  /** Where clients reach them, `host:port`. */
  readonly addresses: readonly string[];
}

/** That of this node first; none if it is the only one. */
export function groupsOf(server: Server): readonly ApiShard[] {
  const groups = Shards.of(server);
  const { map } = server.group.machine.slots;
  if (groups === null || map === null) return [];
  return [groups.place, ...map.shards.values()].map((group) => ({
    id: group.id,
    slots: map.slotsOf(group.id).length,
    nodes: idsOf(group),
    addresses: group.members.map(formatEndpoint),
  }));
}

/** All these nodes have the queue: the order is a preference. */
function placeOf(nodes: readonly string[], queue: string | undefined): object {
  const order = queue === undefined ? {} : { queue, preferred: preferredNodes(queue, nodes) };
  return { replication: nodes.length, nodes, ...order };
}

function idsOf({ members }: ShardLocation): readonly string[] {
  return members.map(({ id }) => id).sort();
}
