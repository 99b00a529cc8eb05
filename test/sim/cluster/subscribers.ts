// Pub/sub subscribers. Checks for each connection:
// - Messages arrive in log order, with no gaps or duplicates.
// - Delivery starts no later than the first message published after the SUBSCRIBE reply.
// - No message was acknowledged before SUBSCRIBE was sent.
// - A connection that is still open at the end has received the last message.

import type { FeatureClients } from './features.js';
import { type Listener, ListeningClient } from './listening-client.js';
import type { Simulation } from './simulation.js';
import type { Witness } from './witness.js';

const CLIENTS_PER_NODE = 2;
/** Once all nodes are available, messages must arrive within this time. */
const DRAIN_MS = 2000;

class Subscription implements Listener {
  readonly setupCommands: readonly (readonly string[])[];
  readonly askedAt: number;
  confirmedAt = Number.POSITIVE_INFINITY;
  readonly messages: string[] = [];
  /** True if the connection was still open at the end of the run. */
  isComplete = false;
  readonly #simulation: Simulation;

  constructor(simulation: Simulation) {
    const { keys } = simulation.options.workload;
    const channels = Array.from({ length: keys }, (_, i) => `news:${i}`);
    const byName = simulation.rng.below(2) === 0;
    this.setupCommands = [byName ? ['SUBSCRIBE', ...channels] : ['PSUBSCRIBE', 'news:*']];
    this.askedAt = simulation.events.now;
    this.#simulation = simulation;
  }

  received(reply: string): void {
    const words = reply.split('\r\n');
    if (words[2]!.endsWith('subscribe')) this.confirmedAt = this.#simulation.events.now;
    else this.messages.push(words.at(-2)!);
  }
}

export class Subscribers implements FeatureClients {
  readonly #simulation: Simulation;
  readonly #clients: ListeningClient[] = [];
  /** Each client's latest subscription. */
  readonly #current = new Map<number, Subscription>();
  readonly #all: Subscription[] = [];

  constructor(simulation: Simulation) {
    this.#simulation = simulation;
  }

  start(): void {
    for (const host of this.#simulation.hosts) {
      for (let i = 0; i < CLIENTS_PER_NODE; i++) this.#add(this.#clients.length, host);
    }
  }

  #add(number: number, host: Simulation['hosts'][number]): void {
    const client = new ListeningClient(this.#simulation, number, host, () => {
      const subscription = new Subscription(this.#simulation);
      this.#all.push(subscription);
      this.#current.set(number, subscription);
      return subscription;
    });
    this.#clients.push(client);
    client.connect();
  }

  async drain(): Promise<void> {
    await this.#simulation.runFor(DRAIN_MS, () => false);
  }

  close(): void {
    for (const [i, client] of this.#clients.entries()) {
      this.#current.get(i)!.isComplete = client.isConnected;
      client.close();
    }
  }

  verify({ published }: Witness): void {
    const log = published.map(({ plan }) => plan.commands[0]![2]!);
    const places = new Map(log.map((message, place) => [message, place]));
    for (const { messages, askedAt, confirmedAt, isComplete } of this.#all) {
      if (confirmedAt === Number.POSITIVE_INFINITY) continue;
      const due = published.findIndex(({ invokedAt }) => invokedAt > confirmedAt);
      const first = messages.length > 0 ? places.get(messages[0]!) : due;
      const wrong = messages.findIndex((message, i) => message !== log[first! + i]);
      if (wrong >= 0) this.#fail(`${messages[wrong]} came after ${messages[wrong - 1]}`);
      if (first === undefined || first < 0) continue;
      if (due >= 0 && first > due) this.#fail(`${log[due]} is missing before ${log[first]}`);
      const { reply, returnedAt } = published[first]!;
      // Skip publishes with an unknown outcome: they may have taken effect later.
      if (messages.length > 0 && reply?.startsWith(':') && returnedAt < askedAt) {
        this.#fail(`${log[first]} is from before the subscription`);
      }
      const next = log[first + messages.length];
      if (isComplete && next !== undefined) this.#fail(`${next} never came`);
    }
  }

  #fail(what: string): void {
    this.#simulation.fail(`subscriber: ${what}`);
  }
}
