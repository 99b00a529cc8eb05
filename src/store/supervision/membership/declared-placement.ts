// The placement settings that a node declares in its greeting.

import { InvalidValue } from '../../../config/problem.js';
import type { Setting, Values } from '../../../config/setting.js';
import type { MemberProfile } from '../../peer/handshake.js';
import { DEFAULT_PRIORITY, type MemberPlacement } from '../../raft/placement.js';
import { placementSettings } from '../../settings/placement-settings.js';

type PlacementProfile = Pick<MemberProfile, 'zone' | 'priority' | 'role' | 'replication'>;

export interface DeclaredPlacement extends MemberPlacement {
  /** The node wants to join as a permanent read replica. */
  readonly isReplica: boolean;
  /** The replication factor for a new cluster; 0 if unset. */
  readonly replication: number;
}

export function placementProfile(values: Values<typeof placementSettings>): PlacementProfile {
  return {
    zone: values.availabilityZone,
    priority: String(values.raftPriority),
    role: values.raftRole,
    replication: String(values.raftReplication),
  };
}

/** Missing and invalid fields get their defaults. */
export function declaredPlacement(profile: PlacementProfile): DeclaredPlacement {
  const { availabilityZone, raftPriority, raftReplication } = placementSettings;
  return {
    zone: parseOrNull(availabilityZone, profile.zone) ?? '',
    priority: parseOrNull(raftPriority, profile.priority) ?? DEFAULT_PRIORITY,
    isReplica: profile.role === 'replica',
    replication: parseOrNull(raftReplication, profile.replication) ?? 0,
  };
}

function parseOrNull<T>({ kind }: Setting<T>, text: string | undefined): T | null {
  const value = text === undefined ? null : kind.parse(text);
  return value instanceof InvalidValue ? null : value;
}
