// Clients that cache values until the server invalidates them (CLIENT TRACKING) or the connection
// closes. They re-read cached keys and check that each reply equals the cached value: a node must
// send the invalidation before any reply that reflects the change.

import type { FeatureClients } from './features.js';
import { type Listener, ListeningClient, type Send } from './listening-client.js';
import type { Command } from './operations.js';
import type { Simulation } from './simulation.js';

const CLIENTS_PER_NODE = 2;
/** Longest pause between two reads, ms. */
const PAUSE_MS = 100;
/** How long the clients keep reading once all nodes are available. */
const DRAIN_MS = 5000;

class Cache implements Listener {
  readonly setupCommands: readonly Command[];
  readonly #simulation: Simulation;
  readonly #send: Send;
  readonly #values = new Map<string, string>();
  /** Keys of the pending command. */
  #pendingKeys: readonly string[] = [];

  constructor(simulation: Simulation, send: Send) {
    const mode = simulation.rng.below(2) === 0 ? [] : ['BCAST', 'PREFIX', 'cached:'];
    this.setupCommands = [
      ['HELLO', '3'],
      ['CLIENT', 'TRACKING', 'ON', ...mode],
    ];
    this.#simulation = simulation;
    this.#send = send;
  }

  received(reply: string): void {
    if (reply.startsWith('>')) this.#invalidate(flattenReply(reply).slice(1));
    else if (reply.startsWith('*')) this.#compare(flattenReply(reply));
    // The HELLO reply and push messages do not trigger another read.
    if (reply.startsWith('%') || reply.startsWith('>')) return;
    const { rng } = this.#simulation;
    this.#simulation.later(rng.below(PAUSE_MS), () => this.#read());
  }

  #read(): void {
    const { rng, options } = this.#simulation;
    const key = (): string => `cached:${rng.below(options.workload.keys)}`;
    this.#pendingKeys = [key(), key(), key()];
    this.#send(['MGET', ...this.#pendingKeys]);
  }

  /** A null key list invalidates every key. */
  #invalidate(keys: readonly string[]): void {
    if (keys[0] === '_') this.#values.clear();
    for (const key of keys) this.#values.delete(key);
  }

  #compare(values: readonly string[]): void {
    for (const [i, key] of this.#pendingKeys.entries()) {
      const cached = this.#values.get(key);
      if (cached !== undefined && cached !== values[i]) {
        this.#simulation.fail(
          `a cache ${this.setupCommands[1]!.join(' ')} has ${cached} for ${key}, and a reply ${values[i]}`,
        );
      }
      this.#values.set(key, values[i]!);
    }
  }
}

/** Flattens an array reply into its strings, with `_` for null. */
function flattenReply(reply: string): string[] {
  return reply.split('\r\n').filter((word) => word !== '' && !/^[$*>]\d+$/.test(word));
}

export class Caches implements FeatureClients {
  readonly #simulation: Simulation;
  readonly #clients: ListeningClient[];

  constructor(simulation: Simulation) {
    this.#simulation = simulation;
    this.#clients = simulation.hosts.flatMap((host, at) =>
      Array.from({ length: CLIENTS_PER_NODE }, (_, i) => {
        const number = at * CLIENTS_PER_NODE + i;
        const cache = (send: Send): Listener => new Cache(simulation, send);
        return new ListeningClient(simulation, number, host, cache);
      }),
    );
  }

  start(): void {
    for (const client of this.#clients) client.connect();
  }

  async drain(): Promise<void> {
    await this.#simulation.runFor(DRAIN_MS, () => false);
  }

  close(): void {
    for (const client of this.#clients) client.close();
  }

  verify(): void {}
}
