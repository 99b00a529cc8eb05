// Which members count toward the quorum, and how many more voters may fail.

import {
  BEHIND_MS,
  CONDITION,
  type ConditionSet,
  conditionSet,
  type Fitness,
  fitnessOf,
  hasAny,
  listedFitness,
  type MemberCondition,
} from '../base/protocol/conditions.js';
import {
  type InfoFields,
  type MemberView,
  numberedFields,
  type StoreView,
} from './cluster-view.js';

/** What the member says about itself, directly or through its peers. */
export function reportedConditions({ info, conditions = [] }: MemberView): ConditionSet {
  const own = info?.get('raft_conditions');
  return conditionSet(own?.split(',') ?? conditions);
}

export function hasCondition(member: MemberView, name: MemberCondition): boolean {
  return hasAny(reportedConditions(member), CONDITION[name]);
}

export function isFenced(member: MemberView): boolean {
  return member.info?.get('raft_fenced') === '1';
}

/** Adds what the leader observes to the member's own report. */
export function memberFitness(member: MemberView): Fitness {
  const link = listedFitness({
    connected: member.isConnected,
    unresponsive: member.isUnresponsive,
  });
  const lag = (member.lagSeconds ?? 0) * 1_000 > BEHIND_MS ? CONDITION.behind : 0;
  return fitnessOf(reportedConditions(member) | link.conditions | lag);
}

/** True for a voter that runs on an empty data directory, which cannot vote for existing data. */
export function isEmptyVoter(member: MemberView): boolean {
  const { info, role } = member;
  // A member that is still reading its files reports an empty log too, but no UUID.
  const isEmpty = info?.get('raft_last_log_index') === '0' && Boolean(info.get('raft_node_uuid'));
  return isEmpty && role !== 'learner' && hasCondition(member, 'joining');
}

/** The voters that could form a quorum if they were running and connected. */
export function votersWithData(view: StoreView): MemberView[] {
  const voters = view.members.filter(({ role }) => role !== 'learner');
  return isForming(view) ? voters : voters.filter((voter) => !isEmptyVoter(voter));
}

/** A member may be unreachable from this machine but connected to its peers. */
export function isUp({ info, isConnected }: MemberView): boolean {
  return info !== null || isConnected;
}

/** True if the cluster has not bootstrapped yet. */
export function isForming({ members }: StoreView): boolean {
  const standings = members.flatMap(({ info }) => info?.get('raft_standing') ?? []);
  return standings.length > 0 && standings.every((standing) => standing === 'new');
}

/** Why a member that is up takes no part in replication. */
export type Detachment =
  'fenced' | 'empty' | 'other cluster' | 'other timeline' | 'partitioned' | 'unresponsive';

/** Null if the member replicates, or is down. */
export function detachmentOf(
  member: MemberView,
  members: readonly MemberView[],
): Detachment | null {
  const { info, isConnected, isUnresponsive } = member;
  if (isFenced(member)) return 'fenced';
  if (isEmptyVoter(member)) return 'empty';
  if (isConnected) return isUnresponsive ? 'unresponsive' : null;
  if (info === null) return null;
  // Links exist only within one cluster and timeline, so any connected member identifies both.
  const reference = members.find((each) => each.isConnected && each.info !== null)?.info;
  return (reference && identityConflict(info, reference)) ?? 'partitioned';
}

function identityConflict(a: InfoFields, b: InfoFields): Detachment | null {
  // A node that is empty or still loading has no cluster ID.
  if (!a.get('raft_cluster_id') || !b.get('raft_cluster_id')) return null;
  if (a.get('raft_cluster_id') !== b.get('raft_cluster_id')) return 'other cluster';
  return (a.get('raft_timeline') ?? '') === (b.get('raft_timeline') ?? '')
    ? null
    : 'other timeline';
}

export function isReplicating(member: MemberView): boolean {
  return memberFitness(member).reachable && !hasCondition(member, 'fenced');
}

/** How many more voters can fail. Negative if the write quorum is already lost. */
export function failureTolerance(members: readonly MemberView[]): number {
  const voters = members.filter(({ role }) => role !== 'learner');
  const quorum = Math.floor(voters.length / 2) + 1;
  const faults = numberedFields({ members }, 'raft_fault');
  const working = voters
    .filter(
      (voter) => memberFitness(voter).dependable && (voter.info !== null || !faults.has(voter.id)),
    )
    .map(({ id }) => id);
  const spare = working.length - quorum;
  const broken = brokenLinks(members);
  if (broken.length === 0) return spare;
  const areLinked = (a: string, b: string): boolean =>
    a === b || !broken.some((link) => link.includes(a) && link.includes(b));
  const canElect = (alive: readonly string[]): boolean =>
    alive.some((candidate) => alive.filter((id) => areLinked(candidate, id)).length >= quorum);
  for (let failures = 0; failures <= spare; failures++) {
    if (!subsetsOf(working, working.length - failures).every(canElect)) return failures - 1;
  }
  return spare;
}

/** Pairs of voters that both replicate, although the first cannot connect to the second. */
export function brokenLinks(members: readonly MemberView[]): [from: string, to: string][] {
  const voters = members.filter(
    (member) => member.role !== 'learner' && isReplicating(member) && !isEmptyVoter(member),
  );
  return voters.flatMap(({ id: from, info }) => {
    const unreachable = info?.get('raft_unreachable_peers')?.split(',') ?? [];
    return voters
      .filter(({ id }) => unreachable.includes(id))
      .map(({ id }): [string, string] => [from, id]);
  });
}

function subsetsOf(ids: readonly string[], size: number): string[][] {
  if (size === 0) return [[]];
  return ids.flatMap((id, at) =>
    subsetsOf(ids.slice(at + 1), size - 1).map((rest) => [id, ...rest]),
  );
}
