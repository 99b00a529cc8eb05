// Errors from the Raft group. UNKNOWN means that the command may or may not have been executed. All
// other replies guarantee that it was not and never will be. Fatal errors are at the end.

import { OperationalError } from '../../base/errors.js';
import { ErrorReply } from '../resp/reply.js';

/** The write was never sent to a leader. */
export const CLUSTER_DOWN = new ErrorReply(
  'CLUSTERDOWN No leader within the time limit; the command was not executed',
);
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
export const REMOVED = new ErrorReply(
  'CLUSTERDOWN This node was removed from the cluster; the command was not executed. Connect to ' +
    'another node',
);
export const SHUTTING_DOWN = new ErrorReply(
  'CLUSTERDOWN This node is shutting down; the command was not executed',
);
export const BUSY = new ErrorReply(
  'BUSY Too many writes are waiting on this node; the command was not executed',
);
export const NODE_LAGGING = new ErrorReply(
  'CLUSTERDOWN This node is behind the others and is catching up; the command was not executed. ' +
    'Connect to another node, or use READONLY for old data',
);
export const REPLICA_TOO_SMALL = new ErrorReply(
  'CLUSTERDOWN This replica has too little memory for the data and has stopped replicating; ' +
    'the command was not executed. Connect to another node',
);
export const VALUES_DROPPED = new ErrorReply(
  'LOADING This node is waiting for disk space for the mail queue; the command was not executed. ' +
    'Connect to another node',
);
export const QUARANTINED = new ErrorReply(
  "LOADING The data of this node differs from the majority's and is being replaced; the command " +
    'was not executed. Connect to another node',
);
/** A single node was restarted with peers and does not know yet whose data to keep. */
export const PEERS_UNKNOWN = new ErrorReply(
  'LOADING This node is waiting for its new peers to report whether they have data; the ' +
    'command was not executed. The log names the missing peers',
);
/** MISCONF is what Redis replies when it cannot write its append-only file. */
export const DISK_FULL = new ErrorReply(
  'MISCONF The disk is full: writes that need room are refused; the command was not executed. ' +
    'Reads and deletes still work',
);
export const DISK_BLOCKED = new ErrorReply(
  'MISCONF The disk of this node has no room left at all; the command was not executed',
);
/** Client libraries recognize the beginning, and fail over to another node. */
export const DIRECTORY_DELETED = new ErrorReply(
  'MISCONF The disk of this node has lost its data directory; the command was not executed',
);
export const DIVERGED = new ErrorReply(
  'CLUSTERDOWN This node is fenced, because it has committed writes that the leader lacks; the ' +
    'command was not executed. Connect to another node',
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
