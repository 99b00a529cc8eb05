// How many more voters may fail before writes are refused.

import type { MemberView } from './cluster-view.js';

/** A member that lags by more entries than this does not count toward the quorum. */
export const LAG_MAX = 1_000;

/** A member may be unreachable from this machine but connected to its peers. */
export function isUp({ info, isConnected }: MemberView): boolean {
  return info !== null || isConnected;
}

/** INFO flags that prevent a running member from persisting entries. */
const BLOCKING_FLAGS = [
  'raft_quarantined',
  'raft_behind',
  'helios_disk_full',
  'helios_disk_stalled',
] as const;

/** True if the member can currently contribute to a write quorum. */
export function canAcknowledge(member: MemberView): boolean {
  const { info, lag } = member;
  return (
    isUp(member) && (lag ?? 0) <= LAG_MAX && BLOCKING_FLAGS.every((name) => info?.get(name) !== '1')
  );
}

/** How many more voters can fail. Negative if the write quorum is already lost. */
export function failureTolerance(members: readonly MemberView[]): number {
  const voters = members.filter(({ role }) => role !== 'learner');
  return voters.filter(canAcknowledge).length - Math.floor(voters.length / 2) - 1;
}
