// Polls the node registry and runs health checks. During a store outage, the pool keeps the last
// known nodes.

import { singleFlight } from '../../base/async/single-flight.js';
import { reasonOf } from '../../base/errors.js';
import type { StoreCalls } from '../../client/connection/call-policy.js';
import { StoreUnavailableError } from '../../client/connection/store.js';
import { lookAtCluster } from '../../client/coordination/cluster.js';
import type { ClusterNode } from '../../client/coordination/view.js';
import type { Logger } from '../../observe/logger.js';
import type { Clock, Timer } from '../../platform/time/clock.js';
import type { SharedKey } from '../lists/shared-key.js';
import type { NodeConnector } from './connector.js';
import type { NodeFacts, NodePool, ProxyNode } from './node-pool.js';

export interface NodeWatchOptions {
  readonly store: StoreCalls;
  readonly namespace: string;
  readonly key: SharedKey;
  readonly pool: NodePool;
  readonly connector: NodeConnector;
  readonly intervalMs: number;
  readonly clock: Clock;
  readonly log: Logger;
}

export class NodeWatch {
  readonly #options: NodeWatchOptions;
  #timer: Timer | null = null;

  constructor(options: NodeWatchOptions) {
    this.#options = options;
  }

  /** Resolves after the first poll. */
  async start(): Promise<void> {
    this.#timer = this.#options.clock.every(this.#options.intervalMs, () => void this.#poll());
    await this.#poll();
  }

  stop(): void {
    this.#timer?.cancel();
  }

  readonly #poll = singleFlight(async () => {
    await this.#readRegistry();
    await Promise.all(this.#options.pool.nodes.map((node) => this.#checkHealth(node)));
  });

  async #readRegistry(): Promise<void> {
    const { store, namespace, key, pool, log } = this.#options;
    try {
      await key.refresh();
      pool.update((await lookAtCluster(store, namespace)).nodes.flatMap(parseNodeFacts));
    } catch (error) {
      const level = error instanceof StoreUnavailableError ? 'debug' : 'warn';
      log[level]('Failed to read the node registry', { reason: reasonOf(error) });
    }
  }

  async #checkHealth(node: ProxyNode): Promise<void> {
    const { pool, connector, log } = this.#options;
    const problem = await connector.check(node);
    if (problem !== null) log.debug('Health check failed', { node: node.id, reason: problem });
    pool.checked(node, problem === null);
  }
}

/** Empty for a node that is not running or has no proxy port. */
function parseNodeFacts({ id, state, isRunning, start, facts }: ClusterNode): NodeFacts[] {
  const { proxy_address: host, proxy_port: port, weight, region, load } = facts;
  if (!isRunning || typeof host !== 'string' || typeof port !== 'number') return [];
  if (port < 1 || port > 65_535) return [];
  return [
    {
      id,
      host,
      port,
      start,
      region: String(region ?? ''),
      load: typeof load === 'number' ? load : 0,
      weight: typeof weight === 'number' && weight > 0 ? weight : 1,
      isLeaving: state !== 'active',
    },
  ];
}
