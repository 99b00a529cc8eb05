// Which clients may have which keys in their caches: for each key the numbers of the clients that
// have read it. Millions of keys are kept as the data is, outside of V8's heap.

import { KeyTable } from '../../keyspace/key-table.js';

const NOBODY: readonly number[] = [];

export class TrackedKeys {
  /** The value of a key is text like ` 0 12 `. */
  readonly #table = new KeyTable();
  /** Where `takeAny` goes on. */
  #slot = 0;
  /** Clients over all keys. */
  items = 0;

  get size(): number {
    return this.#table.size;
  }

  get bytes(): number {
    return this.#table.bytes;
  }

  /** `client`: its number between two spaces. */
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
    return slot < 0 ? NOBODY : this.#takeSlot(slot);
  }

  /** Forgets one of the keys that have been here for long. There must be a key. */
  takeAny(): { readonly key: string; readonly clients: readonly number[] } {
    do this.#slot = (this.#slot + 1) % this.#table.slotCount;
    while (!this.#table.isUsed(this.#slot));
    const key = this.#table.keyAt(this.#slot)!;
    return { key, clients: this.#takeSlot(this.#slot) };
  }

  #takeSlot(slot: number): readonly number[] {
    const clients = (this.#table.valueAt(slot) as string).trim().split(' ').map(Number);
    this.#table.remove(slot);
    this.items -= clients.length;
    return clients;
  }
}
