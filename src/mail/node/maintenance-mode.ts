// Whether a node takes clients and messages. Before maintenance it hands over the sessions that
// come through helios-proxy, lets the others finish their transactions, and gives back its leases.

import { reasonOf } from '../../base/errors.js';
import type { WantedState } from '../../client/coordination/cluster.js';
import type { NodeState } from '../../client/coordination/view.js';
import type { Logger } from '../../observe/logger.js';
import type { DeliveryWorker } from '../deliver/worker.js';
import type { SmtpListener } from '../receive/listener.js';

export interface MaintenanceOptions {
  readonly listener: SmtpListener;
  readonly openWorker: () => DeliveryWorker;
  readonly drainTimeoutMs: number;
  /** How long a stop then waits for servers that have a whole message and have not answered. */
  readonly answerTimeoutMs: () => number;
  /** Tells the other nodes and the proxies. */
  readonly announce: (state: NodeState) => Promise<void>;
  readonly log: Logger;
}

/** Longer than any delivery takes. */
const FINISH_MS = 86_400_000;

export class MaintenanceMode {
  readonly #options: MaintenanceOptions;
  #state: NodeState = 'initializing';
  #wanted: WantedState = 'active';
  #worker: DeliveryWorker | null = null;
  /** Those that only finish what they have begun. */
  readonly #former = new Set<DeliveryWorker>();
  #changing: Promise<void> | null = null;
  #isOver = false;

  constructor(options: MaintenanceOptions) {
    this.#options = options;
  }

  get state(): NodeState {
    return this.#state;
  }

  /** Deliveries that run now. */
  get deliveries(): number {
    return [...this.#workers].reduce((sum, { active }) => sum + active, 0);
  }

  get #workers(): readonly DeliveryWorker[] {
    return this.#worker === null ? [...this.#former] : [this.#worker, ...this.#former];
  }

  /** Rejects with E_LISTEN. */
  async start(): Promise<void> {
    await this.#options.listener.listen();
    this.#openWorker();
    this.#state = 'active';
  }

  /** Mail is delivered by a new worker from now on. */
  renewWorker(): void {
    if (this.#state === 'active') this.#openWorker();
  }

  /** What the one before has begun, it finishes. */
  #openWorker(): void {
    const before = this.#worker;
    this.#worker = this.#options.openWorker();
    this.#worker.start();
    if (before === null) return;
    this.#former.add(before);
    void before.stop(FINISH_MS).then(() => this.#former.delete(before));
  }

  /** Resolves when the node has the state, or could not get there. */
  want(state: WantedState): Promise<void> {
    this.#wanted = state;
    this.#changing ??= this.#change().finally(() => {
      this.#changing = null;
    });
    return this.#changing;
  }

  /** For good. */
  async end(): Promise<void> {
    this.#isOver = true;
    if (this.#state !== 'maintenance') await this.#leave();
    const answerMs = this.#options.answerTimeoutMs();
    await Promise.all(this.#workers.map((worker) => worker.end(answerMs)));
  }

  async #change(): Promise<void> {
    const { log, announce } = this.#options;
    while (!this.#isOver && this.#state !== this.#wanted) {
      log.info('Changing node state', { wanted: this.#wanted });
      try {
        if (this.#wanted === 'active') await this.start();
        else await this.#leave();
      } catch (error) {
        log.error('The node stays in maintenance', { reason: reasonOf(error) });
        return;
      }
      if (!this.#isOver) await announce(this.#state);
    }
  }

  async #leave(): Promise<void> {
    const { listener, announce, drainTimeoutMs: drainMs } = this.#options;
    this.#state = 'draining';
    void announce(this.#state);
    const ends = this.#workers.map((worker) => worker.stop(drainMs));
    await Promise.all([listener.stop(drainMs), ...ends]);
    this.#state = 'maintenance';
  }
}
