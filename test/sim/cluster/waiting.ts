// Clients that block in BLPOP. The first list has clients on all nodes, and each other list has
// clients on one node. Checks:
// - An element is delivered at most once, and only if it was popped in the log.
// - Each element that was popped but not delivered corresponds to a lost reply.
// - No client stays blocked on a non-empty list.

import type { Operation, SimClient } from './client.js';
import type { FeatureClients } from './features.js';
import type { Simulation } from './simulation.js';
import type { Witness } from './witness.js';

const CLIENTS_PER_NODE = 2;
/** Once all nodes are available, elements must be popped within this time. */
const DRAIN_MS = 5000;

export class WaitingClients implements FeatureClients {
  readonly #simulation: Simulation;
  #lists: readonly string[] = [];
  readonly #history: Operation[] = [];
  readonly #clients: SimClient[] = [];

  constructor(simulation: Simulation) {
    this.#simulation = simulation;
  }

  start(): void {
    const { hosts, rng, options } = this.#simulation;
    this.#lists = Array.from({ length: options.workload.keys }, (_, i) => `q:${i}`);
    const pace = { ...options.workload, thinkMs: 20, burstMax: 1 };
    for (const [number, host] of hosts.entries()) {
      const lists = this.#lists.filter((_, i) => i === 0 || i % hosts.length === number);
      for (let i = 0; i < CLIENTS_PER_NODE; i++) {
        const next = () => {
          const timeout = rng.below(3) === 0 ? '0.05' : '0';
          const commands = [['BLPOP', ...lists, timeout]];
          return { commands, kind: 'write' as const, key: '', next: () => [] };
        };
        this.#clients.push(this.#simulation.makeClient([host], next, this.#history, pace));
      }
    }
    for (const client of this.#clients) client.start();
  }

  close(): void {
    for (const client of this.#clients) client.close();
  }

  /** Waits until all lists are empty. */
  async drain(): Promise<void> {
    const simulation = this.#simulation;
    while (this.#nonEmptyList() !== '') {
      const before = this.#delivered().length;
      await simulation.runFor(DRAIN_MS, () => this.#nonEmptyList() === '');
      if (this.#nonEmptyList() !== '' && this.#delivered().length === before) {
        simulation.fail(`a client stays blocked on a non-empty list: ${this.#nonEmptyList()}`);
        return;
      }
    }
  }

  verify({ pops }: Witness): void {
    const delivered = this.#delivered();
    const arrived = new Set(delivered);
    const popped = new Set(pops);
    const lost = this.#history.filter(
      ({ reply }) => reply === null || reply.startsWith('-UNKNOWN '),
    );
    const missing = pops.filter((reply) => !arrived.has(reply));
    const invented = delivered.filter((reply) => !popped.has(reply));
    const faults = [
      ...(arrived.size < delivered.length ? ['an element was delivered twice'] : []),
      ...(invented.length > 0 ? [`delivered, but not popped: ${invented[0]}`] : []),
      ...(missing.length > lost.length ? [`lost without a lost reply: ${missing[0]}`] : []),
    ];
    if (faults.length > 0) this.#simulation.fail(faults.join('; ').replaceAll('\r\n', ' '));
  }

  /** Replies with an element. */
  #delivered(): string[] {
    return this.#history.flatMap(({ reply }) => (reply?.startsWith('*2') ? [reply] : []));
  }

  /** A list that is not empty; '' if there is none. */
  #nonEmptyList(): string {
    const machine = this.#simulation.leaderHost()?.active?.components?.machine;
    const database = machine?.keyspace.database(0);
    return this.#lists.find((list) => database?.has(list, 0) === true) ?? '';
  }
}
