// Observes the commands that scripts call, for INFO commandstats and the audit log. Like any other
// command, they count at the node whose client sent the script. Their run time stays part of EVAL
// or FCALL. Also logs each suspension of a script.

import { describeFault, describeKey, describeScope } from '../commands/scripting/suspensions.js';
import { ErrorReply } from '../resp/reply.js';
import type { Server } from './server.js';
import { ACTIONS_PER_WRITE_MAX, scriptAction, type WriteAction } from './write-actions.js';

/** Appends audited actions to `actions`. The write that ran the script removes them. */
export function observeScriptCalls(
  server: Server & { warn(message: string): void },
  actions: WriteAction[],
): void {
  const { machine } = server.group;
  const { scriptCalls } = server.stats;
  if (machine.scripting === null) return;
  const { suspensions, localSuspensions } = machine.scripting.running;
  for (const each of [suspensions, localSuspensions]) {
    each.onSuspended = (record, ms) => {
      const { scope, key } = describeScope(record);
      const lastKey = describeKey(record);
      const cause = lastKey === '' ? '' : `; its last call had the key ${lastKey}`;
      const where = key === '' ? cause : ` on the key ${key}`;
      const what = scope === 'script' ? 'it is' : `${scope} scripts are`;
      server.warn(
        `script ${record.name} ${describeFault(record)}; ${what} suspended for ${Math.ceil(ms / 1000)} s${where}`,
      );
    };
  }
  const audit = (action: WriteAction): void =>
    machine.keyspace.savepoint.deferLocally(() => {
      if (actions.length < ACTIONS_PER_WRITE_MAX) actions.push(action);
    });
  machine.scripting.running.onReply = (command, reply, args, db) => {
    if (machine.appliesForeign) return;
    const action = scriptAction(command, reply, args, db);
    if (action !== null) audit(action);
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
