// Decides whether the cluster can spare a running member.

import type { StoreView } from '../../diagnostics/cluster-view.js';
import { memberFitness } from '../../diagnostics/failures.js';

export type RestartVerdict =
  /** The other voters keep the quorum. */
  | { readonly kind: 'safe' }
  /** With one or two voters, every restart interrupts the service. */
  | { readonly kind: 'outage' }
  /** There is no quorum to keep, unless an election is under way. */
  | { readonly kind: 'leaderless' }
  | { readonly kind: 'blocked'; readonly reason: string };

export function restartVerdict({ members, leader }: StoreView, id: string): RestartVerdict {
  const voters = members.filter(({ role }) => role !== 'learner');
  if (leader === '') return { kind: 'leaderless' };
  if (!voters.some((voter) => voter.id === id)) return { kind: 'safe' };
  // A member that rejoins after losing its disk is a learner until it has caught up.
  const joining = members.filter(
    ({ role, wantedRole }) => role === 'learner' && wantedRole === 'voter',
  );
  if (voters.length + joining.length <= 2) return { kind: 'outage' };
  const others = voters.filter((voter) => voter.id !== id);
  const missing = others.filter((voter) => !memberFitness(voter).dependable);
  if (others.length - missing.length > voters.length / 2) return { kind: 'safe' };
  const names = [...missing, ...joining].map((member) => member.id).join(' and ');
  return { kind: 'blocked', reason: `a restart would lose the quorum, which needs ${names}` };
}
