// How many more voters may fail before writes are refused.

import type { MemberView } from './cluster-view.js';

/** Entries. A member that lacks more has to catch up first. */
export const LAG_MAX = 1_000;

/** A member may be hidden from this machine and still serve the others. */
export function isUp({ info, isConnected }: MemberView): boolean {
  return info !== null || isConnected;
}

/** What keeps a member that runs from writing down what the leader sends. */
const HINDRANCES = [
  'raft_quarantined',
  'raft_behind',
  'helios_disk_full',
  'helios_disk_stalled',
] as const;

/** Whether writes could go on with this member in the place of one that fails. */
export function canAcknowledge(member: MemberView): boolean {
  const { info, lag } = member;
  return (
    isUp(member) && (lag ?? 0) <= LAG_MAX && HINDRANCES.every((name) => info?.get(name) !== '1')
  );
}

/** Below 0 if writes wait or are refused now. */
export function canSpare(members: readonly MemberView[]): number {
  const voters = members.filter(({ role }) => role !== 'learner');
  return voters.filter(canAcknowledge).length - Math.floor(voters.length / 2) - 1;
}
