// The roster holds the cluster ID and each member's UUID, key and Raft address. It also keeps
// removed UUIDs and keys permanently, so that an old data directory cannot rejoin. Each membership
// carries a roster, which takes effect when appended and is undone by truncation.

import { BASE_LEVEL } from '../../base/feature-levels.js';
import type { Roster, RosterMember, Voucher } from './types.js';

export const NO_ROSTER: Roster = {
  clusterId: '',
  members: [],
  removed: [],
  removedKeys: [],
  level: BASE_LEVEL,
  vouchers: [],
};

/** A member that misses more key changes than this cannot verify newer members by voucher. */
const VOUCHERS_MAX = 64;

/** The roster of a configured membership: ids and addresses, no UUIDs yet. */
export function initialRoster(members: readonly { id: string; address: string }[]): Roster {
  const rows = members.map(({ id, address }) => ({
    id,
    uuid: '',
    key: '',
    address,
    promote: true,
  }));
  return { ...NO_ROSTER, members: sortedById(rows) };
}

export function rosterMember(roster: Roster, id: string): RosterMember | null {
  return roster.members.find((member) => member.id === id) ?? null;
}

/** Empty if the member was never seen or does not exist. */
export function uuidOf(roster: Roster, id: string): string {
  return rosterMember(roster, id)?.uuid ?? '';
}

/** Adds or replaces a member. A replaced UUID or key is banned permanently. */
export function withMember(roster: Roster, member: RosterMember): Roster {
  const before = rosterMember(roster, member.id);
  const others = roster.members.filter(({ id }) => id !== member.id);
  return {
    ...roster,
    members: sortedById([...others, member]),
    removed:
      before?.uuid === member.uuid ? roster.removed : appendUnique(roster.removed, before?.uuid),
    removedKeys:
      before?.key === member.key
        ? roster.removedKeys
        : appendUnique(roster.removedKeys, before?.key),
  };
}

/**
 * Keeps only `ids`, and permanently bans the other members' UUIDs and keys. A member that never
 * connected has no UUID, so its ID records the removal instead.
 */
export function retainMembers(roster: Roster, ids: readonly string[]): Roster {
  const members = roster.members.filter(({ id }) => ids.includes(id));
  if (members.length === roster.members.length) return roster;
  const gone = roster.members.filter(({ id }) => !ids.includes(id));
  return {
    ...roster,
    members,
    removed: appendUnique(roster.removed, ...gone.map(({ uuid, id }) => uuid || id)),
    removedKeys: appendUnique(roster.removedKeys, ...gone.map(({ key }) => key)),
  };
}

export function withVouchers(roster: Roster, vouchers: readonly Voucher[]): Roster {
  if (vouchers.length === 0) return roster;
  return { ...roster, vouchers: [...vouchers, ...roster.vouchers].slice(0, VOUCHERS_MAX) };
}

/** Returns the voucher chain for `key`: its voucher, the signer's voucher, and so on. */
export function vouchersFor({ vouchers }: Roster, key: string): Voucher[] {
  const chain: Voucher[] = [];
  const next = (about: string) => vouchers.find((each) => each.key === about);
  for (let one = next(key); one !== undefined && !chain.includes(one); one = next(one.by)) {
    chain.push(one);
  }
  return chain;
}

/** Compares two rosters, ignoring vouchers. */
export function sameRoster(a: Roster, b: Roster): boolean {
  if (a === b) return true;
  if (a.clusterId !== b.clusterId || a.removed.length !== b.removed.length) return false;
  if (a.members.length !== b.members.length || a.level !== b.level) return false;
  if (a.replication !== b.replication || a.timeline?.id !== b.timeline?.id) return false;
  return a.members.every((member, at) => sameMember(member, b.members[at]!));
}

function sameMember(a: RosterMember, b: RosterMember): boolean {
  const same = a.id === b.id && a.uuid === b.uuid && a.key === b.key;
  const sameRole = a.promote === b.promote && a.spare === b.spare;
  const samePlace = a.address === b.address && a.zone === b.zone && a.priority === b.priority;
  return same && sameRole && samePlace;
}

/** Appends the non-empty values that `list` does not contain yet. */
function appendUnique(list: readonly string[], ...more: (string | undefined)[]): readonly string[] {
  const added = more.filter((each): each is string => !!each && !list.includes(each));
  return added.length === 0 ? list : [...list, ...added];
}

function sortedById(members: readonly RosterMember[]): RosterMember[] {
  return [...members].sort((a, b) => (a.id < b.id ? -1 : 1));
}
