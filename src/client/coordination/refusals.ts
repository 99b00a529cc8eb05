// Rate limit rejections, which mail nodes and policy servers publish with their heartbeats. Policy
// servers form a separate cluster because they accept no mail.

import type { ClusterNode } from './view.js';

/** `namespace` is the key prefix of the mail nodes. */
export function policyPrefix(namespace: string): string {
  return `${namespace}policy:`;
}

/**
 * Sums recent rejections per limit, skipping the stale counts of stopped nodes. `would_refuse`
 * counts the requests that passed only because of dry-run mode.
 */
export function sumRefusals(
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
