// Metrics of helios-proxy.

import { Gauge } from 'prom-client';
import { MetricRegistry } from '../telemetry/metric-registry.js';
import type { NodePool } from './node-pool.js';

export class ProxyMetrics {
  readonly registry = new MetricRegistry();
  readonly moves = this.registry.counter(
    'proxy_sessions_moved_total',
    'Sessions that failed over to another node',
  );

  constructor(pool: Pick<NodePool, 'nodes'>, clients: () => number) {
    this.registry.gauge('proxy_sessions_active', 'Clients connected now', clients);
    const perNode = (name: string, help: string, read: (at: NodePool['nodes'][0]) => number) =>
      new Gauge({
        name,
        help,
        registers: [this.registry],
        labelNames: ['node'],
        collect() {
          this.reset();
          for (const node of pool.nodes) this.set({ node: node.id }, read(node));
        },
      });
    perNode('proxy_node_up', '1 if the node answers checks', (node) => (node.isUp ? 1 : 0));
    perNode('proxy_node_sessions', 'Sessions at the node', (node) => node.sessions);
  }
}
