// KEEPREF, DELREF and ACKED: how deleting a stream entry treats the consumer groups that refer to
// it.

import type { StreamValue, Trimming } from '../../keyspace/stream.js';
import { ID_MAX, isBefore, type StreamId } from '../../keyspace/stream-id.js';
import { countLookups } from '../../keyspace/work.js';

export type ReferencePolicy = 'keepref' | 'delref' | 'acked';

export function isReferencePolicy(word: string): word is ReferencePolicy {
  return word === 'keepref' || word === 'delref' || word === 'acked';
}

/** True if a consumer group has yet to read or to acknowledge the entry. */
export function isReferenced({ groups }: StreamValue, id: StreamId): boolean {
  countLookups(groups.length);
  return groups.some(({ lastId, pending }) => isBefore(lastId, id) || pending.find(id) >= 0);
}

/** Removes the entry from the pending list of every group. Returns false if it was in none. */
export function dropReferences({ groups }: StreamValue, id: StreamId): boolean {
  countLookups(groups.length);
  let dropped = false;
  for (const group of groups) if (group.release(id)) dropped = true;
  return dropped;
}

/** Trims with DELREF or ACKED, and returns the ids of the removed entries. */
export function trimByPolicy(
  stream: StreamValue,
  trimming: Trimming,
  policy: 'delref' | 'acked',
): readonly StreamId[] {
  if (policy === 'delref') {
    const removed = stream.trimSelected(trimming, ID_MAX, () => true);
    for (const id of removed) dropReferences(stream, id);
    return removed;
  }
  // Stopping at the slowest group keeps the cost independent of the unread backlog.
  let readByAll = ID_MAX;
  for (const { lastId } of stream.groups) if (isBefore(lastId, readByAll)) readByAll = lastId;
  countLookups(stream.groups.length);
  return stream.trimSelected(trimming, readByAll, (id) => !isReferenced(stream, id));
}
