// AUDIT.NOTE lets a client record an administrative action that consists of ordinary writes, such
// as deleting queued mail. The node supplies the user and the address, and marks the entry, so a
// client can pose neither as another user nor as the node.

import { AUDIT_NOTE_LEVEL } from '../../../base/feature-levels.js';
import { SYNTAX } from '../../commands/errors.js';
import { OK, type Reply } from '../../resp/reply.js';
import type { Client } from '../client.js';
import type { ServerCommand } from '../command.js';
import { perServer } from '../per-server.js';
import type { Server } from '../server.js';
import { NO_SCRIPT, rowsOf } from './row.js';

const row = rowsOf('server', 'shard');

const INTERRUPTED = 'interrupted; the outcome is unknown';
/** The audit log keeps 500 characters of up to four bytes each. */
const ACTION_BYTES_MAX = 2_000;

/** For each client, the action that it has announced but not finished. */
const openActionsOf = perServer((server) => {
  const open = new Map<Client, string>();
  server.onClientClosed((client) => {
    const action = open.get(client);
    open.delete(client);
    if (action !== undefined) record(server, client, action, INTERRUPTED);
  });
  return open;
});

function record(server: Server, { user, remote }: Client, action: string, result: string): void {
  server.onAction({ user, remote: `${remote} (reported)` }, [action], result);
}

function auditNote(client: Client, args: readonly string[], server: Server): Reply {
  if (args.length > 3) return SYNTAX;
  const [, text = '', result] = args;
  const action = text.slice(0, ACTION_BYTES_MAX);
  const open = openActionsOf(server);
  const announced = open.get(client) ?? action;
  open.delete(client);
  if (announced !== action) record(server, client, announced, INTERRUPTED);
  if (result === undefined) open.set(client, action);
  else record(server, client, action, result);
  return OK;
}

export const auditCommands: readonly ServerCommand[] = [
  row('audit.note', -2, NO_SCRIPT, auditNote, {
    level: AUDIT_NOTE_LEVEL,
    // Queues are administered with scripts, so whoever can do that can also record it.
    categories: ['+scripting'],
    docs: [
      '7.2.0',
      'O(1)',
      'Adds an action to the audit log; without a result, once the result follows or the client disconnects.',
    ],
  }),
];
