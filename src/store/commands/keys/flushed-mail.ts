// Leaves evidence when a flush erases queued mail or rate limit overrides. A flush deletes every
// key, so the evidence is a marker in the script cache (base/protocol/marker-scripts.ts).

import { FLUSHED_MAIL_LEVEL } from '../../../base/feature-levels.js';
import {
  lossMarkerName,
  markerScript,
  parseMarker,
} from '../../../base/protocol/marker-scripts.js';
import type { Database } from '../../keyspace/database.js';
import { HashValue } from '../../keyspace/hash.js';
import { SortedSetValue } from '../../keyspace/sorted-set.js';
import type { CommandContext } from '../spec.js';

/** Call before the databases are emptied. */
export function markFlushedMail(context: CommandContext, databases: readonly Database[]): void {
  const { scripting, level, now } = context;
  if (scripting === null || level < FLUSHED_MAIL_LEVEL) return;
  for (const body of scripting.cache.sortedMarkers()) {
    const { db, key, prefix, name } = parseMarker(body)!;
    const database = databases.find(({ index }) => index === db);
    if (database === undefined || (name !== 'queue' && name !== 'overrides')) continue;
    const sizeOf = (suffix: string): number => {
      const value = database.peek(prefix + suffix, now);
      return value instanceof HashValue || value instanceof SortedSetValue ? value.size : 0;
    };
    // Failed mail counts if its sender was never told. The hash of overrides also has a version.
    const count =
      name === 'queue'
        ? sizeOf('state') - sizeOf('dead') + sizeOf('kept-unreported')
        : sizeOf('{cluster}:limit-overrides') - 1;
    const states = database.peek(key, now);
    const loss = lossMarkerName(name);
    const isSettled = states instanceof HashValue && states.get(loss) === 'intact';
    const marker = markerScript(db, key, loss);
    if (count > 0) scripting.cache.addMarker(marker);
    else if (isSettled) scripting.cache.removeMarker(marker);
  }
}
