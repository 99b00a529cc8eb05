// Plans the membership changes that an operator requests, or explains a refusal. A change is
// refused if the live voters would not form a quorum afterwards.

import { CONDITION, conditionNames, fitnessOf } from '../../../base/protocol/conditions.js';
import { REPLY_PHRASES } from '../../../base/protocol/error-replies.js';
import { FIELD_LENGTH_MAX } from '../../peer/handshake.js';
import { allMembers } from '../../raft/membership.js';
import {
  type MemberPlacement,
  type WantedRole,
  wantedRole,
  withPlacement,
  withReplication,
  withRole,
} from '../../raft/placement.js';
import { majority } from '../../raft/quorum.js';
import { rosterMember, withMember } from '../../raft/roster.js';
import type { Membership, Roster, RosterMember } from '../../raft/types.js';
import type { DeclaredPlacement } from './declared-placement.js';
import type { MemberLookup, PlannedChange } from './member-facts.js';
import { wantedVoters, withFirstSpares } from './voter-plan.js';

/** A node that can join. */
export interface Newcomer {
  readonly id: string;
  readonly uuid: string;
  /** Fingerprint of its key. */
  readonly key: string;
  readonly address: string;
  readonly declared?: DeclaredPlacement;
}

/** A string is a refusal. */
export type Plan = PlannedChange | string;

const MEMBERS_MAX = 32;

/** Why the cluster cannot give a new member this role; null if it can. */
export function validateRole({ replication }: Roster, role: WantedRole): string | null {
  if (role !== 'spare' || replication !== undefined) return null;
  return 'a spare replica needs a replication factor: set one with RAFT.REPLICATION';
}

/** A node that is configured as a read replica joins as one, whatever the request says. */
export function joiningRole({ declared }: Newcomer, asked: WantedRole = 'voter'): WantedRole {
  return declared?.isReplica ? 'replica' : asked;
}

function withNewcomer(roster: Roster, newcomer: Newcomer, role: WantedRole): Roster {
  const { declared, ...identity } = newcomer;
  const row = withRole({ ...identity, promote: true }, role);
  return withMember(roster, declared === undefined ? row : withPlacement(row, declared));
}

export function planAdd(membership: Membership, newcomer: Newcomer, asked?: WantedRole): Plan {
  const { voters, learners, roster } = membership;
  const role = joiningRole(newcomer, asked);
  const fault =
    reasonNotToAdd(membership, newcomer) ??
    validateKey(roster, newcomer) ??
    validateRole(roster, role);
  if (fault !== null) return fault;
  return {
    voters,
    learners: [...learners, newcomer.id],
    roster: withNewcomer(roster, newcomer, role),
    what: 'Member added as a learner',
    member: newcomer.id,
  };
}

/** Forms a cluster from a single node and its first peers. `configured`: its raft.replication. */
export function planAddAll(
  membership: Membership,
  newcomers: readonly Newcomer[],
  configured = 0,
): Plan {
  let next: PlannedChange = { ...membership, what: 'Members added as learners', member: '' };
  for (const newcomer of newcomers) {
    const plan = planAdd({ ...membership, ...next }, newcomer);
    if (typeof plan === 'string') return plan;
    next = plan;
  }
  const member = newcomers.map(({ id }) => id).join(', ');
  const factors = newcomers.map(({ declared }) => declared?.replication ?? 0);
  const factor = next.roster.replication ?? Math.max(configured, ...factors);
  const roster = withFirstSpares(withReplication(next.roster, factor), membership.voters);
  return { ...next, roster, what: 'Members added as learners', member };
}

/** Returns why the node cannot be added, or null. `uuid` is empty until the node is contacted. */
export function reasonNotToAdd(
  membership: Membership,
  { id, uuid, address }: Omit<Newcomer, 'key'>,
): string | null {
  const { roster } = membership;
  const row = rosterMember(roster, id);
  if (row !== null || allMembers(membership).includes(id)) {
    return uuid !== '' && row?.uuid !== uuid
      ? `${id} is a member already, with another data directory. If that one is lost, the leader ` +
          `adds the node again by itself; otherwise choose another id, or RAFT.REMOVEPEER ${id} first`
      : `${id} is a member already, at ${row?.address ?? 'an unknown address'}`;
  }
  const fault = validateDirectory(roster, id, uuid);
  if (fault !== null) return fault;
  const there = roster.members.find((member) => member.address === address);
  if (there !== undefined) return `${address} is the address of ${there.id}`;
  if (roster.members.length >= MEMBERS_MAX) return `a cluster has at most ${MEMBERS_MAX} members`;
  // The list of members has to fit into a greeting.
  const all = [...roster.members, { id, address }].map(
    (member) => `${member.id}=${member.address}`,
  );
  return all.join().length <= FIELD_LENGTH_MAX
    ? null
    : `the ids and addresses of all members together have more than ${FIELD_LENGTH_MAX} characters`;
}

/** Rejects a data directory that was removed or belongs to another member. */
function validateDirectory({ removed, members }: Roster, id: string, uuid: string): string | null {
  if (removed.includes(uuid)) {
    return (
      `${id} ${REPLY_PHRASES.removedMember} with the data it has. ` +
      `Reset it with RAFT.RESET ${id} on that node (or empty its directories), then retry`
    );
  }
  const same = members.find((member) => member.uuid === uuid && uuid !== '' && member.id !== id);
  return same === undefined ? null : `${id} runs on the data directory of ${same.id}`;
}

/** Two nodes with one key could not be told apart. */
function validateKey({ members }: Roster, { id, key }: Newcomer): string | null {
  const same = members.find((member) => member.key === key && member.id !== id);
  if (same === undefined) return null;
  return `${id} has the key of ${same.id}: stop it, delete its raft/member.key, and start it again`;
}

export function planRemove(membership: Membership, facts: MemberLookup, id: string): Plan {
  const { voters, learners, roster } = membership;
  if (!allMembers(membership).includes(id)) return notAMember(membership, id);
  const staying = voters.filter((voter) => voter !== id);
  const fault = validateVoters(membership, staying, facts, `without ${id}`);
  if (fault !== null) return fault;
  return {
    voters: staying,
    learners: learners.filter((learner) => learner !== id),
    roster,
    what: 'Member removed',
    member: id,
  };
}

export function planPromote(membership: Membership, facts: MemberLookup, id: string): Plan {
  const { voters, learners, roster } = membership;
  const row = rosterMember(roster, id);
  if (row === null) return notAMember(membership, id);
  if (voters.includes(id)) {
    if (row.promote) return `${id} is a voter already`;
    return { ...same(membership, withRole(row, 'voter')), what: 'Voter will not be demoted' };
  }
  const { fitness, caughtUp, tooSmall } = facts(id);
  if (tooSmall) return tooSmall;
  if (!fitness.reachable) return `${id} cannot be reached at ${row.address}: bring it back first`;
  if (!caughtUp || !fitness.acknowledges) {
    if (row.promote) return `${id} is not caught up; it becomes a voter by itself when it is`;
    return {
      ...same(membership, withRole(row, 'voter')),
      what: 'Learner will be promoted once it has caught up',
    };
  }
  return {
    voters: [...voters, id],
    learners: learners.filter((learner) => learner !== id),
    roster: withMember(roster, withRole(row, 'voter')),
    what: 'Learner promoted',
    member: id,
  };
}

export function planDemote(
  membership: Membership,
  facts: MemberLookup,
  id: string,
  role: WantedRole = 'replica',
): Plan {
  const { voters, learners, roster } = membership;
  const row = rosterMember(roster, id);
  if (row === null) return notAMember(membership, id);
  const notSpare = role === 'spare' ? validateSpare(roster, row) : null;
  if (notSpare !== null) return notSpare;
  const stays = withRole(row, role);
  if (learners.includes(id)) {
    if (wantedRole(row) === role) return `${id} is already a learner with that role`;
    const what = stays.spare ? 'Learner becomes a spare replica' : 'Learner will not be promoted';
    return { ...same(membership, stays), what };
  }
  const staying = voters.filter((voter) => voter !== id);
  const fault = validateVoters(membership, staying, facts, `with ${id} as a learner`);
  if (fault !== null) return fault;
  return {
    voters: staying,
    learners: [...learners, id],
    roster: withMember(roster, stays),
    what: 'Voter demoted to learner',
    member: id,
  };
}

function validateSpare(roster: Roster, { id, promote }: RosterMember): string | null {
  const { replication = 0 } = roster;
  if (!promote || wantedVoters(roster).length > replication) return validateRole(roster, 'spare');
  return `${id} is needed for the replication factor of ${replication}: promote another member first`;
}

/** Sets the replication factor; 0 unsets it. No voter is demoted. */
export function planReplication(membership: Membership, text: string): Plan {
  const { voters, learners, roster } = membership;
  if (!/^\d+$/.test(text) || Number(text) > MEMBERS_MAX) {
    return `the replication factor is a number from 1 to ${MEMBERS_MAX}, or 0 to unset it`;
  }
  const changed = withReplication(roster, Number(text));
  return { voters, learners, roster: changed, what: 'Replication factor changed', member: '' };
}

export function planPlacement(membership: Membership, id: string, to: MemberPlacement): Plan {
  const row = rosterMember(membership.roster, id);
  if (row === null) return notAMember(membership, id);
  return { ...same(membership, withPlacement(row, to)), what: 'Member has a new zone or priority' };
}

/** Readmits a member that lost its disk. The operator vouches for the node's identity. */
export function planReadmit(membership: Membership, facts: MemberLookup, node: Newcomer): Plan {
  const { voters, learners, roster } = membership;
  const { id, uuid, key, address } = node;
  const row = rosterMember(roster, id);
  if (row === null) return notAMember(membership, id);
  const copied = validateKey(roster, node);
  if (copied !== null) return copied;
  const changed = withMember(roster, { ...row, uuid, key, address });
  if (row.uuid === uuid) {
    if (row.key === key) return `${id} has its key and its data: there is nothing to readmit`;
    return { voters, learners, roster: changed, what: 'Member has a new key', member: id };
  }
  const unusable = validateDirectory(roster, id, uuid);
  if (unusable !== null) return unusable;
  const staying = voters.filter((voter) => voter !== id);
  const fault = validateVoters(membership, staying, facts, `with ${id} as a learner`);
  if (fault !== null) return fault;
  return {
    voters: staying,
    learners: [...learners.filter((learner) => learner !== id), id],
    roster: changed,
    what: 'Member readmitted',
    member: id,
  };
}

/** Replaces a member in one change, through a joint membership. */
export function planReplace(
  membership: Membership,
  facts: MemberLookup,
  old: string,
  newcomer: Newcomer,
): Plan {
  const { voters, learners, roster } = membership;
  if (!allMembers(membership).includes(old)) return notAMember(membership, old);
  const role = joiningRole(newcomer);
  const fault =
    reasonNotToAdd(membership, newcomer) ??
    validateKey(roster, newcomer) ??
    validateRole(roster, role);
  if (fault !== null) return fault;
  const { id } = newcomer;
  const wasVoter = voters.includes(old);
  if (wasVoter && role === 'replica') {
    return `${old} is a voter, but ${id} was started with -raft-role=replica`;
  }
  const next = voters.map((voter) => (voter === old ? id : voter));
  // The new node has no data yet: the others must be a majority without it.
  const withoutNew: MemberLookup = (member) =>
    member === id ? { ...facts(member), fitness: fitnessOf(CONDITION.unreachable) } : facts(member);
  const lost = validateVoters(membership, next, withoutNew, `with ${id}, still empty, for ${old}`);
  if (lost !== null) return `${lost}. Or add ${id} first, and remove ${old} when it is a voter`;
  return {
    voters: next,
    learners: [...learners.filter((learner) => learner !== old), ...(wasVoter ? [] : [id])],
    roster: withNewcomer(roster, newcomer, role),
    what: 'Member replaced',
    member: `${old} by ${id}`,
  };
}

function validateVoters(
  membership: Membership,
  next: readonly string[],
  facts: MemberLookup,
  how: string,
): string | null {
  if (next.length === 0) {
    const [last] = membership.voters;
    return `${last} is the last voter: add another first, or delete the cluster with RAFT.RESET on that node`;
  }
  // A shard that already depends on weak voters, such as full ones, must be able to replace them.
  const dependable = membership.voters.filter((id) => facts(id).fitness.dependable);
  const required =
    dependable.length >= majority(membership.voters.length) ? 'dependable' : 'acknowledges';
  const unfit = next.filter((id) => !facts(id).fitness[required]);
  const needed = majority(next.length);
  if (next.length - unfit.length >= needed) return null;
  const away = unfit.filter((id) => !facts(id).fitness.reachable);
  const reasons = unfit
    .filter((id) => !away.includes(id))
    .map((id) => `${id} is degraded (${conditionNames(facts(id).fitness.conditions).join(', ')})`);
  if (away.length > 0) reasons.push(`${away.join(', ')} cannot be reached`);
  return (
    `${how} the voters would be ${next.join(', ')}, of which ${needed} are needed, and ` +
    `${reasons.join(', and ')}: the cluster would stop. Bring them back first`
  );
}

function same(membership: Membership, row: RosterMember): PlannedChange {
  const { voters, learners, roster } = membership;
  return { voters, learners, roster: withMember(roster, row), what: '', member: row.id };
}

export function notAMember(membership: Membership, id: string): string {
  return `${id} is not a member; the members are ${allMembers(membership).join(', ')}`;
}
