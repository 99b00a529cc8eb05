// Parses a membership from the JSON of a config entry, a snapshot or a snapshot stream, checking
// each field.

import { isCount } from '../../base/text/numbers.js';
import { DEFAULT_PRIORITY, withPlacement, withReplication } from './placement.js';
import { isTimeline } from './timeline.js';
import type { Membership, Roster, RosterMember, Voucher } from './types.js';

/** Null if `value` is not a membership. */
export function membershipFrom(value: unknown): Membership | null {
  if (!isObject(value)) return null;
  const { voters, outgoing, learners, roster } = value;
  if (!isStringArray(voters) || !isStringArray(outgoing) || !isStringArray(learners)) return null;
  const known = rosterFrom(roster);
  return known === null ? null : { voters, outgoing, learners, roster: known };
}

/** Null if `value` is not a roster. */
export function rosterFrom(value: unknown): Roster | null {
  if (!isObject(value)) return null;
  const { clusterId, members, removed, removedKeys, level, vouchers } = value;
  if (typeof clusterId !== 'string' || !Array.isArray(members)) return null;
  if (!isStringArray(removed) || !isStringArray(removedKeys)) return null;
  if (!Number.isSafeInteger(level) || !Array.isArray(vouchers)) return null;
  const rows = members.map(memberFrom);
  if (rows.some((row) => row === null) || !vouchers.every(isVoucher)) return null;
  const { replication = 0, timeline } = value;
  if (!isCount(replication)) return null;
  if (timeline !== undefined && !isTimeline(timeline)) return null;
  const roster = {
    clusterId,
    members: rows as RosterMember[],
    removed,
    removedKeys,
    level: Number(level),
    vouchers,
  };
  return withReplication(timeline ? { ...roster, timeline } : roster, replication);
}

function isVoucher(value: unknown): value is Voucher {
  if (!isObject(value)) return false;
  return isStringArray([value.id, value.key, value.by, value.proof]);
}

function memberFrom(value: unknown): RosterMember | null {
  if (!isObject(value)) return null;
  const { id, uuid, key, address, promote } = value;
  if (typeof id !== 'string' || typeof uuid !== 'string' || typeof key !== 'string') return null;
  if (typeof address !== 'string' || typeof promote !== 'boolean') return null;
  const { zone = '', priority = DEFAULT_PRIORITY, spare = false } = value;
  if (typeof zone !== 'string' || !isCount(priority) || typeof spare !== 'boolean') return null;
  const member = withPlacement({ id, uuid, key, address, promote }, { zone, priority });
  return spare ? { ...member, spare } : member;
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null;
}

function isStringArray(value: unknown): value is string[] {
  return Array.isArray(value) && value.every((item) => typeof item === 'string');
}
