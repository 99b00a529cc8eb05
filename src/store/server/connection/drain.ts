// Drains the client connections of a stopping node. The node takes no further data command from a
// connection, answers those that it has taken, and closes the connection. An unanswered command was
// therefore not executed, and the client can resend it. An error would reach the application.
//
// ioredis does not resend the rest of a partly answered pipeline or transaction, so the node first
// finishes those that it has begun.

import { waitUntil } from '../../../platform/wait-until.js';
import type { Gate } from '../instruments/gates.js';
import type { RespServer } from './resp-server.js';
import type { Session } from './session.js';

/** How long begun pipelines and transactions may continue. */
const FINISH_MS_MAX = 1000;

/** Health checks pass. So does the HTTP API, which turns the node's refusal into a 503. */
const ALL_DATA_COMMANDS: Gate = {
  name: 'drain',
  until: Number.POSITIVE_INFINITY,
  holds: ({ name, usesData }, mayWrite, client) =>
    (usesData || mayWrite || name === 'multi') && !client?.isInProcess,
};

const NEW_PIPELINES: Gate = {
  ...ALL_DATA_COMMANDS,
  holds: (command, mayWrite, client) =>
    !client?.continuesPipeline && ALL_DATA_COMMANDS.holds(command, mayWrite, client),
};

/** Resolves when no client starts another write. Earlier writes may still be pending. */
export async function drainClients({ clients, clock, gates, group }: RespServer): Promise<void> {
  gates.close(NEW_PIPELINES);
  const isDone = (): boolean => group.leaderId === '' || ![...clients.values()].some(isBusy);
  await waitUntil(clock, FINISH_MS_MAX, isDone);
  gates.close(ALL_DATA_COMMANDS);
}

/** A pending reply counts, because a command that is tried as a read may still become a write. */
function isBusy(session: Session): boolean {
  if (session.answersLater || session.isInProcess) return false;
  return session.replies.length > 0 || (!session.blocked && session.hasUnfinishedInput);
}
