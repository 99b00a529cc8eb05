// Metrics of helios-proxy.

import { Counter, Gauge, Registry } from 'prom-client';
import type { NodePool } from './node-pool.js';

export class ProxyMetrics {
  readonly registry = new Registry();
  readonly moves: Counter;

  constructor(pool: Pick<NodePool, 'nodes'>, clients: () => number) {
    const registers = [this.registry];
    this.moves = new Counter({
      name: 'proxy_sessions_moved_total',
      help: 'Sessions that failed over to another node',
      registers,
    });
    new Gauge({
      name: 'proxy_sessions_active',
      help: 'Clients connected now',
      registers,
      collect() {
        this.set(clients());
      },
    });
    const perNode = (name: string, help: string, read: (at: NodePool['nodes'][0]) => number) =>
      new Gauge({
        name,
        help,
        registers,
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
