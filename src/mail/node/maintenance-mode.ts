// Moves a node in and out of maintenance. Draining hands proxied sessions to other nodes, lets
// direct clients finish their transactions, and releases the node's leases.

import { singleFlight } from '../../base/async/single-flight.js';
import { reasonOf } from '../../base/errors.js';
import type { WantedState } from '../../client/coordination/cluster.js';
import type { NodeState } from '../../client/coordination/view.js';
import type { Logger } from '../../observe/logger.js';
import type { DeliveryWorker } from '../deliver/worker.js';

/** Passes clients to the node's reception. */
export interface NodeListener {
  readonly port: number;
  /** The submission ports, by purpose. */
  readonly userPorts: Readonly<Record<string, number>>;
  /** The number of open connections. */
  readonly active: number;
  listen(): Promise<void>;
  /** Applies a reloaded configuration. */
  renew(): void;
  /** Accepts no new connections and transactions. Current ones may finish within `drainMs`. */
  stop(drainMs: number): Promise<void>;
}

export interface MaintenanceOptions {
  readonly listener: () => NodeListener;
  readonly apiListener: Pick<NodeListener, 'listen' | 'stop'>;
  readonly openWorker: () => DeliveryWorker;
  /** While this is false, no worker is opened. Call renewWorker() when it changes. */
  readonly mayDeliver: () => boolean;
  readonly drainTimeoutMs: number;
  /** Extra time that shutdown waits for replies to messages that were sent in full. */
  readonly answerTimeoutMs: () => number;
  /** Publishes the state to other nodes and proxies. */
  readonly announce: (state: NodeState) => Promise<void>;
  readonly log: Logger;
}

/** Longer than any delivery, so that a reload never aborts one. */
const RETIRED_DRAIN_MS = 86_400_000;

export class MaintenanceMode {
  readonly #options: MaintenanceOptions;
  #state: NodeState = 'initializing';
  #targetState: WantedState = 'active';
  #worker: DeliveryWorker | null = null;
  /** Workers that a reload has replaced, and that are finishing their deliveries. */
  readonly #retiredWorkers = new Set<DeliveryWorker>();
  readonly #transition = singleFlight(() => this.#moveToTargetState());
  #isShuttingDown = false;

  constructor(options: MaintenanceOptions) {
    this.#options = options;
  }

  get state(): NodeState {
    return this.#state;
  }

  /** The number of running deliveries. */
  get deliveries(): number {
    return [...this.#workers].reduce((sum, { active }) => sum + active, 0);
  }

  get #workers(): readonly DeliveryWorker[] {
    return this.#worker === null
      ? [...this.#retiredWorkers]
      : [this.#worker, ...this.#retiredWorkers];
  }

  /** Rejects with E_LISTEN. */
  async start(): Promise<void> {
    const { listener, apiListener } = this.#options;
    await apiListener.listen();
    try {
      await listener().listen();
    } catch (error) {
      await apiListener.stop(0);
      throw error;
    }
    this.#replaceWorker();
    this.#state = 'active';
  }

  /** Replaces the worker, so that new deliveries use the reloaded configuration. */
  renewWorker(): void {
    if (this.#state === 'active') this.#replaceWorker();
  }

  #replaceWorker(): void {
    if (!this.#options.mayDeliver()) return;
    const before = this.#worker;
    this.#worker = this.#options.openWorker();
    this.#worker.start();
    if (before === null) return;
    this.#retiredWorkers.add(before);
    void before.stop(RETIRED_DRAIN_MS).then(() => this.#retiredWorkers.delete(before));
  }

  /** Resolves when the transition has completed or failed. */
  want(state: WantedState): Promise<void> {
    this.#targetState = state;
    return this.#transition();
  }

  /** Drains the node permanently, for shutdown. */
  async end(): Promise<void> {
    this.#isShuttingDown = true;
    if (this.#state !== 'maintenance') await this.#drain();
    const answerMs = this.#options.answerTimeoutMs();
    await Promise.all(this.#workers.map((worker) => worker.end(answerMs)));
  }

  async #moveToTargetState(): Promise<void> {
    const { log, announce } = this.#options;
    while (!this.#isShuttingDown && this.#state !== this.#targetState) {
      log.info('Changing node state', { wanted: this.#targetState });
      try {
        if (this.#targetState === 'active') await this.start();
        else await this.#drain();
      } catch (error) {
        log.error('The node stays in maintenance', { reason: reasonOf(error) });
        return;
      }
      if (!this.#isShuttingDown) await announce(this.#state);
    }
  }

  async #drain(): Promise<void> {
    const { listener, apiListener, announce, drainTimeoutMs: drainMs } = this.#options;
    this.#state = 'draining';
    void announce(this.#state);
    const ends = this.#workers.map((worker) => worker.stop(drainMs));
    await Promise.all([listener().stop(drainMs), apiListener.stop(drainMs), ...ends]);
    this.#state = 'maintenance';
  }
}
