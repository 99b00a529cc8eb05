// What the limits of mail nodes and of policy servers for Postfix have refused. Each tells its
// cluster; policy servers have one of their own, since they take no mail.

import type { ClusterNode } from './view.js';

/** `namespace`: what the keys of mail nodes begin with. */
export function policyPrefix(namespace: string): string {
  return `${namespace}policy:`;
}

/**
 * By limit, in the last minutes. What a node has counted before it ended is old. `would_refuse` is
 * what a dry run has let pass.
 */
export function refusalsOf(
  nodes: readonly ClusterNode[],
  fact: 'refused' | 'would_refuse' = 'refused',
): ReadonlyMap<string, number> {
  const sums = new Map<string, number>();
  for (const { isRunning, facts } of nodes) {
    if (!isRunning) continue;
    for (const [name, count] of Object.entries(facts[fact] ?? {})) {
      sums.set(name, (sums.get(name) ?? 0) + (Number(count) || 0));
    }
  }
  return sums;
}
