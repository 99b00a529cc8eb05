// Decides which commands a node refuses when disk space is short. Queues must keep draining,
// because nothing else frees the space. Unlike a lack of memory, this cannot be left to `apply`: a
// command that is refused there has already used space in the log. Queue scripts are therefore
// recognized by the calls that tell a store without memory whether to run them (client/jobs/lua/).

import { NO_SCRIPT } from '../../commands/scripting/scripting.js';
import type { Machine } from '../../machine/machine.js';
import type { Group } from '../../replica/group.js';
import type { RequestDecoder } from '../../resp/decoder.js';
import { ErrorReply } from '../../resp/reply.js';
import type { CommandEntry } from './command-table.js';
import type { Transaction } from './transaction.js';

const DISK_LOW = new ErrorReply(
  'MISCONF A member is low on disk space: new mail is refused; the command was not executed',
);

const ADDING_SCRIPT = "call('GET', STEP)";
const DRAINING_SCRIPT = /call\('GETEX', STEP\)|pcall\('GETEX', key\)|':allow-oom'/;
/** The script that extends or releases a lock never needs memory, so it has no such call. */
const LOCK_KEY = '{cluster}:lock:';
const MAIL_QUEUE_KEY = /\{(?:q|bodies)\}:seq$/;
/** A part of a new body, or the key with which mail nodes test whether the store has room. */
const NEW_MAIL_KEY = /\{bodies\}:job:|\{q\}:probe$/;
/** Draining a smaller queue would not relieve a disk, so low disk space does not stop it. */
const MAIL_BACKLOG_BYTES_MIN = 16 * 2 ** 20;

/** The error for a command that needs disk space, or null if it may run. */
export function refusalForDiskSpace(
  { growthRefusal, isDiskLow, machine }: Group,
  transaction: Transaction | null,
  entry: CommandEntry,
  request: RequestDecoder,
): ErrorReply | null {
  if (growthRefusal === null) {
    const hasBacklog = isDiskLow && machine.keyspace.externalBytes > MAIL_BACKLOG_BYTES_MIN;
    return hasBacklog && addsMail(machine, entry, request) ? DISK_LOW : null;
  }
  if (transaction === null && isScript(entry)) {
    const source = sourceOf(machine, entry, request);
    if (source === undefined) return NO_SCRIPT;
    return drainsQueue(source, firstKeyOf(request)) ? null : growthRefusal;
  }
  // Deletions and expiry commands are allowed, as are transactions that contain nothing else.
  const { needsRoom } = transaction !== null && entry.route === 'exec' ? transaction : entry;
  return needsRoom ? growthRefusal : null;
}

/** `key` is the script's first key. */
export function drainsQueue(source: string, key: string): boolean {
  if (source.includes(ADDING_SCRIPT)) return false;
  return DRAINING_SCRIPT.test(source) || key.includes(LOCK_KEY);
}

function addsMail(machine: Machine, entry: CommandEntry, request: RequestDecoder): boolean {
  if (entry.name === 'set') return NEW_MAIL_KEY.test(request.argument(1));
  if (!isScript(entry) || !MAIL_QUEUE_KEY.test(firstKeyOf(request))) return false;
  return sourceOf(machine, entry, request)?.includes(ADDING_SCRIPT) === true;
}

function isScript({ name }: CommandEntry): boolean {
  return name === 'eval' || name === 'evalsha';
}

function sourceOf(
  { scripting }: Machine,
  { name }: CommandEntry,
  request: RequestDecoder,
): string | undefined {
  return name === 'eval' ? request.argument(1) : scripting?.cache.find(request.argument(1))?.body;
}

function firstKeyOf(request: RequestDecoder): string {
  return request.count > 3 ? request.argument(3) : '';
}
