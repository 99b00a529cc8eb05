// Promise wrappers for the node's own Raft reads and writes. They reject with a ReplyError.

import { pause } from '../platform/time/deadline.js';
import { NODE } from '../store/machine/acl/users.js';
import type { Group } from '../store/replica/group.js';
import { ReplyError } from '../store/resp/pipeline.js';
import { ErrorReply } from '../store/resp/reply.js';
import { InternalWrite } from '../store/server/internal-write.js';
import type { Server } from '../store/server/server.js';
import { Shards } from '../store/server/sharding/shards.js';

/** Polling interval while the replica's staleness is unknown, which lasts at most a second. */
const RECHECK_MS = 20;

/** A read barrier: resolves when a local read is linearizable. */
export function upToDate(group: Group): Promise<void> {
  if (group.canReadNow) return Promise.resolve();
  return new Promise((resolve, reject) => {
    group.read({
      onReadable: () => resolve(),
      onFailed: ({ text }) => reject(new ReplyError(text)),
    });
  });
}

/** Resolves when the local data satisfies this node's `read_level`. */
export async function untilReadable({ group, settings, clock }: Server): Promise<void> {
  if (settings.values.readLevel !== 'local') return upToDate(group);
  let stale = group.staleRefusal;
  while (stale === 'waits') {
    await pause(clock, RECHECK_MS);
    stale = group.staleRefusal;
  }
  const refusal = group.quarantine ?? stale;
  if (refusal !== null) throw new ReplyError(refusal.text);
}

/** Proposes a command, and resolves when it has been applied. */
export function write(group: Group, command: readonly string[], db = 0): Promise<void> {
  return new Promise((resolve, reject) => {
    const onEnd = (reply: unknown): void => {
      if (reply instanceof ErrorReply) reject(new ReplyError(reply.text));
      else resolve();
    };
    const refused = group.refusal();
    if (refused !== null) onEnd(refused);
    else group.write(new InternalWrite(command, db, NODE, onEnd));
  });
}

/** Writes a change of users to the shard that owns slot 0, which propagates it to the others. */
export async function writeCommon(server: Server, command: readonly string[]): Promise<void> {
  const owner = server.group.machine.slots.commonElsewhere;
  if (owner === '') return write(server.group, command);
  await Shards.of(server)!.ask(owner, 'LOG', ...command);
}
