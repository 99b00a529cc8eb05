// Decides whether a node may be promoted after a permanent loss of quorum, and what becomes of the
// other members.

import { FLOOR_LEVEL } from '../../../base/feature-levels.js';
import { allMembers, isVoter } from '../../raft/membership.js';
import { withRole } from '../../raft/placement.js';
import { jointVote } from '../../raft/quorum.js';
import { rosterMember, withMember } from '../../raft/roster.js';
import type { LogEnd } from '../../raft/timeline.js';
import type { Membership, Roster } from '../../raft/types.js';

/** What a member tells a node that is about to be promoted. */
export interface SurvivorReport extends LogEnd {
  /** Empty if the member hears no leader. */
  readonly leader: string;
  readonly isRecovering: boolean;
}

export interface RecoveryRequest {
  readonly nodeId: string;
  readonly membership: Membership;
  readonly log: LogEnd;
  /** From the other members that answer. */
  readonly reports: ReadonlyMap<string, SurvivorReport>;
  /** Accept the loss of entries that only other survivors have. */
  readonly force: boolean;
}

/** Why the node must not be promoted; null if it may be. */
export function recoveryRefusal(request: RecoveryRequest): string | null {
  const { nodeId, membership, log, reports, force } = request;
  for (const [id, { leader, isRecovering }] of reports) {
    if (leader !== '') return `the leader ${leader} still answers ${id}, so the quorum is not lost`;
    if (isRecovering) return `a recovery is also running on ${id}: recover only one node`;
  }
  const running = new Map([nodeId, ...reports.keys()].map((id) => [id, true]));
  if (jointVote(membership.voters, membership.outgoing, running) === 'won') {
    const voters = [...running.keys()].filter((id) => isVoter(membership, id));
    return `a quorum can be reached (${voters.join(', ')}): wait for it to elect a leader`;
  }
  const [newest] = [...reports].sort(([, a], [, b]) => compareLogs(b, a));
  if (force || newest === undefined || compareLogs(newest[1], log) <= 0) return null;
  const [id, { lastIndex }] = newest;
  return (
    `${id} has a newer log (up to entry ${lastIndex}, here ${log.lastIndex}): recover ${id} ` +
    'instead, or add FORCE (helios-cli: --force) to discard its newer entries'
  );
}

function compareLogs(a: LogEnd, b: LogEnd): number {
  return a.lastTerm - b.lastTerm || a.lastIndex - b.lastIndex;
}

/**
 * The members that keep their data directories: those that are running, and all read replicas. An
 * unreachable replica cannot form a quorum, so its log can be checked when it returns.
 */
export function survivorsOf(membership: Membership, running: readonly string[]): string[] {
  const isReplica = (id: string): boolean =>
    !isVoter(membership, id) && rosterMember(membership.roster, id)?.promote === false;
  return allMembers(membership).filter((id) => running.includes(id) || isReplica(id));
}

/**
 * Bans the data directories of the lost members. All members keep their wanted roles, so former
 * voters vote again once they have caught up with the promoted node. Older data rises to the
 * floor in the same entry, so that the recovery keeps a complete incoming migration.
 */
export function recoveredRoster(
  { roster }: Membership,
  promoted: string,
  survivors: readonly string[],
): Roster {
  const raised = { ...roster, level: Math.max(roster.level, FLOOR_LEVEL) };
  return roster.members.reduce((next, row) => {
    if (row.id === promoted) return withMember(next, withRole(row, 'voter'));
    return survivors.includes(row.id) ? next : withMember(next, { ...row, uuid: '' });
  }, raised);
}
