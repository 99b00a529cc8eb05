// The cluster view, and the events that follow from comparing two views.

export type NodeState = 'initializing' | 'joining' | 'active' | 'draining' | 'maintenance';

/**
 * - `forming`: no leader has been elected yet.
 * - `healthy`: all nodes are active.
 * - `rebalancing`: a node is joining or draining.
 * - `degraded`: a node has failed or is in maintenance, or fewer than `minNodes` are active.
 * - `failed`: at least half of the known nodes have failed.
 * - `split-brain`: this node cannot reach the store, so its view is stale.
 */
export type ClusterState =
  'forming' | 'healthy' | 'rebalancing' | 'degraded' | 'failed' | 'split-brain';

export type Facts = Readonly<Record<string, unknown>>;

/** A member of the cluster. `About` is the type of its `facts`. */
export interface ClusterNode<About = Facts> {
  readonly id: string;
  /** `failed` if the node's lease has expired, unless the node is in maintenance. */
  readonly state: NodeState | 'failed';
  readonly isRunning: boolean;
  /** Expiry of the node's lease, in ms on the store's clock. */
  readonly until: number;
  /** A random id that changes on every restart of the node. */
  readonly start: string;
  /** Metadata that the node publishes. */
  readonly facts: About;
}

export interface Leader {
  readonly id: string;
  readonly start: string;
  /** A fencing token that increases with every election. */
  readonly term: number;
}

export interface ClusterView<About = Facts> {
  readonly state: ClusterState;
  /** Sorted by id. */
  readonly nodes: readonly ClusterNode<About>[];
  readonly leader: Leader | null;
}

/** `Config` is the type of the value passed to configure(). */
export type ClusterEvent<Config = unknown, About = Facts> =
  | { readonly event: 'nodeJoined' | 'nodeLeft' | 'nodeFailed'; readonly node: ClusterNode<About> }
  | { readonly event: 'leaderChanged'; readonly leader: Leader | null }
  | { readonly event: 'stateChanged'; readonly from: ClusterState; readonly to: ClusterState }
  | { readonly event: 'configurationUpdated'; readonly configuration: Config };

export const EMPTY_VIEW: ClusterView = { state: 'forming', nodes: [], leader: null };

/** Raw cluster state from the store. `records` alternates node ids and node records. */
export type RawClusterState = readonly [now: number, leader: string, records: readonly string[]];

const LEADER_RECORD = /^(\d+) (\d+) (\S+) (.*)$/;

/** Skips malformed records, which their nodes overwrite on the next heartbeat. */
export function readView([now, leading, records]: RawClusterState, minNodes = 1): ClusterView {
  const nodes: ClusterNode[] = [];
  for (let at = 0; at < records.length; at += 2) {
    const node = readNode(records[at]!, records[at + 1]!, now);
    if (node !== null) nodes.push(node);
  }
  nodes.sort((a, b) => (a.id < b.id ? -1 : 1));
  const [, term = '0', until = '0', start = '', id = ''] = LEADER_RECORD.exec(leading) ?? [];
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

export function diffViews(before: ClusterView, after: ClusterView): ClusterEvent<never>[] {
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
