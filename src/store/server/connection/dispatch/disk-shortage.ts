// Decides which commands a node refuses when disk space is short. Queues must keep draining,
// because nothing else frees the space. Unlike a lack of memory, this cannot be left to `apply`: a
// command that is refused there has already used space in the log.

import { isMailScriptKey, isNewMailKey } from '../../../../base/protocol/mail-on-disk.js';
import { roleOf } from '../../../../base/protocol/script-role.js';
import { NO_SCRIPT } from '../../../commands/scripting/scripting.js';
import type { Machine } from '../../../machine/machine.js';
import type { Group } from '../../../replica/group.js';
import type { RequestDecoder } from '../../../resp/decoder.js';
import { ErrorReply } from '../../../resp/reply.js';
import type { Transaction } from '../transactions/transaction.js';
import type { CommandEntry } from './command-table.js';

const DISK_LOW = new ErrorReply(
  'MISCONF A member is low on disk space: new mail is refused; the command was not executed',
);

/** Draining a smaller queue would not relieve a disk, so low disk space does not stop it. */
const MAIL_BACKLOG_BYTES_MIN = 16 * 2 ** 20;

/** The error for a command that needs disk space, or null if it may run. */
export function refusalForDiskSpace(
  { growthRefusal, isDiskLow, machine }: Group,
  db: number,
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
    const isOfQueue = machine.privileges.mayDrainFullDisk(db, firstKeyOf(request));
    return isOfQueue && roleOf(source) === 'drains' ? null : growthRefusal;
  }
  // Deletions and expiry commands are allowed, as are transactions that contain nothing else.
  const { needsRoom } = transaction !== null && entry.route === 'exec' ? transaction : entry;
  return needsRoom ? growthRefusal : null;
}

function addsMail(machine: Machine, entry: CommandEntry, request: RequestDecoder): boolean {
  if (entry.name === 'set') return isNewMailKey(request.argument(1));
  if (!isScript(entry) || !isMailScriptKey(firstKeyOf(request))) return false;
  return roleOf(sourceOf(machine, entry, request) ?? '') === 'adds';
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
