// CLIENT TRACKING BCAST: which clients want to know of all changes of keys with a prefix, and which
// of these keys have changed in this turn.

import type { Client } from '../client.js';

/**
 * Keys that change in a turn; if there are more, clients are told that any key may have changed.
 */
const CHANGED_MAX = 100_000;

/** Memory for a prefix of a client besides its text. */
const BYTES_EACH = 200;

class Prefix {
  readonly clients = new Set<Client>();
  /** With the client of this node that has changed the key last. */
  readonly changed = new Map<string, Client | null>();
}

export class TrackedPrefixes {
  /** By length, so that the time for a change does not grow with the number of prefixes. */
  readonly #byLength = new Map<number, Map<string, Prefix>>();
  readonly #changed = new Set<Prefix>();
  /** Who has changed them; null for other nodes. */
  readonly #writers = new Set<Client | null>();
  size = 0;

  add(text: string, client: Client): void {
    let prefixes = this.#byLength.get(text.length);
    if (prefixes === undefined) {
      prefixes = new Map();
      this.#byLength.set(text.length, prefixes);
    }
    let prefix = prefixes.get(text);
    if (prefix === undefined) {
      prefix = new Prefix();
      prefixes.set(text, prefix);
      this.size++;
    }
    if (prefix.clients.has(client)) return;
    prefix.clients.add(client);
    client.featureBytes += text.length + BYTES_EACH;
  }

  remove(text: string, client: Client): void {
    const prefixes = this.#byLength.get(text.length)!;
    const prefix = prefixes.get(text)!;
    prefix.clients.delete(client);
    client.featureBytes -= text.length + BYTES_EACH;
    if (prefix.clients.size > 0) return;
    this.#changed.delete(prefix);
    prefixes.delete(text);
    this.size--;
    if (prefixes.size === 0) this.#byLength.delete(text.length);
  }

  /** Whether `flush` has something to do now, and had nothing before. */
  keyChanged(key: string, writer: Client | null): boolean {
    const had = this.#changed.size;
    for (const [length, prefixes] of this.#byLength) {
      const prefix = length > key.length ? undefined : prefixes.get(key.slice(0, length));
      if (prefix === undefined || prefix.changed.size > CHANGED_MAX) continue;
      prefix.changed.set(key, writer);
      this.#changed.add(prefix);
      this.#writers.add(writer);
    }
    return had === 0 && this.#changed.size > 0;
  }

  /** Whether `flush` has something to do that does not come from this client alone. */
  changedByOthers(client: Client): boolean {
    return this.#writers.size > (this.#writers.has(client) ? 1 : 0);
  }

  /** Calls `tell` with clients and what they have to know: keys, or null for any key. */
  flush(tell: (clients: readonly Client[], keys: readonly string[] | null) => void): void {
    for (const { changed, clients } of this.#changed) {
      const keys = changed.size > CHANGED_MAX ? null : [...changed.keys()];
      const [looping, others]: [Client[], Client[]] = [[], []];
      for (const client of clients) (client.tracking!.noLoop ? others : looping).push(client);
      tell(looping, keys);
      for (const client of others) {
        const foreign = keys?.filter((key) => changed.get(key) !== client);
        if (foreign?.length !== 0) tell([client], foreign ?? null);
      }
      changed.clear();
    }
    this.#changed.clear();
    this.#writers.clear();
  }
}
