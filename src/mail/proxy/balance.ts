// Load balancing algorithms. All of them respect node weights.

import { hash } from 'node:crypto';

export type Balance = 'least-connections' | 'round-robin' | 'client-address' | 'resources';

export interface Backend {
  readonly id: string;
  readonly region: string;
  readonly weight: number;
  readonly sessions: number;
  /** The node's utilization, from 0 to 1. */
  readonly load: number;
  credit: number;
}

/** A custom balancer. Any result other than a node id falls back to `nodes.balance`. */
export type Chooser = (nodes: readonly Omit<Backend, 'credit'>[], client: string) => unknown;

export function pick<T extends Backend>(how: Balance, nodes: readonly T[], client: string) {
  if (how === 'client-address') return maxBy(nodes, (node) => rendezvousScore(node, client));
  if (how === 'round-robin') return weightedRoundRobin(nodes);
  // Load reports lag, so always picking the idlest node would overload it.
  if (how === 'resources') return weightedRoundRobin(nodes, ({ load }) => 1.05 - load);
  const load = ({ sessions, weight }: T): number => sessions / weight;
  const least = Math.min(...nodes.map(load));
  return weightedRoundRobin(nodes.filter((node) => load(node) === least));
}

/** Smooth weighted round-robin: weights 3, 1 and 2 give the order a c a b c a. */
function weightedRoundRobin<T extends Backend>(
  nodes: readonly T[],
  share: (node: T) => number = () => 1,
): T | null {
  let sum = 0;
  for (const node of nodes) {
    const weight = node.weight * share(node);
    node.credit += weight;
    sum += weight;
  }
  const chosen = maxBy(nodes, ({ credit }) => credit);
  if (chosen !== null) chosen.credit -= sum;
  return chosen;
}

/**
 * Rendezvous hashing: all proxies agree without coordination, and losing a node remaps only that
 * node's clients.
 */
function rendezvousScore({ id, weight }: Backend, client: string): number {
  const digest = hash('sha1', `${id} ${client}`, 'buffer');
  const fraction = (digest.readUIntBE(0, 6) + 1) / (2 ** 48 + 1);
  return -weight / Math.log(fraction);
}

function maxBy<T>(nodes: readonly T[], score: (node: T) => number): T | null {
  let chosen: T | null = null;
  let most = Number.NEGATIVE_INFINITY;
  for (const node of nodes) {
    const value = score(node);
    if (value <= most) continue;
    chosen = node;
    most = value;
  }
  return chosen;
}
