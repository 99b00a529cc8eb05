// Operations on memberships and the steps of a membership change (Raft thesis 4).

import { assert } from '../../base/assert.js';
import { NO_ROSTER, retainMembers, sameRoster } from './roster.js';
import type { Membership, Roster } from './types.js';

export function isVoter(membership: Membership, id: string): boolean {
  return membership.voters.includes(id) || membership.outgoing.includes(id);
}

export function isJoint(membership: Membership): boolean {
  return membership.outgoing.length > 0;
}

/** Cache for allMembers(), which is called often. Memberships are immutable. */
const MEMBERS_CACHE = new WeakMap<Membership, readonly string[]>();

/** All members, sorted and without duplicates. */
export function allMembers(membership: Membership): readonly string[] {
  let members = MEMBERS_CACHE.get(membership);
  if (members === undefined) {
    members = sortedSet([...membership.voters, ...membership.outgoing, ...membership.learners]);
    MEMBERS_CACHE.set(membership, members);
  }
  return members;
}

/** A membership without a joint part. An id in both lists is a voter. */
export function membershipOf(
  voters: readonly string[],
  learners: readonly string[],
  roster: Roster = NO_ROSTER,
): Membership {
  const voting = sortedSet(voters);
  const rest = sortedSet(learners).filter((id) => !voting.includes(id));
  return { voters: voting, outgoing: [], learners: rest, roster };
}

/**
 * The first step of a change between two memberships that are not joint. That is `target` itself if
 * at most one voter is added or removed, since all majorities then overlap. Otherwise it is the
 * joint membership, which `leaveJoint` ends once it is committed.
 */
export function stepTowards(current: Membership, target: Membership): Membership {
  assert(!isJoint(current) && !isJoint(target), 'membership changes do not overlap');
  assert(target.voters.length > 0, 'a membership change leaves at least one voter');
  const added = target.voters.filter((id) => !current.voters.includes(id)).length;
  const removed = current.voters.filter((id) => !target.voters.includes(id)).length;
  const outgoing = added + removed <= 1 ? [] : current.voters;
  return withPrunedRoster({ ...target, outgoing });
}

export function leaveJoint(membership: Membership): Membership {
  assert(isJoint(membership), 'only a joint membership can be left');
  return withPrunedRoster({ ...membership, outgoing: [] });
}

/** Removes members from the roster that are in none of the lists. */
function withPrunedRoster(membership: Membership): Membership {
  return { ...membership, roster: retainMembers(membership.roster, allMembers(membership)) };
}

export function sameMembership(a: Membership, b: Membership): boolean {
  return (
    sameIds(a.voters, b.voters) &&
    sameIds(a.outgoing, b.outgoing) &&
    sameIds(a.learners, b.learners) &&
    sameRoster(a.roster, b.roster)
  );
}

function sameIds(a: readonly string[], b: readonly string[]): boolean {
  return a.length === b.length && a.every((id, at) => id === b[at]);
}

function sortedSet(ids: readonly string[]): string[] {
  return [...new Set(ids)].sort();
}
