// Which of several nodes a client gets. All ways respect the weights of the nodes.

import { createHash } from 'node:crypto';

export type Balance = 'least-connections' | 'round-robin' | 'client-address' | 'resources';

export interface Backend {
  readonly id: string;
  readonly region: string;
  readonly weight: number;
  readonly sessions: number;
  /** Share of its time in which the node was busy: 0 to 1. */
  readonly load: number;
  credit: number;
}

/**
 * A way of the operator's own. Returns the id of one of the nodes; anything else leaves the choice
 * to the configured way.
 */
export type Chooser = (nodes: readonly Omit<Backend, 'credit'>[], client: string) => unknown;

export function pick<T extends Backend>(how: Balance, nodes: readonly T[], client: string) {
  if (how === 'client-address') return best(nodes, (node) => affinity(node, client));
  if (how === 'round-robin') return nextInTurn(nodes);
  // All clients for the idlest node would be too many until it has told its new load.
  if (how === 'resources') return nextInTurn(nodes, ({ load }) => 1.05 - load);
  const load = ({ sessions, weight }: T): number => sessions / weight;
  const least = Math.min(...nodes.map(load));
  return nextInTurn(nodes.filter((node) => load(node) === least));
}

/**
 * Each node gets as many turns as its weight says, spread evenly: with 3, 1 and 2 the turns are
 * a c a b c a.
 */
function nextInTurn<T extends Backend>(
  nodes: readonly T[],
  share: (node: T) => number = () => 1,
): T | null {
  let sum = 0;
  for (const node of nodes) {
    const weight = node.weight * share(node);
    node.credit += weight;
    sum += weight;
  }
  const chosen = best(nodes, ({ credit }) => credit);
  if (chosen !== null) chosen.credit -= sum;
  return chosen;
}

/**
 * Rendezvous hashing: if a node goes, only its own clients get another one, and they get it back
 * when it returns. All proxies decide alike, without telling each other.
 */
function affinity({ id, weight }: Backend, client: string): number {
  const digest = createHash('sha1').update(`${id} ${client}`).digest();
  const fraction = (digest.readUIntBE(0, 6) + 1) / (2 ** 48 + 1);
  return -weight / Math.log(fraction);
}

function best<T>(nodes: readonly T[], worth: (node: T) => number): T | null {
  let chosen: T | null = null;
  let most = Number.NEGATIVE_INFINITY;
  for (const node of nodes) {
    const value = worth(node);
    if (value <= most) continue;
    chosen = node;
    most = value;
  }
  return chosen;
}
