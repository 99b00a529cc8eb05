// The proxy's load balancing algorithms.

import { describe, expect, it } from 'vitest';
import { type Backend, type Balance, pick } from '../../../../src/mail/proxy/balance.js';

type Node = { -readonly [K in keyof Backend]: Backend[K] };

function nodesOf(weights: Readonly<Record<string, number>>): Node[] {
  const defaults = { region: '', sessions: 0, load: 0, credit: 0 };
  return Object.entries(weights).map(([id, weight]) => ({ ...defaults, id, weight }));
}

function pickSequence(how: Balance, nodes: readonly Node[], count: number): string {
  const ids = Array.from({ length: count }, () => {
    const node = pick(how, nodes, '');
    if (node !== null) node.sessions += 1;
    return node?.id;
  });
  return ids.join('');
}

describe('balancing', () => {
  it('weights of 3, 1 and 2 give exactly 3, 1 and 2 of 6 turns, evenly spread', () => {
    const nodes = nodesOf({ a: 3, b: 1, c: 2 });
    expect(pickSequence('round-robin', nodes, 12)).toBe('acabcaacabca');
  });

  it('prefers the node with the fewest sessions for its weight', () => {
    const nodes = nodesOf({ a: 1, b: 1, c: 2 });
    nodes[0]!.sessions = 3;
    expect(pickSequence('least-connections', nodes, 9)).not.toContain('a');
    expect(nodes.map(({ sessions }) => sessions)).toEqual([3, 3, 6]);
  });

  it('keeps clients on their node, and remaps only the clients of a removed node', () => {
    const nodes = nodesOf({ a: 1, b: 1, c: 2 });
    const clients = Array.from({ length: 4_000 }, (_, at) => `10.0.${at >> 8}.${at & 255}`);
    const assignments = (among: readonly Node[]) =>
      clients.map((client) => pick('client-address', among, client)?.id);
    const before = assignments(nodes);
    expect(assignments([...nodes].reverse())).toEqual(before);
    const after = assignments(nodes.filter(({ id }) => id !== 'b'));
    expect(after).not.toContain('b');
    expect(after.filter((id, at) => id !== before[at])).toHaveLength(
      before.filter((id) => id === 'b').length,
    );
    for (const { id, weight } of nodes) {
      const share = before.filter((each) => each === id).length / clients.length;
      expect(Math.abs(share - weight / 4)).toBeLessThan(0.05);
    }
  });

  it('gives more clients to nodes that are less busy', () => {
    const nodes = nodesOf({ a: 1, b: 1 });
    nodes[0]!.load = 0.8;
    expect(pickSequence('resources', nodes, 13).replaceAll('b', '')).toHaveLength(3 - 1);
    nodes[0]!.load = 1;
    expect(pickSequence('resources', nodes, 100)).toContain('a');
  });

  it('returns null when there are no nodes', () => {
    expect(pick('round-robin', [], '')).toBeNull();
    expect(pick('least-connections', [], '')).toBeNull();
  });
});
