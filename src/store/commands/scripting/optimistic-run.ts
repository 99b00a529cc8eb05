// A run of a script that may write, on one node and without the log. It is valid only if every
// command that the script calls is a read. The verdict is outside Lua, where `pcall` cannot
// hide it.

import { ErrorReply, type Reply } from '../../resp/reply.js';
import { isNoOpWrite } from '../no-op-writes.js';
import type { Args, Command, CommandContext } from '../spec.js';

/** Bounds the memory of `calls`. A script with more calls uses the log. */
const CALLS_MAX = 10_000;

interface RecordedCall {
  readonly command: Command;
  readonly error: ErrorReply | null;
}

export class OptimisticRun {
  /** If true, the result must be discarded. */
  needsLog = false;
  /** Statistics count these calls only once the run has turned out to be valid. */
  readonly calls: RecordedCall[] = [];

  /** Server commands such as TIME are refused too, because their replies come from the entry. */
  admits(command: Command, args: Args, { db, clock }: CommandContext): boolean {
    const reads = command.flags.includes('readonly') || command.group === 'connection';
    const isHarmless = (reads && !command.logged) || isNoOpWrite(command, args, db, clock);
    this.needsLog ||= !isHarmless || this.calls.length >= CALLS_MAX;
    return !this.needsLog;
  }

  noteReply(command: Command, reply: Reply): void {
    this.calls.push({ command, error: reply instanceof ErrorReply ? reply : null });
  }
}
