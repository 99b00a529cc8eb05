// While the node is loading or catching up, it answers only commands that need no data. Other
// commands wait briefly before they are refused, because loading is often quick.

import { ErrorReply } from '../../../resp/reply.js';
import type { Session, SessionServer } from '../session.js';
import type { CommandEntry } from './command-table.js';

/** How long commands wait before they are refused. */
const LOAD_WAIT_MS = 5000;

export const LOADING = new ErrorReply(
  'LOADING This node is loading its data; the command was not executed',
);

/** When a command of each connection first had to wait, in monotonic ms. */
const waitStarts = new WeakMap<Session, number>();

/** Whether the command waits or is refused; null if it can be dispatched. */
export function waitsForData(session: Session, entry: CommandEntry): ErrorReply | 'waits' | null {
  const { server } = session;
  if (server.readiness.opening) {
    if (entry.withoutGroup) return null;
  } else if (mayRunWhileLoading(server, entry) || !server.readiness.isLoading) {
    return null;
  } else if (session.readMode.isLocal && entry.route === 'read') {
    return null;
  }
  const { obstacle } = server.readiness;
  if (obstacle !== null) return obstacle;
  const now = server.clock.monotonic();
  return now - waitStarts.getOrInsert(session, now) < LOAD_WAIT_MS ? 'waits' : LOADING;
}

/** The wait continues when a connection moves from the loading server to the full one. */
export function inheritLoadWait(session: Session, previous: Session): void {
  const start = waitStarts.get(previous);
  if (start !== undefined) waitStarts.set(session, start);
}

/** Gated commands must wait too, because the feature level comes from the log. */
function mayRunWhileLoading(server: SessionServer, entry: CommandEntry): boolean {
  return entry.whileLoading && entry.level <= server.group.machine.level;
}

/** Resumes connections whose wait has timed out. Call periodically while loading. */
export function releaseTimedOut(server: SessionServer, sessions: Iterable<Session>): void {
  const { readiness, clock } = server;
  const waits = readiness.isLoading ? LOAD_WAIT_MS : Number.NEGATIVE_INFINITY;
  const before = clock.monotonic() - waits;
  for (const session of sessions) {
    const start = waitStarts.get(session);
    if (start !== undefined && start <= before) session.backpressure.leaveGate('loading');
  }
}
