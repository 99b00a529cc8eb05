// The type of a fault: something done to the cluster, kept up for a while, and undone.

import type { Rng } from '../../../../src/store/base/rng.js';
import type { ChaosCluster } from '../cluster/chaos-cluster.js';
import type { ChaosNode } from '../cluster/chaos-node.js';

export interface FaultContext {
  readonly cluster: ChaosCluster;
  readonly rng: Rng;
  /** Longest duration of a fault in this run, ms. */
  readonly holdMsMax: number;
  /** Waits `ms`, or until the run ends. */
  sleep(ms: number): Promise<void>;
  /** Like `sleep`; true if the run has ended. */
  over(ms: number): Promise<boolean>;
  /** Writes to the log of the run. */
  note(text: string): void;
}

export interface Fault {
  readonly name: string;
  /** `network`: links can be cut. `launcher`: nodes were started by fault-daemon.mjs. */
  readonly needs: 'nothing' | 'network' | 'launcher';
  /** Short and mild enough for `npm test`. */
  readonly fast: boolean;
  /** Log lines of level error that nodes may write because of it. */
  readonly explains?: RegExp;
  run(context: FaultContext): Promise<void>;
}

/**
 * A node's own snapshot also fails when it receives one from another member. Any fault can cause
 * that.
 */
const EXPECTED_REASON = "Snapshot failed.*another member's snapshot takes its place";

/** Matches error lines in the logs that the faults of this run explain. */
export function expectedErrorPattern(
  faults: readonly Fault[],
  injected: ReadonlyMap<string, number>,
): RegExp {
  const explained = faults.flatMap(({ name, explains }) =>
    explains !== undefined && injected.has(name) ? [explains.source] : [],
  );
  return new RegExp([EXPECTED_REASON, ...explained].join('|'));
}

/** A random duration from `low` to `high` ms, distributed evenly on a logarithmic scale. */
export function randomDuration(
  { rng, holdMsMax }: FaultContext,
  low: number,
  high: number,
): number {
  const limit = Math.max(low, Math.min(high, holdMsMax));
  return low * (limit / low) ** rng.float();
}

export function anyNode({ cluster, rng }: FaultContext): ChaosNode {
  return cluster.nodes[rng.below(cluster.nodes.length)]!;
}

/** The node that most nodes name as leader, or any node if none is named. */
export async function leaderOrAny(context: FaultContext): Promise<ChaosNode> {
  const { cluster } = context;
  const named = await cluster.reportedLeaders();
  const votes = new Map<string, number>();
  for (const leader of named.values()) votes.set(leader, (votes.get(leader) ?? 0) + 1);
  const [most] = [...votes].sort(([, a], [, b]) => b - a);
  return cluster.nodes.find((node) => node.id === most?.[0]) ?? anyNode(context);
}
