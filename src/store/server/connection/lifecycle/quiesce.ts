// Stops taking data commands, at a point from which each client can resend on a new connection.
// ioredis does not resend the rest of a partly answered pipeline or transaction, and it does not
// repeat a WATCH. The gate therefore closes in stages, and what has begun can finish.

import { waitUntil } from '../../../platform/wait-until.js';
import type { Gate, GatedClient, GatedCommand } from '../../gates.js';
import type { Session, SessionServer } from '../session.js';
import { FINISH_MS_MAX } from './lifecycle.js';

/** Watches end this much earlier, so that a leftover one cannot cause a cut within a pipeline. */
const LAST_PIPELINE_MS = 100;

/** False for health checks, and for the HTTP API, which has its own connections. */
export function isDataCommand(
  { name, usesData }: GatedCommand,
  mayWrite: boolean,
  client?: GatedClient,
): boolean {
  return (usesData || mayWrite || name === 'multi') && !client?.isInProcess;
}

const DRAIN_GATE: Gate = { name: 'drain', until: Number.POSITIVE_INFINITY, holds: isDataCommand };

/**
 * Drains a stopping node: a connection that reaches the gate closes after its last reply. The
 * client can resend an unanswered command, whereas an error would reach the application.
 */
export function drainClients(server: SessionServer): Promise<void> {
  return quiesce(server, DRAIN_GATE, Number.POSITIVE_INFINITY);
}

/**
 * Resolves when `gate` is closed for the affected clients. Earlier writes may still be pending.
 * A WATCH delays the gate only until its connection has been idle for `idleWatchMs`.
 */
export async function quiesce(
  { clients, clock, gates, group }: SessionServer,
  gate: Gate,
  idleWatchMs: number,
  isAffected: (session: Session) => boolean = () => true,
): Promise<void> {
  const deadline = clock.monotonic() + FINISH_MS_MAX;
  const waitWhileAny = (until: number, test: (session: Session) => boolean): Promise<boolean> => {
    const isDone = (): boolean =>
      group.leaderId === '' ||
      ![...clients.values()].some((each) => test(each) && isAffected(each));
    return waitUntil(clock, until - clock.monotonic(), isDone);
  };
  const isBusyOrWatching = (session: Session): boolean =>
    isBusy(session) ||
    (session.isWatching &&
      !session.blocked &&
      group.now() - session.activity.lastActiveAt < idleWatchMs);

  gates.close(except(gate, continuesTransaction));
  await waitWhileAny(deadline - LAST_PIPELINE_MS, isBusyOrWatching);
  gates.close(except(gate, continuesPipeline));
  await waitWhileAny(deadline, isBusy);
  gates.close(gate);
}

/** A pending reply counts, because a command that is tried as a read may still become a write. */
function isBusy(session: Session): boolean {
  if (session.answersLater || session.isInProcess) return false;
  return session.replies.length > 0 || (!session.blocked && session.hasUnfinishedInput);
}

function except(gate: Gate, passes: (command: GatedCommand, client: GatedClient) => boolean): Gate {
  return {
    ...gate,
    holds: (command, mayWrite, client) =>
      !(client !== undefined && passes(command, client)) && gate.holds(command, mayWrite, client),
  };
}

function continuesTransaction(command: GatedCommand, client: GatedClient): boolean {
  return client.isWatching || continuesPipeline(command, client);
}

/** A WATCH that arrives together with the previous EXEC begins the next transaction. */
function continuesPipeline({ name }: GatedCommand, client: GatedClient): boolean {
  return client.continuesPipeline && !(name === 'watch' && client.activity.lastCommand === 'exec');
}
