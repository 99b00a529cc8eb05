// The shards and their health, as CLUSTER and the metrics report them. An unsharded cluster is one
// shard that owns all slots.

import { SLOTS } from '../../../base/protocol/key-slot.js';
import { sha1Hex } from '../../base/sha1.js';
import type { MemberLocation, SlotMap } from '../../machine/sharding/slot-map.js';
import type { Server } from '../server.js';
import { asSeenByClient, type ConnectedClient } from '../topology/client-port.js';
import type { TopologyMember } from '../topology/topology.js';
import { leaderFirst } from './addresses.js';
import { Shards } from './shards.js';

export interface ViewedMember
  extends MemberLocation,
    Pick<TopologyMember, 'match' | 'hasLink' | 'isAdvertised' | 'isSelf'> {
  /** The node id that CLUSTER shows. */
  readonly name: string;
  /** Undefined if the member accepts only TLS. `port` is the one that the client should use. */
  readonly plainPort: number | undefined;
}

export interface ViewedShard {
  readonly id: string;
  /** The primary first. */
  readonly members: readonly ViewedMember[];
  /** If false, the first member is only the most promising one to ask. */
  readonly hasPrimary: boolean;
  /** Inclusive and ascending. */
  readonly ranges: readonly (readonly [first: number, last: number])[];
}

/** In slot order, so that every node gives the same reply. */
export function shardsSeenBy(server: Server, client: ConnectedClient): readonly ViewedShard[] {
  const { topology, settings, group } = server;
  const { map, self } = group.machine.slots;
  const view = (
    id: string,
    members: readonly Omit<ViewedMember, 'name' | 'plainPort'>[],
    hasPrimary = true,
  ): ViewedShard => ({
    id,
    hasPrimary,
    ranges: rangesOwnedBy(map, id),
    members: members.map((member) => ({
      ...asSeenByClient(client, settings, member),
      // Members of different shards may have the same id.
      name: sha1Hex(id === '' ? member.id : `${id} ${member.id}`),
      plainPort: member.port === member.tlsPort ? undefined : member.port,
    })),
  });
  const { primary, members: own } = topology;
  const first = primary ?? topology.referral ?? own[0]!;
  const shards = [view(self, leaderFirst(first, own), primary !== null)];
  for (const { id, members, isUnreachable } of map?.shards.values() ?? []) {
    const withHealth = members.map((member) => {
      const isUp = !isUnreachable && !member.isDown;
      return { ...member, match: 0, hasLink: isUp, isAdvertised: isUp, isSelf: false };
    });
    if (members.length > 0) shards.push(view(id, withHealth));
  }
  const firstSlot = ({ ranges }: ViewedShard): number => ranges[0]?.[0] ?? SLOTS;
  return shards.sort((a, b) => firstSlot(a) - firstSlot(b) || (a.id < b.id ? -1 : 1));
}

function rangesOwnedBy(map: SlotMap | null, shard: string): ViewedShard['ranges'] {
  if (map === null) return [[0, SLOTS - 1]];
  const ranges: [number, number][] = [];
  for (const [first, last, owner] of map.dump()) {
    if (owner !== shard || owner === '') continue;
    const previous = ranges.at(-1);
    if (previous?.[1] === first - 1) previous[1] = last;
    else ranges.push([first, last]);
  }
  return ranges;
}

export function isInClusterMode({ settings, group }: Server): boolean {
  return settings.values.clusterEnabled || group.machine.slots.map !== null;
}

/** The fields of CLUSTER INFO. */
export function clusterInfo(server: Server) {
  const { group, topology, settings } = server;
  const { map, self } = group.machine.slots;
  const { term } = group.status();
  const others = [...(map?.shards.values() ?? [])];
  const countSlots = (ids: readonly string[]): number =>
    ids
      .flatMap((id) => rangesOwnedBy(map, id))
      .reduce((sum, [first, last]) => sum + last - first + 1, 0);
  const owners = [self, ...others.map(({ id }) => id)].filter((id) => countSlots([id]) > 0);
  const hasLeader = group.leaderId !== '' && topology.leader.hasLink;
  const isDown = !hasLeader && !topology.reachesQuorum;
  const assigned = countSlots(owners);
  const failed = countSlots(
    owners.filter((id) => (id === self ? isDown : map?.shards.get(id)?.isUnreachable)),
  );
  const isCovered =
    assigned - failed === SLOTS || settings.text('cluster-require-full-coverage') === 'no';
  const { sent = 0, received = 0 } = Shards.of(server)?.messages ?? {};
  return {
    cluster_state: isCovered && !isDown && group.refusal() === null ? 'ok' : 'fail',
    cluster_slots_assigned: assigned,
    cluster_slots_ok: assigned - failed,
    cluster_slots_pfail: 0,
    cluster_slots_fail: failed,
    cluster_known_nodes: topology.members.length + others.flatMap(({ members }) => members).length,
    cluster_size: owners.length,
    cluster_current_epoch: term,
    cluster_my_epoch: term,
    cluster_stats_messages_sent: sent,
    cluster_stats_messages_received: received,
  };
}

/** A healthy migration waits for the other shard too, but only for milliseconds. */
export function isMigrationBlocked(server: Server): boolean {
  const { leaving, given, isUndecided } = server.group.machine.slots;
  const isFailing = leaving !== null && server.group.leads && Boolean(Shards.of(server)?.problem);
  return isFailing || isUndecided || given.length > 0;
}
