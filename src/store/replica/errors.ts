// Errors from the Raft group. UNKNOWN means that the command may or may not have been executed. All
// other replies guarantee that it was not and never will be. Fatal errors are at the end.

import { OperationalError } from '../../base/errors.js';
import {
  CONDITION,
  CONDITIONS,
  type ConditionSet,
  EFFECTS,
} from '../../base/protocol/conditions.js';
import { ErrorReply } from '../resp/reply.js';

const CONDITION_REPLIES = new Map(
  CONDITIONS.flatMap((name) => {
    const { reply } = EFFECTS[name];
    return reply === undefined ? [] : [[CONDITION[name], new ErrorReply(reply)]];
  }),
);

/** The reply of the first of these conditions, which is the lowest bit. Each must have a reply. */
export function refusalFor(conditions: ConditionSet): ErrorReply | null {
  return conditions === 0 ? null : CONDITION_REPLIES.get(conditions & -conditions)!;
}

/** The write was never sent to a leader. */
export const CLUSTER_DOWN = refusalFor(CONDITION.leaderless)!;
export const REMOVED = refusalFor(CONDITION.removed)!;
export const SHUTTING_DOWN = refusalFor(CONDITION.stopping)!;
export const NODE_LAGGING = refusalFor(CONDITION.behind)!;
export const CANCELLED = new ErrorReply(
  'CLUSTERDOWN This node was out of contact with the cluster; the command was not executed',
);
export const READ_TIMEOUT = new ErrorReply(
  'CLUSTERDOWN No quorum confirmed the read within the time limit; use READONLY for local reads',
);
export const TOO_STALE = new ErrorReply(
  'CLUSTERDOWN The data of this node may be older than read_max_staleness; the command was not ' +
    'executed. Connect to another node',
);
/** MISCONF is what Redis replies when it cannot write its append-only file. */
export const DISK_FULL = new ErrorReply(
  'MISCONF The disk is full: writes that need room are refused; the command was not executed. ' +
    'Reads and deletes still work',
);
export const UNKNOWN_OUTCOME = new ErrorReply(
  'UNKNOWN outcome: the cluster did not answer in time; the write may or may not have been executed',
);
/** This node got the state after the write as a snapshot, so it never computed the reply. */
export const UNKNOWN_RESULT = new ErrorReply(
  'UNKNOWN outcome: the write was processed, but this node was behind and does not have its reply',
);

/** The rebuilt state lacks writes that this node acknowledged, so its sequence has a gap. */
export function lostWritesError(nodeId: string): OperationalError {
  return new OperationalError(
    'E_ORIGIN_LOST',
    `${nodeId} answered writes that the majority does not have: its memory was damaged. Start it ` +
      'again: it gets new data, and its writes begin a new sequence.',
  );
}

/** The Raft core detected that this node has lost entries or votes that it had acknowledged. */
export function lostLogError(fault: string, nodeId: string): OperationalError {
  return new OperationalError(
    'E_LOG_LOST',
    `${nodeId} cannot vote any more: ${fault}. Its data directory was emptied or replaced`,
  );
}

/** This node or the leader has lost entries that were acknowledged without a sync. */
export function unsyncedLogError(fault: string, nodeId: string, fsync: string): OperationalError {
  return new OperationalError(
    'E_LOG_LOST',
    `${nodeId} must fetch the leader's data: ${fault}. With aof_fsync: ${fsync}, a power cut can ` +
      'lose the latest writes',
  );
}
