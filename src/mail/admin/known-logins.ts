// Tells whether a login exists, so that a change for a misspelt one can be refused.

import type { ClusterNode } from '../../client/coordination/view.js';
import { type JobStore, nullIfDenied } from '../../client/jobs/store.js';
import { foldCase } from '../access/auth.js';
import { hasFileLogin, targetsOfLogin } from '../access/file-logins.js';
import type { LoginSummary } from '../list-types.js';
import { ListSummaries } from '../lists/summaries.js';

/**
 * `target` is a login, or `@domain`. Also true if that cannot be told: a node has logins that it
 * does not publish, or the store user may not read the stored ones.
 */
export async function mayMatchLogin(
  store: JobStore,
  namespace: string,
  nodes: readonly ClusterNode[],
  target: string,
): Promise<boolean> {
  if (nodes.some((node) => hasFileLogin(node, target) !== false)) return true;
  const wanted = foldCase(target);
  const query = wanted.startsWith('@') ? {} : { find: wanted };
  const stored = await new ListSummaries(store, namespace).logins(query).catch(nullIfDenied);
  // A record without a password only disables a name in the nodes' files.
  const matches = ({ name, passwordSetAt }: LoginSummary): boolean =>
    passwordSetAt !== null && targetsOfLogin(name).includes(wanted);
  return stored === null || stored.items.some(matches);
}
