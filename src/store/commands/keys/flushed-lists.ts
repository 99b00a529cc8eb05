// Remembers fingerprints of the mail lists that a flush erases. With them, `restore --match` can
// tell whether a backup from before the flush is complete. This is local bookkeeping, not
// replicated state.

import { parseMarker } from '../../../base/protocol/marker-scripts.js';
import type { Database } from '../../keyspace/database.js';
import { Digest } from '../../keyspace/digest.js';
import { HashValue } from '../../keyspace/hash.js';
import { SortedSetValue } from '../../keyspace/sorted-set.js';
import { work } from '../../keyspace/work.js';
import type { CommandContext } from '../spec.js';

const KEY_SUFFIXES = {
  records: '{cluster}:lists:sealed',
  suppressions: '{cluster}:lists:suppressions',
} as const;

/** Bounds the pause of a flush. Further suppressions are only counted. */
const HASHED_SUPPRESSIONS_MAX = 100_000;

/** `namespace` is a byte string. */
export function listFingerprint(
  database: Database,
  namespace: string,
  list: keyof typeof KEY_SUFFIXES,
): string {
  const key = namespace + KEY_SUFFIXES[list];
  const value = database.peek(key, 0);
  const digest = new Digest();
  digest.addText('key', `${database.index} ${key}`);
  // Every change of a record sets a new random version.
  if (value instanceof HashValue) digest.addText('version', value.get('version') ?? '');
  if (value instanceof SortedSetValue) {
    digest.addText('size', String(value.size));
    let hashed = 0;
    value.visitUntil((member) => {
      digest.addText('member', member);
      return ++hashed === HASHED_SUPPRESSIONS_MAX;
    });
  }
  return digest.toString();
}

/** Call before the databases are emptied. */
export function noteFlushedLists(context: CommandContext, databases: readonly Database[]): void {
  const { flushedLists } = context.keyspace.massDeletions;
  const markers = new Set(context.scripting?.cache.sortedMarkers());
  for (const marker of flushedLists.keys()) {
    if (!markers.has(marker)) flushedLists.delete(marker);
  }
  const { units } = work;
  for (const marker of markers) {
    const { db, key, prefix, name } = parseMarker(marker)!;
    const database = databases.find(({ index }) => index === db);
    if (database === undefined || (name !== 'records' && name !== 'suppressions')) continue;
    const states = database.peek(key, 0);
    if (states instanceof HashValue && states.get(name) === 'intact') {
      flushedLists.set(marker, listFingerprint(database, prefix, name));
    } else if (database.has(prefix + KEY_SUFFIXES[name], 0)) {
      // Two flushes have each erased entries, so no single backup has them all.
      flushedLists.delete(marker);
    }
  }
  // Members of all versions must count the same work for a flush.
  work.units = units;
}
