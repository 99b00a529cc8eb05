// Observes the commands that scripts call, for INFO commandstats and the audit log. Like any other
// command, they count at the node whose client sent the script. Their run time stays part of EVAL
// or FCALL.

import { ErrorReply } from '../resp/reply.js';
import type { Server } from './server.js';
import { ACTIONS_PER_WRITE_MAX, scriptAction, type WriteAction } from './write-actions.js';

/** Appends audited actions to `actions`. The write that ran the script removes them. */
export function observeScriptCalls(
  { group: { machine }, stats: { scriptCalls } }: Server,
  actions: WriteAction[],
): void {
  if (machine.scripting === null) return;
  machine.scripting.running.onReply = (command, reply, args, db) => {
    if (machine.appliesForeign) return;
    const action = scriptAction(command, reply, args, db);
    if (action !== null && actions.length < ACTIONS_PER_WRITE_MAX) actions.push(action);
    const { name } = command;
    let counts = scriptCalls.get(name);
    if (counts === undefined) {
      counts = { calls: 0, failed: 0 };
      scriptCalls.set(name, counts);
    }
    counts.calls++;
    if (reply instanceof ErrorReply) counts.failed++;
  };
}
