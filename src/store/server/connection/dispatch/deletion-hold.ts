// Postpones DEL and UNLINK, also in a transaction, until blocked clients have got the elements of
// their keys (blocking/awaited-elements.ts). Keys for which no client waits are not delayed.

import { nextCommand } from '../../../resp/request.js';
import { HOLD } from '../io/backpressure.js';
import type { Session } from '../session.js';
import type { CommandEntry } from './command-table.js';

/** The connections whose postponed deletion has waited already. */
const released = new WeakSet<Session>();

/** True if the command that is being dispatched was postponed. */
export function postponesDeletion(session: Session, entry: CommandEntry): boolean {
  const { server, backpressure, db } = session;
  const awaited = server.features?.blocked.awaited;
  if (released.delete(session) || awaited === undefined || awaited.isEmpty) return false;
  const keys = deletedKeys(session, entry).filter((key) => awaited.mayBeAwaited(db, key));
  if (keys.length === 0) return false;
  // The push may be among the connection's pending writes.
  if (session.replies.length > 0) {
    backpressure.postpone(HOLD.ORDER);
    return true;
  }
  backpressure.postpone(HOLD.WAITERS);
  void awaited.served(db, keys).then(() => {
    released.add(session);
    backpressure.release(HOLD.WAITERS);
  });
  return true;
}

function deletedKeys({ decoder, multi }: Session, { route }: CommandEntry): readonly string[] {
  if (route !== 'exec') return decoder.arguments().slice(1);
  const keyLists: (readonly string[])[] = [];
  multi.transaction!.visitAll(({ row }, chunk, start) => {
    if (row.deletesKeys) keyLists.push(nextCommand(chunk, start).args.slice(1));
  });
  return keyLists.flat();
}
