// Refuses to repeat a finished import or export. Its origin keeps the keys as they were at that
// time, so a second run would bring back finished jobs and undo later writes.

import { isUnsupported } from '../../base/protocol/error-replies.js';
import type { FinishedTransfer } from '../../store/commands/spec.js';
import {
  covers,
  isSamePart,
  type KeyPart,
  overlaps,
  prefixesOf,
} from '../../store/keyspace/key-part.js';
import { CliError } from '../frame/errors.js';
import type { CliSession } from '../frame/session.js';
import { readJson, retrying } from './target.js';

/** `peer` names the other server and its database. `part` has the database's number in Helios. */
export async function refuseRepetition(
  session: CliSession,
  kind: FinishedTransfer['kind'],
  peer: string,
  part: KeyPart,
): Promise<void> {
  const history = await retrying(() =>
    readJson<FinishedTransfer[]>(session, ['IMPORT', 'HISTORY']),
  ).catch((error: unknown) => {
    // Members of 0.13.0 keep no history.
    if (isUnsupported(error)) return [];
    throw error;
  });
  // One server can have several addresses. But other applications may join an imported database.
  const isSameData = (old: FinishedTransfer): boolean =>
    old.peer === peer || isSamePart(old, part) || old.prefixes.length > 0;
  for (const prefix of prefixesOf(part)) {
    const keys = { db: part.db, prefixes: [prefix] };
    // A transfer in the other direction refreshes only the copy of its own peer.
    const isUndone = (old: FinishedTransfer, at: number): boolean =>
      history
        .slice(at)
        .filter((later) => later.kind !== kind && covers(later, keys))
        .some((later) => later.peer === peer || old.peer !== peer);
    const last = history.findLast(
      (old, at) =>
        old.kind === kind && isSameData(old) && overlaps(old, keys) && !isUndone(old, at),
    );
    if (last === undefined) continue;
    throw new CliError(
      `an ${kind} of these keys ${kind === 'import' ? 'from' : 'to'} ${last.peer} finished at ` +
        `${new Date(last.at).toISOString()}. Another would bring back the keys of that time, ` +
        'such as jobs that have run since: if you want that, add --again',
    );
  }
}
