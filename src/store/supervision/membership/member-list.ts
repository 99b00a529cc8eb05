// The members as an operator sees them (RAFT.LISTPEERS, INFO, metrics).

import { conditionNames } from '../../../base/protocol/conditions.js';
import type { MemberProfile } from '../../peer/handshake.js';
import type { PeerLinks } from '../../peer/links.js';
import { allMembers, isJoint, sameMembership } from '../../raft/membership.js';
import { priorityOf } from '../../raft/placement.js';
import { rosterMember } from '../../raft/roster.js';
import type { Membership } from '../../raft/types.js';
import type { MemberInfo, MembershipStatus } from '../../replica/group.js';
import type { SupervisionContext } from '../context.js';
import type { GroupHealth } from '../health/group-health.js';
import type { HealthHistory } from '../health/health-history.js';

export interface ListSources extends Pick<SupervisionContext, 'nodeId' | 'core' | 'links'> {
  /** Where clients reach this node, `host:port`. */
  readonly respAddress: string;
  readonly profile: MemberProfile;
  readonly health: GroupHealth;
  readonly times: HealthHistory;
}

/** Additional state of a member, tracked by Members. */
export interface TrackedMemberState {
  readonly address: string;
  /** The client address of a member that has had no link; empty if it is unknown. */
  readonly heardRespAddress: string;
  /** The member has announced a graceful shutdown. */
  readonly announcedShutdown: boolean;
}

/** Replication progress is available only on the leader. */
export function listMembers(
  { nodeId, respAddress, profile, core, links, health, times }: ListSources,
  membership: Membership,
  known: (id: string) => TrackedMemberState,
): MemberInfo[] {
  const status = core.status();
  return allMembers(membership).map((id): MemberInfo => {
    const row = rosterMember(membership.roster, id);
    const progress = status.peers.find((peer) => peer.id === id);
    const own = id === nodeId;
    const { address, heardRespAddress, announcedShutdown } = known(id);
    const connected = own || links.isUp(id);
    const {
      httpUrl = '',
      program = '',
      tlsPort = '',
    } = (own ? profile : links.identityOf(id)) ?? {};
    const conditions = conditionNames(health.fitnessOf(id, progress?.alive).conditions);
    const match = own ? status.durableIndex : (progress?.match ?? 0);
    return {
      id,
      uuid: row?.uuid ?? '',
      key: row?.key ?? '',
      address,
      respAddress: own ? respAddress : (links.identityOf(id)?.respAddress ?? heardRespAddress),
      httpUrl,
      program,
      tlsPort,
      role: roleOf(membership, id),
      leader: id === status.leader,
      promote: row?.promote ?? true,
      spare: row?.spare ?? false,
      zone: row?.zone ?? '',
      priority: priorityOf(membership.roster, id),
      connected,
      unresponsive: conditions.includes('unresponsive'),
      conditions,
      withdrawn: health.isWithdrawn(id),
      stopped: announcedShutdown && !connected,
      silentMs: own ? 0 : silentMs(links, id),
      state: own ? 'self' : (progress?.state ?? 'unknown'),
      match,
      lag: own || progress !== undefined ? Math.max(0, status.lastIndex - match) : 0,
      lagMs: own && id === status.leader ? 0 : progress && times.lagMs(progress),
    };
  });
}

function silentMs(links: PeerLinks, id: string): number | null {
  const silence = links.silenceOf(id);
  return Number.isFinite(silence) ? Math.round(silence) : null;
}

function roleOf({ voters, learners }: Membership, id: string): MemberInfo['role'] {
  if (voters.includes(id)) return 'voter';
  return learners.includes(id) ? 'learner' : 'leaving';
}

export function pendingChange(
  membership: Membership,
  committed: Membership,
): MembershipStatus['pending'] {
  if (isJoint(membership)) return 'joint';
  return sameMembership(membership, committed) ? 'none' : 'uncommitted';
}
