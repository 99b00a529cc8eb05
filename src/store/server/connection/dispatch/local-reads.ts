// Refuses local reads while this node's data is older than `read_max_staleness`.

import type { Staleness } from '../../../replica/reads/staleness.js';
import type { ErrorReply } from '../../../resp/reply.js';
import type { Server } from '../../server.js';
import type { Session } from '../session.js';
import type { CommandEntry } from './command-table.js';

/** Applies the setting, now and when it changes, and wakes the reads that wait for a probe. */
export function limitStaleness(server: Server, staleness: Staleness): void {
  staleness.limitMs = server.settings.values.readMaxStaleness;
  server.settings.onChange(({ readMaxStaleness }) => {
    staleness.limitMs = readMaxStaleness;
  });
  staleness.onKnown = () => server.gates.recheck('staleness');
}

/** For a connection with local reads. Null if the command can be dispatched. */
export function checkStaleness(session: Session, entry: CommandEntry): ErrorReply | 'waits' | null {
  const { server } = session;
  const { transaction } = session.multi;
  // While min-replicas-to-write refuses writes, every script runs as a read.
  const isRead = entry.route === 'read' || (entry.runsScript && server.tooFewReplicas !== null);
  // A transaction that may write goes through the log, where its reads are never stale.
  const isLocal = transaction === null ? isRead : entry.route === 'exec' && !transaction.mayWrite;
  return isLocal ? server.group.staleRefusal : null;
}
