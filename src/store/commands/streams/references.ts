// KEEPREF, DELREF and ACKED: how deleting a stream entry treats the consumer groups that refer to
// it.

import type { StreamValue, Trimming } from '../../keyspace/stream.js';
import { ID_MAX, isBefore, type StreamId } from '../../keyspace/stream-id.js';
import { countLookups } from '../../keyspace/work.js';

export type ReferencePolicy = 'keepref' | 'delref' | 'acked';

/** The result of trimming with DELREF or ACKED. */
export interface PolicyTrim {
  readonly count: number;
  /**
   * The removed entries that plain trimming would treat differently: those that were pending
   * (DELREF), or that followed a kept entry (ACKED). Null if there were too many to keep in memory.
   */
  readonly specialIds: readonly StreamId[] | null;
}

const SPECIAL_IDS_MAX = 250_000;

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

export function trimByPolicy(
  stream: StreamValue,
  trimming: Trimming,
  policy: 'delref' | 'acked',
): PolicyTrim {
  let specialIds: StreamId[] | null = [];
  const noteSpecial = (id: StreamId): void => {
    if (specialIds?.length === SPECIAL_IDS_MAX) specialIds = null;
    specialIds?.push(id);
  };
  if (policy === 'delref') {
    const count = stream.trimSelected(trimming, ID_MAX, (id) => {
      if (dropReferences(stream, id)) noteSpecial(id);
      return true;
    });
    return { count, specialIds };
  }
  // Stopping at the slowest group keeps the cost independent of the unread backlog.
  let readByAll = ID_MAX;
  for (const { lastId } of stream.groups) if (isBefore(lastId, readByAll)) readByAll = lastId;
  countLookups(stream.groups.length);
  let hasKept = false;
  const count = stream.trimSelected(trimming, readByAll, (id) => {
    const isKept = isReferenced(stream, id);
    hasKept ||= isKept;
    if (hasKept && !isKept) noteSpecial(id);
    return !isKept;
  });
  return { count, specialIds };
}
