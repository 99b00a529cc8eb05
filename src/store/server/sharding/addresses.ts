// The location that a shard announces, and how other shards record it. A node that listens on all
// interfaces may know only 127.0.0.1 as its address. Other shards then keep the host by which they
// first reached it, or from which it first connected.

import type { MemberLocation, ShardLocation } from '../../machine/sharding/slot-map.js';
import type { Server } from '../server.js';
import { isLocalhost } from '../topology/client-port.js';
import type { TopologyMember } from '../topology/topology.js';

export function ownLocation({ group, topology }: Server): ShardLocation {
  const { slots, level } = group.machine;
  // A recovered shard takes a new id, as a restored shard does.
  const id = slots.self || group.membership().timeline?.id || group.membership().clusterId;
  const members = leaderFirst(topology.leader, topology.members).map(locationOf);
  return { id, members, level, joinId: slots.joinId || undefined };
}

/** The order that every node uses, because some clients compare the replies of several nodes. */
export function leaderFirst(
  leader: TopologyMember,
  members: readonly TopologyMember[],
): readonly TopologyMember[] {
  const others = members.filter(({ id }) => id !== leader.id);
  return [leader, ...others.sort((a, b) => (a.id < b.id ? -1 : 1))];
}

function locationOf(member: TopologyMember): MemberLocation {
  const { id, host, port, tlsPort, peerPort, zone, isAdvertised, usesReachedHost } = member;
  return { id, host, port, tlsPort, peerPort, zone, isDown: !isAdvertised, usesReachedHost };
}

/** Resolves the loopback defaults in a location that was received from the machine `host`. */
export function resolveLoopback(location: ShardLocation, host: string): ShardLocation {
  if (isLocalhost(host)) return location;
  const members = location.members.map((member) =>
    member.usesReachedHost && isLocalhost(member.host) ? { ...member, host } : member,
  );
  return { ...location, members };
}

/** The host that `resolveLoopback` has given a shard; undefined if the shard announces its own. */
export function recordedHost(location: ShardLocation | undefined): string | undefined {
  return location?.members.find(({ usesReachedHost }) => usesReachedHost)?.host;
}

/** The members of `reported` whose addresses `known` does not have. */
export function newAddresses(known: ShardLocation, reported: ShardLocation): MemberLocation[] {
  return reported.members.filter(
    ({ host, port }) => !known.members.some((old) => old.host === host && old.port === port),
  );
}
