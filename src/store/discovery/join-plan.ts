// Decides what a node outside any cluster does with the result of a lookup. Only a node with
// `bootstrap` starts a cluster, and only if nothing suggests that one exists already.

import type { DiscoveredNode, DiscoveryResult } from '../../client/connection/discovery.js';

export interface JoiningNode {
  readonly nodeId: string;
  /** Fingerprint of the node's member key. */
  readonly key: string;
  readonly mayBootstrap: boolean;
}

export type JoinPlan =
  | { readonly action: 'bootstrap' }
  | { readonly action: 'join'; readonly seeds: readonly DiscoveredNode[] }
  /** `reason` is empty if the node has been added and only waits for the log. */
  | { readonly action: 'wait'; readonly reason: string };

/** `found` does not contain the node itself. */
export function planJoin(self: JoiningNode, found: DiscoveryResult): JoinPlan {
  const seeds = found.nodes.filter(({ state }) => state === 'member');
  if (seeds.length === 0) return planBootstrap(self, found);
  if (seeds.some(({ clusterId }) => clusterId !== seeds[0]!.clusterId)) {
    return waitPlan('several clusters have this discovery name and secret');
  }
  const { nodeId } = self;
  const rows = seeds.map(({ members }) => members.find(({ id }) => id === nodeId));
  // A member that is behind may still list a removed node, so ask those that do not list it.
  const unaware = seeds.filter((_, at) => rows[at] === undefined);
  if (unaware.length > 0) return { action: 'join', seeds: unaware };
  if (rows.some((row) => row?.key === self.key)) return waitPlan('');
  return waitPlan(
    `the cluster already has a member ${nodeId}. If this node replaces it, set cluster_secret ` +
      `on all members or run: helios-cli readmit ${nodeId} ADDRESS. Otherwise choose another node ID`,
  );
}

function planBootstrap(self: JoiningNode, { nodes, ignored }: DiscoveryResult): JoinPlan {
  if (!self.mayBootstrap) {
    return waitPlan('no member found; a new cluster needs exactly one node with -raft-bootstrap');
  }
  const loading = nodes.find(({ state }) => state === 'loading');
  if (loading !== undefined) return waitPlan(`${loading.nodeId} is starting and may have data`);
  const unverified = ignored.find(({ isForeign }) => !isForeign);
  if (unverified !== undefined) {
    return waitPlan(`${unverified.address} has the same discovery name and cannot be verified`);
  }
  const rival = nodes.find(({ state, key }) => state === 'founder' && key < self.key);
  if (rival === undefined) return { action: 'bootstrap' };
  return waitPlan(`${rival.nodeId} has -raft-bootstrap too, and starts the cluster`);
}

function waitPlan(reason: string): JoinPlan {
  return { action: 'wait', reason };
}
