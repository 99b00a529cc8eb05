// `doctor` checks for members that are running but do not replicate this cluster's data.

import type { MemberView, StoreView } from './cluster-view.js';
import { type Detachment, detachmentOf, isForming } from './failures.js';
import type { Finding } from './findings.js';

const DIAGNOSES: Record<Exclude<Detachment, 'fenced'>, Pick<Finding, 'what' | 'advice'>> = {
  partitioned: {
    what: 'answers clients, but its replication link is down',
    advice:
      'Unless it is still starting, check the firewall between the Raft ports, and its log for refused connections.',
  },
  unresponsive: {
    what: 'is connected, but does not respond to its peers',
    advice:
      'Look for a long command or a frozen process, and for a firewall that blocks one direction between the Raft ports.',
  },
  'other cluster': {
    what: 'belongs to a different cluster',
    advice:
      'If it lost its disk, see "A wiped node started a second cluster" in docs/operate/disaster-recovery.md. ' +
      'Otherwise another node is using its client address.',
  },
  'other timeline': {
    what: 'is on a different timeline after a disaster recovery',
    advice:
      'Restore the connection between the Raft ports, or stop the members that the recovery left behind.',
  },
};

export function detachedMembers(view: StoreView): Finding[] {
  if (isForming(view)) return [];
  return view.members.flatMap((member): Finding[] => {
    const detachment = detachmentOf(member, view.members);
    // recovery-findings.ts explains a fence.
    if (detachment === null || detachment === 'fenced') return [];
    return [{ level: 'problem', member: member.id, ...DIAGNOSES[detachment] }];
  });
}

export function digestSplit({ members }: StoreView): Finding[] {
  const isSplit = ({ info }: MemberView): boolean =>
    info?.get('raft_checkpoint_verdict') === 'split';
  if (!members.some(isSplit)) return [];
  const what = 'the members hold different data, and no quorum agrees on one copy';
  const advice = 'Stop the writers, and follow "HeliosDataDiffers" in docs/operate/alerts.md.';
  return [{ level: 'problem', member: '', what, advice }];
}
