// Describes the members for the HTTP API. Each node judges liveness from its own peer connections.

import { conditionNames, fitnessOf, listedFitness } from '../base/protocol/conditions.js';
import type { MemberInfo, PeerInfo } from '../store/replica/group.js';
import type { Server } from '../store/server/server.js';
import type { ApiMember, ClusterHealthName, MemberState } from './api-types.js';

/** Silence after which a member is suspect. Healthy members respond at least twice a second. */
const SUSPECT_AFTER_MS = 2000;
const DEAD_AFTER_MS = 10_000;

/** `upMs` is this node's uptime. */
export function stateOf(
  { silentMs, connected }: Pick<PeerInfo, 'silentMs' | 'connected'>,
  upMs: number,
): MemberState {
  // A member that never responded has been silent for at least this node's uptime.
  const silence = silentMs ?? upMs;
  if (silence >= DEAD_AFTER_MS) return 'dead';
  return connected && silence < SUSPECT_AFTER_MS ? 'alive' : 'suspect';
}

function wantedRole({ promote, spare }: MemberInfo): ApiMember['wanted_role'] {
  if (promote) return 'voter';
  return spare ? 'spare' : 'replica';
}

function healthFields(
  member: MemberInfo,
  leaderView: readonly MemberInfo[],
  upMs: number,
): Pick<ApiMember, 'status' | 'conditions' | 'degraded'> {
  const atLeader = leaderView.find(({ id }) => id === member.id) ?? member;
  const conditions = listedFitness(member).conditions | listedFitness(atLeader).conditions;
  const { reachable, dependable, serves } = fitnessOf(conditions);
  const status = stateOf({ ...member, connected: reachable }, upMs);
  return {
    status,
    conditions: conditionNames(conditions),
    degraded: status !== 'alive' || !dependable || !serves,
  };
}

/** `leaderView` is the leader's member list. A member that it cannot replicate to is suspect. */
export function membersOf(
  { group, clock, stats }: Server,
  leaderView: readonly MemberInfo[] = [],
): readonly ApiMember[] {
  const now = clock.now();
  const upMs = clock.monotonic() - stats.startedAt;
  return group.membership().members.map((member) => ({
    id: member.id,
    addr: member.httpUrl.replace(/^https?:\/\//, ''),
    url: member.httpUrl,
    redis_addr: member.respAddress,
    raft_addr: member.address,
    ...healthFields(member, leaderView, upMs),
    stopped: member.stopped,
    is_leader: member.leader,
    last_seen_unix: member.silentMs === null ? 0 : Math.floor((now - member.silentMs) / 1000),
    role: member.role,
    wanted_role: wantedRole(member),
    zone: member.zone ?? '',
    priority: member.priority ?? 1,
    key: member.key,
    version: member.program,
  }));
}

/** `no_quorum` means that there is no leader. */
export function shardHealth(server: Server, leaderView: readonly MemberInfo[]): ClusterHealthName {
  if (server.group.leaderId === '' || server.group.removed) return 'no_quorum';
  return membersOf(server, leaderView).some(({ degraded }) => degraded) ? 'degraded' : 'healthy';
}
