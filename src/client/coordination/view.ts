// What the members of a cluster know about it, and what has changed between two looks.

export type NodeState = 'initializing' | 'joining' | 'active' | 'draining' | 'maintenance';

/**
 * forming: there have never been enough nodes for a leader. healthy: all nodes are active.
 * rebalancing: a node is joining or leaving, so work moves. degraded: a node has failed or is in
 * maintenance, or there are too few for a leader. failed: no majority of the known nodes is left.
 * split-brain: this node does not reach the store, and so does not know what the others do.
 */
export type ClusterState =
  | 'forming'
  | 'healthy'
  | 'rebalancing'
  | 'degraded'
  | 'failed'
  | 'split-brain';

export type Facts = Readonly<Record<string, unknown>>;

/** `About`: what nodes tell about themselves, if all run the same program. */
export interface ClusterNode<About = Facts> {
  readonly id: string;
  /** Failed is one that was silent for too long, unless it was out of service already. */
  readonly state: NodeState | 'failed';
  readonly isRunning: boolean;
  /** When its lease ends or has ended, by the clock of the store, ms. */
  readonly until: number;
  /** Differs after each start of the node. */
  readonly start: string;
  /** What the node tells the others about itself. */
  readonly facts: About;
}

export interface Leader {
  readonly id: string;
  readonly start: string;
  /** A fencing token: it is higher than that of every leader before. */
  readonly term: number;
}

export interface ClusterView<About = Facts> {
  readonly state: ClusterState;
  /** Sorted by id. */
  readonly nodes: readonly ClusterNode<About>[];
  readonly leader: Leader | null;
}

/** `Config`: what configure() gives to all. */
export type ClusterEvent<Config = unknown, About = Facts> =
  | { readonly event: 'nodeJoined' | 'nodeLeft' | 'nodeFailed'; readonly node: ClusterNode<About> }
  | { readonly event: 'leaderChanged'; readonly leader: Leader | null }
  | { readonly event: 'stateChanged'; readonly from: ClusterState; readonly to: ClusterState }
  | { readonly event: 'configurationUpdated'; readonly configuration: Config };

export const NOBODY: ClusterView = { state: 'forming', nodes: [], leader: null };

/** What the store says about all nodes: the time, the leader, then names and records. */
export type Listing = readonly [now: number, leader: string, records: readonly string[]];

const LEADER = /^(\d+) (\d+) (\S+) (.*)$/;

/**
 * A record that another program has written is left out; its node writes it again. `minNodes`: see
 * ClusterOptions.
 */
export function readView([now, leading, records]: Listing, minNodes = 1): ClusterView {
  const nodes: ClusterNode[] = [];
  for (let at = 0; at < records.length; at += 2) {
    const node = readNode(records[at]!, records[at + 1]!, now);
    if (node !== null) nodes.push(node);
  }
  nodes.sort((a, b) => (a.id < b.id ? -1 : 1));
  const [, term = '0', until = '0', start = '', id = ''] = LEADER.exec(leading) ?? [];
  const leader = Number(until) > now ? { id, start, term: Number(term) } : null;
  return { state: stateOf(nodes, Number(term), minNodes), nodes, leader };
}

function readNode(id: string, record: string, now: number): ClusterNode | null {
  const [, until, state, start = '', text = ''] = /^(\d+) (\S+) (\S+) (.*)$/s.exec(record) ?? [];
  const isRunning = Number(until) > now;
  try {
    const facts = JSON.parse(text) as Facts | null;
    if (facts === null) return null;
    const isFailed = !isRunning && state !== 'maintenance';
    const known = isFailed ? 'failed' : (state as NodeState);
    return { id, state: known, isRunning, until: Number(until), start, facts };
  } catch {
    return null;
  }
}

function stateOf(nodes: readonly ClusterNode[], term: number, minNodes: number): ClusterState {
  const count = (...states: readonly ClusterNode['state'][]): number =>
    nodes.filter(({ state }) => states.includes(state)).length;
  if (term === 0) return 'forming';
  if (count('failed') * 2 >= nodes.length) return 'failed';
  if (count('initializing', 'joining', 'draining') > 0) return 'rebalancing';
  const active = count('active');
  return active === nodes.length && active >= minNodes ? 'healthy' : 'degraded';
}

export function changes(before: ClusterView, after: ClusterView): ClusterEvent<never>[] {
  const events: ClusterEvent<never>[] = [];
  const known = new Map(before.nodes.map((node) => [node.id, node]));
  for (const node of after.nodes) {
    const old = known.get(node.id);
    known.delete(node.id);
    const isSame = old?.start === node.start && old.state !== 'failed';
    if (isSame && node.state !== 'failed') continue;
    if (old !== undefined && old.state !== 'failed')
      events.push({ event: 'nodeFailed', node: old });
    if (node.state !== 'failed') events.push({ event: 'nodeJoined', node });
  }
  for (const node of known.values()) {
    if (node.state !== 'failed') events.push({ event: 'nodeLeft', node });
  }
  const { leader } = after;
  if (leader?.term !== before.leader?.term) events.push({ event: 'leaderChanged', leader });
  const from = before.state;
  const to = after.state;
  return from === to ? events : [...events, { event: 'stateChanged', from, to }];
}
