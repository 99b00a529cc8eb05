// Tells from the heartbeats which mail nodes follow the shared lists.

import type { ClusterNode } from '../../client/coordination/view.js';
import type { ListFacts } from '../list-types.js';

/** The prefix of the problems that nodes report about the lists. `doctor` matches this text. */
export const LIST_PROBLEM = 'shared lists';
export const VANISHED_RECORDS = 'the store has lost';
export const UNREADABLE_RECORDS = 'lists.secret cannot decrypt';

/** Null if the heartbeat is not that of a mail node. */
export function listFactsOf({ facts }: ClusterNode): ListFacts | null {
  const lists = facts.lists as ListFacts | undefined;
  return Array.isArray(lists?.secrets) ? lists : null;
}

export function secretIdsOf(node: ClusterNode): readonly string[] {
  return listFactsOf(node)?.secrets ?? [];
}

export function checksSuppressions(node: ClusterNode): boolean {
  return listFactsOf(node)?.suppressions === true;
}
