// Chooses the next step that brings a cluster's membership closer to a wanted list.

import type { Peer } from '../../config/peers.js';
import type { MemberView, StoreView } from '../../diagnostics/cluster-view.js';
import { memberFitness } from '../../diagnostics/failures.js';

export interface MembershipGoal {
  readonly peers: readonly Peer[];
  readonly mayAdd: boolean;
  readonly mayRemove: boolean;
}

export type MembershipStep =
  | { readonly do: 'finish' }
  | { readonly do: 'wait'; readonly reason: string }
  | { readonly do: 'add'; readonly peers: readonly Peer[] }
  | { readonly do: 'transfer' | 'remove'; readonly id: string };

/** Adds before it removes, so that the data never has fewer copies than necessary. */
export function nextMembershipStep(view: StoreView, goal: MembershipGoal): MembershipStep {
  const { members, leader } = view;
  if (leader === '') return wait('the cluster has no leader');
  const staying = members.filter(({ id }) => goal.peers.some((peer) => peer.id === id));
  const leaving = members.filter((member) => !staying.includes(member));
  const missing = goal.peers.filter(({ id }) => !members.some((member) => member.id === id));
  if (goal.mayAdd && missing.length > 0) return { do: 'add', peers: missing };

  const removes = goal.mayRemove && leaving.length > 0;
  const voters = staying.filter(({ wantedRole }) => wantedRole === 'voter');
  const learners = voters.filter(({ role }) => role === 'learner');
  if (learners.length > 0 && (goal.mayAdd || removes)) {
    return wait(`${idsOf(learners)} must catch up first`);
  }
  if (!removes) return { do: 'finish' };

  const [successor] = voters;
  if (successor === undefined) return wait('no voter would remain');
  const unhealthy = voters.filter(
    (voter) => voter.info === null || !memberFitness(voter).dependable,
  );
  if (unhealthy.length > 0) {
    return wait(`${idsOf(unhealthy)} must be healthy before ${idsOf(leaving)} can be removed`);
  }
  // Failed members go first, because removing a healthy member could cost the quorum.
  const followers = leaving.filter(({ id }) => id !== leader);
  const next = followers.find((member) => !memberFitness(member).dependable) ?? followers.at(-1);
  return next === undefined ? { do: 'transfer', id: successor.id } : { do: 'remove', id: next.id };
}

function wait(reason: string): MembershipStep {
  return { do: 'wait', reason };
}

function idsOf(members: readonly MemberView[]): string {
  return members.map(({ id }) => id).join(', ');
}
