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
import { pause } from '../../platform/time/deadline.js';
import type { NodeConnector } from './connector.js';
import type { NodeFacts, NodePool, ProxyNode } from './node-pool.js';
import { type ProxyKey, RENEWAL_MS } from './proxy-key.js';

export interface NodeWatchOptions {
  readonly store: StoreCalls;
  readonly namespace: string;
  readonly key: ProxyKey;
  readonly pool: NodePool;
  readonly connector: NodeConnector;
  readonly intervalMs: number;
  readonly clock: Clock;
  readonly log: Logger;
}

/** At its start, a proxy gives the nodes up to three seconds to open their ports. */
const START_READS_MAX = 30;
const START_READ_MS = 100;

export class NodeWatch {
  readonly #options: NodeWatchOptions;
  #timers: Timer[] = [];

  constructor(options: NodeWatchOptions) {
    this.#options = options;
  }

  /** Resolves after the first poll. */
  async start(): Promise<void> {
    const { clock, intervalMs } = this.#options;
    this.#timers = [clock.every(intervalMs, () => void this.#poll())];
    // The lease must not depend on the interval or the duration of health checks.
    this.#timers.push(clock.every(RENEWAL_MS, () => void this.#readRegistry()));
    for (let reads = 1; reads < START_READS_MAX && (await this.#readRegistry()) > 0; reads++)
      await pause(clock, START_READ_MS);
    await this.#poll();
  }

  stop(): void {
    for (const timer of this.#timers) timer.cancel();
  }

  readonly #poll = singleFlight(async () => {
    await this.#readRegistry();
    await Promise.all(this.#options.pool.nodes.map((node) => this.#checkHealth(node)));
  });

  /** Resolves with the number of running nodes that have no proxy port. */
  readonly #readRegistry = singleFlight(async () => {
    const { store, namespace, key, pool, log } = this.#options;
    try {
      const { nodes } = await lookAtCluster(store, namespace);
      const running = nodes.filter(({ isRunning }) => isRunning);
      await key.refresh(running);
      pool.update(running.flatMap(parseNodeFacts));
      return running.length - pool.nodes.length;
    } catch (error) {
      const level = error instanceof StoreUnavailableError ? 'debug' : 'warn';
      log[level]('Failed to read the node registry', { reason: reasonOf(error) });
      return 0;
    }
  });

  async #checkHealth(node: ProxyNode): Promise<void> {
    const { pool, connector, log } = this.#options;
    const problem = await connector.check(node);
    if (problem !== null) log.debug('Health check failed', { node: node.id, reason: problem });
    pool.checked(node, problem === null);
  }
}

/** Empty for a node that has no proxy port. */
function parseNodeFacts({ id, state, start, facts }: ClusterNode): NodeFacts[] {
  const { proxy_address: host, proxy_port: port, weight, region, load } = facts;
  if (typeof host !== 'string' || typeof port !== 'number') return [];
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
