// Counts the commands that scripts call, for INFO commandstats. Like any other command, they count
// at the node whose client sent the script. Their run time stays part of EVAL or FCALL.

import { ErrorReply } from '../resp/reply.js';
import type { Server } from './server.js';

export function countScriptCalls({ group: { machine }, stats: { scriptCalls } }: Server): void {
  if (machine.scripting === null) return;
  machine.scripting.running.onReply = ({ name }, reply) => {
    if (machine.appliesForeign) return;
    let counts = scriptCalls.get(name);
    if (counts === undefined) {
      counts = { calls: 0, failed: 0 };
      scriptCalls.set(name, counts);
    }
    counts.calls++;
    if (reply instanceof ErrorReply) counts.failed++;
  };
}
