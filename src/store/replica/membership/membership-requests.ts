// Plans the membership changes that an operator requests, or explains a refusal. A change is
// refused if the live voters would not form a quorum afterwards.

import { FIELD_LENGTH_MAX } from '../../peer/handshake.js';
import { allMembers } from '../../raft/membership.js';
import { majority } from '../../raft/quorum.js';
import { rosterMember, withMember } from '../../raft/roster.js';
import type { Membership, Roster, RosterMember } from '../../raft/types.js';
import type { MemberLookup, PlannedChange } from './membership-plan.js';

/** A node that can join. */
export interface Newcomer {
  readonly id: string;
  readonly uuid: string;
  /** Fingerprint of its key. */
  readonly key: string;
  readonly address: string;
}

/** A string is a refusal. */
export type Plan = PlannedChange | string;

const MEMBERS_MAX = 32;

export function planAdd(membership: Membership, newcomer: Newcomer): Plan {
  const { voters, learners, roster } = membership;
  const fault = faultOf(membership, newcomer) ?? faultOfKey(roster, newcomer);
  if (fault !== null) return fault;
  return {
    voters,
    learners: [...learners, newcomer.id],
    roster: withMember(roster, { ...newcomer, promote: true }),
    what: 'Member added as a learner',
    member: newcomer.id,
  };
}

/** Adds several in one change. */
export function planAddAll(membership: Membership, newcomers: readonly Newcomer[]): Plan {
  let next: PlannedChange = { ...membership, what: 'Members added as learners', member: '' };
  for (const newcomer of newcomers) {
    const plan = planAdd({ ...membership, ...next }, newcomer);
    if (typeof plan === 'string') return plan;
    next = plan;
  }
  const member = newcomers.map(({ id }) => id).join(', ');
  return { ...next, what: 'Members added as learners', member };
}

/** Why the node cannot be added; null if it can. Its UUID is empty before it was asked. */
export function faultOf(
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
  const fault = faultOfDirectory(roster, id, uuid);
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

/** Why no member can have the data directory with this UUID; null if one can. */
function faultOfDirectory({ removed, members }: Roster, id: string, uuid: string): string | null {
  if (removed.includes(uuid)) {
    return (
      `${id} was removed from this cluster with the data it has. ` +
      `Reset it with RAFT.RESET ${id} at it (or empty its directories), then ask again`
    );
  }
  const same = members.find((member) => member.uuid === uuid && uuid !== '' && member.id !== id);
  return same === undefined ? null : `${id} runs on the data directory of ${same.id}`;
}

/** Two nodes with one key could not be told apart. */
function faultOfKey({ members }: Roster, { id, key }: Newcomer): string | null {
  const same = members.find((member) => member.key === key && member.id !== id);
  if (same === undefined) return null;
  return `${id} has the key of ${same.id}: stop it, delete its raft/member.key, and start it again`;
}

export function planRemove(membership: Membership, facts: MemberLookup, id: string): Plan {
  const { voters, learners, roster } = membership;
  if (!allMembers(membership).includes(id)) return unknown(membership, id);
  const staying = voters.filter((voter) => voter !== id);
  const fault = faultOfVoters(membership, staying, facts, `without ${id}`);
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
  if (row === null) return unknown(membership, id);
  if (voters.includes(id)) return `${id} is a voter already`;
  const { alive, caughtUp, tooSmall } = facts(id);
  if (tooSmall) return tooSmall;
  if (!alive) return `${id} cannot be reached at ${row.address}: bring it back first`;
  if (!caughtUp) {
    if (row.promote) return `${id} is not caught up; it becomes a voter by itself when it is`;
    return { ...same(membership, { ...row, promote: true }), what: 'Learner is to become a voter' };
  }
  return {
    voters: [...voters, id],
    learners: learners.filter((learner) => learner !== id),
    roster: withMember(roster, { ...row, promote: true }),
    what: 'Learner promoted',
    member: id,
  };
}

export function planDemote(membership: Membership, facts: MemberLookup, id: string): Plan {
  const { voters, learners, roster } = membership;
  const row = rosterMember(roster, id);
  if (row === null) return unknown(membership, id);
  const stays = { ...row, promote: false };
  if (learners.includes(id)) {
    if (!row.promote) return `${id} is a learner already and stays one`;
    return { ...same(membership, stays), what: 'Learner will not be promoted' };
  }
  const staying = voters.filter((voter) => voter !== id);
  const fault = faultOfVoters(membership, staying, facts, `with ${id} as a learner`);
  if (fault !== null) return fault;
  return {
    voters: staying,
    learners: [...learners, id],
    roster: withMember(roster, stays),
    what: 'Voter demoted to learner',
    member: id,
  };
}

/** Readmits a member that lost its disk. The operator vouches for the node's identity. */
export function planReadmit(membership: Membership, facts: MemberLookup, node: Newcomer): Plan {
  const { voters, learners, roster } = membership;
  const { id, uuid, key } = node;
  const row = rosterMember(roster, id);
  if (row === null) return unknown(membership, id);
  const copied = faultOfKey(roster, node);
  if (copied !== null) return copied;
  const changed = withMember(roster, { ...row, ...node });
  if (row.uuid === uuid) {
    if (row.key === key) return `${id} has its key and its data: there is nothing to readmit`;
    return { voters, learners, roster: changed, what: 'Member has a new key', member: id };
  }
  const unusable = faultOfDirectory(roster, id, uuid);
  if (unusable !== null) return unusable;
  const staying = voters.filter((voter) => voter !== id);
  const fault = faultOfVoters(membership, staying, facts, `with ${id} as a learner`);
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
  if (!allMembers(membership).includes(old)) return unknown(membership, old);
  const fault = faultOf(membership, newcomer) ?? faultOfKey(roster, newcomer);
  if (fault !== null) return fault;
  const { id } = newcomer;
  const wasVoter = voters.includes(old);
  const next = voters.map((voter) => (voter === old ? id : voter));
  // The new node has no data yet: the others must be a majority without it.
  const withoutNew: MemberLookup = (member) =>
    member === id ? { ...facts(member), alive: false } : facts(member);
  const lost = faultOfVoters(membership, next, withoutNew, `with ${id}, still empty, for ${old}`);
  if (lost !== null) return `${lost}. Or add ${id} first, and remove ${old} when it is a voter`;
  return {
    voters: next,
    learners: [...learners.filter((learner) => learner !== old), ...(wasVoter ? [] : [id])],
    roster: withMember(roster, { ...newcomer, promote: true }),
    what: 'Member replaced',
    member: `${old} by ${id}`,
  };
}

function faultOfVoters(
  membership: Membership,
  next: readonly string[],
  facts: MemberLookup,
  how: string,
): string | null {
  if (next.length === 0) {
    const [last] = membership.voters;
    return `${last} is the last voter: add another first, or end the cluster with RAFT.RESET at it`;
  }
  const away = next.filter((id) => !facts(id).alive);
  const needed = majority(next.length);
  if (next.length - away.length >= needed) return null;
  return (
    `${how} the voters would be ${next.join(', ')}, of which ${needed} are needed, and ` +
    `${away.join(', ')} cannot be reached: the cluster would stop. Bring them back first`
  );
}

function same(membership: Membership, row: RosterMember): PlannedChange {
  const { voters, learners, roster } = membership;
  return { voters, learners, roster: withMember(roster, row), what: '', member: row.id };
}

function unknown(membership: Membership, id: string): string {
  return `${id} is not a member; the members are ${allMembers(membership).join(', ')}`;
}
