// Plans which members vote under a replication factor: the voters of a new cluster, promotions of
// spare replicas, and the replacement of lost voters.

import { priorityOf, withRole, zoneOf } from '../../raft/placement.js';
import { majority } from '../../raft/quorum.js';
import { rosterMember, withMember } from '../../raft/roster.js';
import type { Membership, Roster } from '../../raft/types.js';
import { STEADY_MS } from '../health/health-history.js';
import type { MemberLookup, PlannedChange } from './member-facts.js';

/** In a new cluster, the members beyond the replication factor become spare replicas. */
export function withFirstSpares(roster: Roster, existingVoters: readonly string[] = []): Roster {
  const voters = wantedVoters(roster).filter((id) => existingVoters.includes(id));
  let rest = wantedVoters(roster).filter((id) => !voters.includes(id));
  while (rest.length > 0 && voters.length < (roster.replication ?? Number.POSITIVE_INFINITY)) {
    const next = bestVoter(roster, voters, rest)!;
    voters.push(next);
    rest = rest.filter((id) => id !== next);
  }
  const members = roster.members.map((row) =>
    rest.includes(row.id) ? withRole(row, 'spare') : row,
  );
  return { ...roster, members };
}

/** The voters, and the learners that become voters when they have caught up. */
export function wantedVoters({ members }: Roster): string[] {
  return members.filter(({ promote }) => promote).map(({ id }) => id);
}

/**
 * All members of a new cluster vote in its first election, because they must agree on the quorum
 * before there is a roster. The replicas among them are demoted afterwards.
 */
export function planDemotion(membership: Membership, facts: MemberLookup): PlannedChange | null {
  const { voters, learners, roster } = membership;
  for (const { id, promote } of roster.members) {
    if (promote || !voters.includes(id)) continue;
    const staying = voters.filter((voter) => voter !== id);
    if (!canCommit(staying, facts)) continue;
    const what = 'Initial member becomes a read replica';
    return { voters: staying, learners: [...learners, id], roster, what, member: id };
  }
  return null;
}

/** Promotes a spare replica while there are fewer voters than the replication factor. */
export function planVacancy(membership: Membership, facts: MemberLookup): PlannedChange | null {
  const { voters, learners, roster } = membership;
  const wanted = wantedVoters(roster);
  if (wanted.length >= (roster.replication ?? Number.POSITIVE_INFINITY)) return null;
  const spare = bestVoter(roster, wanted, healthySpares(membership, facts, 0));
  if (spare === undefined) return null;
  return {
    voters: [...voters, spare],
    learners: learners.filter((id) => id !== spare),
    roster: withMember(roster, withRole(rosterMember(roster, spare)!, 'voter')),
    what: 'Spare replica becomes a voter',
    member: spare,
  };
}

/** Swaps the roles of a lost voter and a spare replica, or says why that is impossible. */
export function planReplacement(
  membership: Membership,
  facts: MemberLookup,
  lost: string,
): PlannedChange | string {
  const { voters, learners, roster } = membership;
  const spares = healthySpares(membership, facts, STEADY_MS);
  if (spares.length === 0) return 'no spare replica is healthy and caught up';
  if (!canCommit(voters, facts)) return 'too few voters are caught up';
  const before = wantedVoters(roster);
  const staying = before.filter((id) => id !== lost);
  const allowed = spares.filter((id) => !concentrates(roster, before, lost, id));
  const spare = bestVoter(roster, staying, allowed);
  if (spare === undefined) return 'the quorum would depend on the zone of the spare replica';
  const demoted = withMember(roster, withRole(rosterMember(roster, lost)!, 'spare'));
  return {
    voters: [...voters.filter((id) => id !== lost), spare],
    learners: [...learners.filter((id) => id !== spare), lost],
    roster: withMember(demoted, withRole(rosterMember(roster, spare)!, 'voter')),
    what: 'Unreachable voter replaced by a spare replica',
    member: `${lost} by ${spare}`,
  };
}

function healthySpares(
  { learners, roster }: Membership,
  facts: MemberLookup,
  healthyMsMin: number,
): string[] {
  const spares = learners.filter((id) => rosterMember(roster, id)?.spare);
  return spares.filter((id) => {
    const { healthyMs = null, caughtUp } = facts(id);
    return caughtUp && healthyMs !== null && healthyMs >= healthyMsMin;
  });
}

/**
 * Whether the swap newly gives the spare's zone a quorum, or half of the voters. Members without a
 * zone count as one zone.
 */
function concentrates(
  roster: Roster,
  voters: readonly string[],
  lost: string,
  spare: string,
): boolean {
  if (zoneOf(roster, lost) === zoneOf(roster, spare)) return false;
  const after = countInZoneOf(roster, voters, spare) + 1;
  return after === majority(voters.length) || 2 * after === voters.length;
}

/** The candidate whose zone has the fewest voters, and among those the highest priority. */
function bestVoter(
  roster: Roster,
  voters: readonly string[],
  candidates: readonly string[],
): string | undefined {
  const count = (id: string): number => countInZoneOf(roster, voters, id);
  return candidates.toSorted(
    (a, b) => count(a) - count(b) || priorityOf(roster, b) - priorityOf(roster, a),
  )[0];
}

function countInZoneOf(roster: Roster, voters: readonly string[], member: string): number {
  return voters.filter((id) => zoneOf(roster, id) === zoneOf(roster, member)).length;
}

function canCommit(voters: readonly string[], facts: MemberLookup): boolean {
  const ready = voters
    .map(facts)
    .filter(({ fitness, caughtUp }) => fitness.acknowledges && caughtUp);
  return ready.length >= majority(voters.length);
}
