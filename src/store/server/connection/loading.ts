// While this node loads its data, or catches up after a start, it answers commands that need no
// data. The others wait for a while, since that is often soon over.

import { ErrorReply } from '../../resp/reply.js';
import type { CommandEntry } from './command-table.js';
import { HOLD } from './hold.js';
import type { Session, SessionServer } from './session.js';

/** So long a connection waits, ms; then its commands are refused. */
const PATIENCE_MS = 5000;

export const LOADING = new ErrorReply(
  'LOADING This node loads its data; the command was not executed',
);

/** Whether the command waits or is refused; null if it can be dispatched. */
export function waitsForData(
  server: SessionServer,
  session: Session,
  entry: CommandEntry,
): ErrorReply | 'waits' | null {
  if (server.readiness.opening) {
    if (entry.withoutGroup) return null;
  } else if (needsNothingLoaded(server, entry) || !server.readiness.isLoading) {
    return null;
  } else if (session.readOnlyMode && entry.route === 'read') {
    return null;
  }
  const now = server.clock.monotonic();
  session.dataWantedAt ??= now;
  return now - session.dataWantedAt < PATIENCE_MS ? 'waits' : LOADING;
}

/** The feature level is in the log too, also in that of a new cluster. */
function needsNothingLoaded(server: SessionServer, entry: CommandEntry): boolean {
  return entry.whileLoading && entry.level <= server.group.machine.level;
}

/** To be called often while the node loads: commands that have waited for long go on. */
export function releaseLate(server: SessionServer, sessions: Iterable<Session>): void {
  const { readiness, clock } = server;
  const waits = readiness.isLoading ? PATIENCE_MS : Number.NEGATIVE_INFINITY;
  const before = clock.monotonic() - waits;
  for (const session of sessions) {
    const { dataWantedAt } = session;
    if (dataWantedAt !== null && dataWantedAt <= before) session.backpressure.release(HOLD.GATE);
  }
}
