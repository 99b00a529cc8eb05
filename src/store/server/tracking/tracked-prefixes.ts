// CLIENT TRACKING BCAST: the clients of each prefix, and the keys that changed in this turn.

import type { Client } from '../client.js';

/** If more keys of a prefix change in one turn, clients are told to invalidate everything. */
const CHANGED_KEYS_MAX = 100_000;

/** Estimated memory per client and prefix, excluding the prefix itself. */
const PREFIX_OVERHEAD_BYTES = 200;

class Prefix {
  readonly clients = new Set<Client>();
  /** Maps each changed key to the local client that last wrote it, for NOLOOP. */
  readonly changed = new Map<string, Client | null>();
}

export class TrackedPrefixes {
  /** By length, so that the time for a change does not grow with the number of prefixes. */
  readonly #byLength = new Map<number, Map<string, Prefix>>();
  readonly #changedPrefixes = new Set<Prefix>();
  /** The writers of the pending changes; null stands for other nodes. */
  readonly #writers = new Set<Client | null>();
  size = 0;

  add(text: string, client: Client): void {
    const prefixes = this.#byLength.getOrInsertComputed(text.length, () => new Map());
    let prefix = prefixes.get(text);
    if (prefix === undefined) {
      prefix = new Prefix();
      prefixes.set(text, prefix);
      this.size++;
    }
    if (prefix.clients.has(client)) return;
    prefix.clients.add(client);
    client.chargeMemory(text.length + PREFIX_OVERHEAD_BYTES);
  }

  remove(text: string, client: Client): void {
    const prefixes = this.#byLength.get(text.length)!;
    const prefix = prefixes.get(text)!;
    prefix.clients.delete(client);
    client.chargeMemory(-(text.length + PREFIX_OVERHEAD_BYTES));
    if (prefix.clients.size > 0) return;
    this.#changedPrefixes.delete(prefix);
    prefixes.delete(text);
    this.size--;
    if (prefixes.size === 0) this.#byLength.delete(text.length);
  }

  /** Records a change. Returns true if it is the first since the last flush. */
  keyChanged(key: string, writer: Client | null): boolean {
    const had = this.#changedPrefixes.size;
    for (const [length, prefixes] of this.#byLength) {
      const prefix = length > key.length ? undefined : prefixes.get(key.slice(0, length));
      if (prefix === undefined || prefix.changed.size > CHANGED_KEYS_MAX) continue;
      prefix.changed.set(key, writer);
      this.#changedPrefixes.add(prefix);
      this.#writers.add(writer);
    }
    return had === 0 && this.#changedPrefixes.size > 0;
  }

  /** True if any pending change was not made by `client`. */
  changedByOthers(client: Client): boolean {
    return this.#writers.size > (this.#writers.has(client) ? 1 : 0);
  }

  /** Calls `tell` with the clients and their invalidated keys, or null for all keys. */
  flush(tell: (clients: readonly Client[], keys: readonly string[] | null) => void): void {
    for (const { changed, clients } of this.#changedPrefixes) {
      const keys = changed.size > CHANGED_KEYS_MAX ? null : [...changed.keys()];
      const [looping, others]: [Client[], Client[]] = [[], []];
      for (const client of clients) (client.tracking!.noLoop ? others : looping).push(client);
      tell(looping, keys);
      for (const client of others) {
        const foreign = keys?.filter((key) => changed.get(key) !== client);
        if (foreign?.length !== 0) tell([client], foreign ?? null);
      }
      changed.clear();
    }
    this.#changedPrefixes.clear();
    this.#writers.clear();
  }
}
