// A member's zone, priority and wanted role in the roster. Default values are left out, so a
// cluster that uses none of them has none of these fields in its roster.

import { rosterMember } from './roster.js';
import type { Roster, RosterMember } from './types.js';

export const DEFAULT_PRIORITY = 1;

/** The leader promotes a `spare` when it needs a voter, but never promotes a `replica`. */
export type WantedRole = 'voter' | 'spare' | 'replica';

export interface MemberPlacement {
  /** Empty if unknown. */
  readonly zone: string;
  readonly priority: number;
}

export function zoneOf(roster: Roster, id: string): string {
  return rosterMember(roster, id)?.zone ?? '';
}

export function priorityOf(roster: Roster, id: string): number {
  return rosterMember(roster, id)?.priority ?? DEFAULT_PRIORITY;
}

export function wantedRole({ promote, spare }: RosterMember): WantedRole {
  if (promote) return 'voter';
  return spare ? 'spare' : 'replica';
}

export function withRole(member: RosterMember, role: WantedRole): RosterMember {
  const { spare: _spare, ...rest } = member;
  if (role === 'spare') return { ...rest, promote: false, spare: true };
  return { ...rest, promote: role === 'voter' };
}

export function withPlacement(
  member: RosterMember,
  { zone, priority }: MemberPlacement,
): RosterMember {
  const { zone: _zone, priority: _priority, ...rest } = member;
  const zoned = zone === '' ? rest : { ...rest, zone };
  return priority === DEFAULT_PRIORITY ? zoned : { ...zoned, priority };
}

/** 0 unsets the replication factor. */
export function withReplication(roster: Roster, replication: number): Roster {
  const { replication: _replication, ...rest } = roster;
  return replication === 0 ? rest : { ...rest, replication };
}
