// Which clients of this node subscribe to which names of one kind: channels, patterns or shard
// channels.

import type { GlobIndex } from '../../base/glob-index.js';
import type { Client } from '../client.js';

/** Subscribers by name: a Map, or an index of patterns. */
type NameIndex<T> = Pick<GlobIndex<T>, 'size' | 'get' | 'set' | 'delete' | 'entries'>;

/** Estimated memory per subscription, excluding its name. */
const SUBSCRIPTION_BYTES = 300;

export class Subscriptions<N extends NameIndex<Set<Client>> = NameIndex<Set<Client>>> {
  readonly byName: N;
  readonly #byClient = new Map<Client, Set<string>>();

  constructor(byName: N) {
    this.byName = byName;
  }

  /** False if the client had subscribed to it before. */
  add(client: Client, name: string): boolean {
    const names = this.#byClient.getOrInsertComputed(client, () => new Set());
    if (names.has(name)) return false;
    names.add(name);
    const subscribers = this.byName.get(name);
    if (subscribers === undefined) this.byName.set(name, new Set([client]));
    else subscribers.add(client);
    client.chargeMemory(name.length + SUBSCRIPTION_BYTES);
    return true;
  }

  remove(client: Client, name: string): boolean {
    const names = this.#byClient.get(client);
    if (names?.delete(name) !== true) return false;
    if (names.size === 0) this.#byClient.delete(client);
    const subscribers = this.byName.get(name)!;
    subscribers.delete(client);
    if (subscribers.size === 0) this.byName.delete(name);
    client.chargeMemory(-(name.length + SUBSCRIPTION_BYTES));
    return true;
  }

  /** Iterates in subscription order. Removing names during iteration is safe. */
  eachOf(client: Client): Iterable<string> {
    return this.#byClient.get(client) ?? [];
  }

  countOf(client: Client): number {
    return this.#byClient.get(client)?.size ?? 0;
  }
}
