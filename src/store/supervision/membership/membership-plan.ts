// Plans the membership changes that a leader makes by itself: the first roster, changed addresses
// and keys, members that are new or lost their data, learners that have caught up, and the feature
// level. It makes one change at a time and never removes a member.
//
// A voter with a new data directory becomes a learner first. The old directory had acknowledged
// entries and voted. If the new one counted at once, a deposed leader could commit entries with it
// that contradict the committed ones.

import { FLOOR_LEVEL } from '../../../base/feature-levels.js';
import { allMembers, isJoint } from '../../raft/membership.js';
import { withPlacement, withReplication } from '../../raft/placement.js';
import { majority } from '../../raft/quorum.js';
import { rosterMember, withMember } from '../../raft/roster.js';
import type { Membership, Roster, RosterMember } from '../../raft/types.js';
import type { MemberLookup, PlannedChange } from './member-facts.js';
import { planDemotion, planVacancy, withFirstSpares } from './voter-plan.js';

/**
 * The roster in the first entry of a log, with the members that were seen. The leader was elected
 * by members with empty logs, so none of them has acknowledged anything before.
 */
export function firstRoster(initial: Membership, facts: MemberLookup, clusterId: string): Roster {
  const members = allMembers(initial).map((id): RosterMember => {
    const { seen, knownAddress } = facts(id);
    const { uuid = '', key = '', address = knownAddress } = seen ?? {};
    return { id, uuid, key, address, promote: !seen?.declared?.isReplica };
  });
  const level = Math.max(FLOOR_LEVEL, commonLevel(members, facts));
  return withDeclaredPlacement({ ...initial.roster, clusterId, members, level }, facts);
}

/** If the members declare different replication factors, the largest applies. */
function withDeclaredPlacement(roster: Roster, facts: MemberLookup): Roster {
  let replication = 0;
  const members = roster.members.map((row) => {
    const declared = facts(row.id).seen?.declared;
    if (declared === undefined) return row;
    replication = Math.max(replication, declared.replication);
    return withPlacement(row, declared);
  });
  return withFirstSpares(withReplication({ ...roster, members }, replication));
}

/** The next change, or null if there is none to make. */
export function planChange(membership: Membership, facts: MemberLookup): PlannedChange | null {
  if (isJoint(membership)) return null;
  return (
    planFloor(membership) ??
    planIdentity(membership, facts) ??
    planNewDirectory(membership, facts) ??
    planPromotion(membership, facts) ??
    planDemotion(membership, facts) ??
    planVacancy(membership, facts) ??
    planLevel(membership, facts)
  );
}

/**
 * Raises stored data to the floor without waiting for absent members. Those that return with an
 * older program are refused in the handshake.
 */
function planFloor({ voters, learners, roster }: Membership): PlannedChange | null {
  if (roster.level >= FLOOR_LEVEL) return null;
  const what = `Raising the feature level from ${roster.level} to ${FLOOR_LEVEL}`;
  return { voters, learners, roster: { ...roster, level: FLOOR_LEVEL }, what, member: '' };
}

/** Records a new address or key of a member that still has its data. */
function planIdentity(membership: Membership, facts: MemberLookup): PlannedChange | null {
  const { voters, learners, roster } = membership;
  for (const row of roster.members) {
    const { seen, reachedAt, fitness } = facts(row.id);
    // Without a connection the greeting may be older than the roster.
    if (seen === null || seen.uuid !== row.uuid || !fitness.reachable) continue;
    // A link can be older than a key rotation. Restoring its key would lock the member out.
    if (seen.key !== row.key && !seen.trusted && roster.removedKeys.includes(seen.key)) continue;
    const moved = seen.address !== row.address && reachedAt !== row.address;
    if (!moved && seen.key === row.key) continue;
    // The first roster after a restore or an import has neither a key nor an address.
    const address = moved || row.address === '' ? seen.address : row.address;
    const changed = withMember(roster, { ...row, key: seen.key, address });
    const what = moved ? 'Member has moved' : 'Member has a new key';
    return { voters, learners, roster: changed, what, member: row.id };
  }
  return null;
}

/**
 * A member that is new, or has a new data directory, becomes a learner with its new UUID. It has to
 * be running, the old directory must not answer, and the remaining voters must have a majority.
 */
function planNewDirectory(membership: Membership, facts: MemberLookup): PlannedChange | null {
  const { voters, learners, roster } = membership;
  for (const row of roster.members) {
    const { seen, fitness, tooSmall } = facts(row.id);
    if (seen === null || !seen.fresh || seen.admitted || fitness.reachable || tooSmall) continue;
    if (seen.uuid === row.uuid || roster.removed.includes(seen.uuid)) continue;
    const staying = voters.filter((id) => id !== row.id);
    if (!hasQuorum(staying, facts)) continue;
    const { uuid, key, address } = seen;
    const isNewReplica = row.uuid === '' && row.key === '' && seen.declared?.isReplica;
    const promote = row.promote && !isNewReplica;
    return {
      voters: staying,
      learners: [...learners.filter((id) => id !== row.id), row.id],
      roster: withMember(roster, { ...row, uuid, key, address, promote }),
      what: row.uuid === '' ? 'Member connected for the first time' : 'Member lost its data',
      member: row.id,
    };
  }
  return null;
}

function planPromotion(membership: Membership, facts: MemberLookup): PlannedChange | null {
  const { voters, learners, roster } = membership;
  const ready = learners.find((id) => {
    const { fitness, caughtUp, tooSmall } = facts(id);
    if (tooSmall) return false;
    return (rosterMember(roster, id)?.promote ?? false) && fitness.acknowledges && caughtUp;
  });
  if (ready === undefined) return null;
  return {
    voters: [...voters, ready],
    learners: learners.filter((id) => id !== ready),
    roster,
    what: 'Learner caught up and becomes a voter',
    member: ready,
  };
}

/** The feature level rises once every member, learners too, offers a higher one. */
function planLevel(membership: Membership, facts: MemberLookup): PlannedChange | null {
  const { voters, learners, roster } = membership;
  const level = commonLevel(roster.members, facts);
  if (level <= roster.level) return null;
  const what = `All members support feature level ${level}`;
  return { voters, learners, roster: { ...roster, level }, what, member: '' };
}

/**
 * The lowest feature level that the members offer; 0 if one that has data has not connected yet. A
 * member without data counts only if it has connected, because it may never start.
 */
function commonLevel(members: readonly RosterMember[], facts: MemberLookup): number {
  const levels = members.flatMap(({ id, uuid }) => {
    const { seen } = facts(id);
    if (uuid === '') return seen?.fresh ? seen.level : [];
    return seen?.uuid === uuid ? seen.level : 0;
  });
  return levels.length === 0 ? 0 : Math.min(...levels);
}

/** Whether a majority of these voters acknowledges entries. */
function hasQuorum(voters: readonly string[], facts: MemberLookup): boolean {
  const working = voters.filter((id) => facts(id).fitness.acknowledges).length;
  return voters.length > 0 && working >= majority(voters.length);
}
