// Drains the client connections of a stopping node. The node takes no further data command from a
// connection, answers those that it has taken, and closes the connection. An unanswered command was
// therefore not executed, and the client can resend it. An error would reach the application.

import type { Gate } from '../../gates.js';
import type { RespServer } from '../resp-server.js';
import { FINISH_MS_MAX } from '../session.js';
import { isDataCommand, quiesce } from './quiesce.js';

const DRAIN_GATE: Gate = { name: 'drain', until: Number.POSITIVE_INFINITY, holds: isDataCommand };

/** Resolves when no client starts another write. Earlier writes may still be pending. */
export function drainClients(server: RespServer): Promise<void> {
  const limits = { finishMs: FINISH_MS_MAX, idleWatchMs: Number.POSITIVE_INFINITY };
  return quiesce(server, DRAIN_GATE, limits);
}
