// Cluster status of the SMTP nodes for HTTP, logs and metrics. Metric names match Zetian's.

import { Gauge } from 'prom-client';
import type {
  ClusterEvent,
  ClusterNode,
  ClusterState,
  ClusterView,
} from '../../client/coordination/view.js';
import type { Logger } from '../../observe/logger.js';
import type { ListedSession } from '../receive/sessions.js';
import type { MetricRegistry } from '../telemetry/metric-registry.js';

export function logEvent(log: Logger, event: ClusterEvent): void {
  if ('node' in event) log.info(EVENT_MESSAGES[event.event], { node: event.node.id });
  else if ('to' in event) log.info(STATE_MESSAGES[event.to]);
  // The leader is null during an election or a store outage.
  else if ('leader' in event && event.leader !== null)
    log.info('SMTP cluster leader changed', { node: event.leader.id });
}

const STATE_MESSAGES: Readonly<Record<ClusterState, string>> = {
  forming: 'The SMTP cluster is waiting for more nodes',
  healthy: 'All SMTP nodes are in service',
  rebalancing: 'An SMTP node is joining or leaving',
  degraded: 'Not all SMTP nodes are in service',
  failed: 'At least half of the SMTP nodes are unreachable',
  'split-brain': 'SMTP cluster membership is unknown while the store is unavailable',
};

const EVENT_MESSAGES = {
  nodeJoined: 'Node has joined',
  nodeLeft: 'Node has left',
  nodeFailed: 'Node has failed',
};

/** This list needs no password, so it omits logins and the digests that could reveal them. */
export function nodeList({ nodes }: ClusterView): Record<string, unknown>[] {
  return nodes.map(({ id, state, start, facts: { file_logins, queue_login, ...facts } }) => ({
    node_id: id,
    state,
    owner: `${id}.${start}`,
    draining: state === 'draining',
    ...facts,
  }));
}

/** Adds the state of each session's node, which reveals stale sessions of failed nodes. */
export function withNodeStates(
  sessions: readonly ListedSession[],
  { nodes }: ClusterView,
): Record<string, unknown>[] {
  const states = new Map(nodes.map(({ id, state }) => [id, state]));
  return sessions.map((one) => ({ ...one, node_state: states.get(one.node ?? '') ?? 'left' }));
}

export function clusterStatus({ state, nodes, leader }: ClusterView): Record<string, unknown> {
  return {
    status: state,
    healthy_nodes: nodes.filter(isHealthy).length,
    total_nodes: nodes.length,
    leader: leader?.id ?? null,
    term: leader?.term ?? null,
    nodes: nodes.map(({ id, state: of, facts }) => ({
      id,
      state: of,
      connections: facts.connections,
      deliveries: facts.deliveries,
    })),
  };
}

export function addClusterMetrics(registry: MetricRegistry, view: () => ClusterView): void {
  const gauge = (name: string, help: string, read: (from: ClusterView) => number): void =>
    registry.gauge(`zetian_cluster_${name}`, help, () => read(view()));
  const sum = (fact: string) => (from: ClusterView) =>
    from.nodes.reduce((all, { facts }) => all + (Number(facts[fact]) || 0), 0);
  gauge('nodes_total', 'SMTP nodes, including failed ones', ({ nodes }) => nodes.length);
  gauge('sessions_active', 'SMTP connections at all nodes', sum('connections'));
  gauge('messages_total', 'Messages accepted since the nodes were started', sum('accepted'));
  gauge(
    'leader_elections_total',
    'Number of leaders elected so far',
    ({ leader }) => leader?.term ?? 0,
  );
  new Gauge({
    name: 'zetian_cluster_node_health',
    help: '1 if the node is active',
    labelNames: ['node'],
    registers: [registry],
    collect() {
      this.reset();
      for (const node of view().nodes) this.set({ node: node.id }, isHealthy(node) ? 1 : 0);
    },
  });
}

function isHealthy({ state }: ClusterNode): boolean {
  return state === 'active';
}
