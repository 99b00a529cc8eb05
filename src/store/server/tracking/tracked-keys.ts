// The tracking table: maps each key to the clients that may have cached it. Like the keyspace, it
// is stored off the V8 heap, because it can hold millions of keys.

import { KeyTable } from '../../keyspace/key-table.js';

const NO_CLIENTS: readonly number[] = [];

export class TrackedKeys {
  /** Each value is a space-delimited list of client numbers, such as ` 0 12 `. */
  readonly #table = new KeyTable();
  #evictionCursor = 0;
  /** Number of (key, client) pairs. */
  items = 0;

  get size(): number {
    return this.#table.size;
  }

  get bytes(): number {
    return this.#table.bytes;
  }

  /** `client` is the client's number with a space on each side. */
  add(key: string, client: string): void {
    const slot = this.#table.find(key);
    if (slot < 0) {
      this.#table.insert(key, client);
    } else {
      const clients = this.#table.valueAt(slot) as string;
      if (clients.includes(client)) return;
      this.#table.setValue(slot, clients + client.slice(1));
    }
    this.items++;
  }

  /** Forgets a key, and returns the clients that have read it. */
  take(key: string): readonly number[] {
    const slot = this.#table.find(key);
    return slot < 0 ? NO_CLIENTS : this.#takeSlot(slot);
  }

  /** Evicts the next key in round-robin order. The table must not be empty. */
  takeAny(): { readonly key: string; readonly clients: readonly number[] } {
    do this.#evictionCursor = (this.#evictionCursor + 1) % this.#table.slotCount;
    while (!this.#table.isUsed(this.#evictionCursor));
    const key = this.#table.keyAt(this.#evictionCursor)!;
    return { key, clients: this.#takeSlot(this.#evictionCursor) };
  }

  #takeSlot(slot: number): readonly number[] {
    const clients = (this.#table.valueAt(slot) as string).trim().split(' ').map(Number);
    this.#table.remove(slot);
    this.items -= clients.length;
    return clients;
  }
}
