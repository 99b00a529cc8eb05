// The simulated key-value store of one host (store/platform/key-value.ts). A put is durable when it
// resolves. After a crash during a put, the key has either the old or the new value.

import type { Rng } from '../../../src/store/base/rng.js';
import type { KeyValue } from '../../../src/store/platform/key-value.js';
import { DAMAGED_LEVELDB_DIR } from '../../../src/store/storage/level-files.js';
import type { SimDisk } from './disk.js';
import type { Actor } from './events.js';

export class SimKeyValue {
  readonly #disk: SimDisk;
  readonly #stores = new Map<string, Map<string, string>>();
  /** Puts in progress. */
  #writing = new Map<string, { store: Map<string, string>; value: string }>();

  constructor(disk: SimDisk) {
    this.#disk = disk;
  }

  async open(directory: string, actor: Actor): Promise<KeyValue> {
    const store = this.#stores.get(directory) ?? new Map<string, string>();
    this.#stores.set(directory, store);
    const wait = (): Promise<void> => this.#wait(actor);
    await wait();
    return {
      get: async (key) => {
        await wait();
        return store.get(key);
      },
      put: async (key, value) => {
        if (actor.alive) this.#writing.set(key, { store, value });
        await wait();
        if (this.#disk.faultState.failSyncs > 0) {
          this.#disk.faultState.failSyncs--;
          this.#disk.faults++;
          throw new Error('simulated EIO');
        }
        store.set(key, value);
        this.#writing.delete(key);
      },
      isEmpty: async () => {
        await wait();
        return store.size === 0;
      },
      close: wait,
    };
  }

  crash(rng: Rng): void {
    for (const [key, { store, value }] of this.#writing) {
      if (rng.below(2) === 0) store.set(key, value);
    }
    this.#writing.clear();
  }

  /**
   * The store is being set aside into a new directory. Its contents are not on the simulated disk,
   * so they are cleared here.
   */
  madeDirectory(path: string): void {
    const [, directory, name] = /^(.*)\/([^/]+)$/.exec(path) ?? [];
    if (name === DAMAGED_LEVELDB_DIR && directory !== undefined) this.#stores.delete(directory);
  }

  /** Damages the stored values. */
  damage(): void {
    for (const store of this.#stores.values()) {
      for (const [key, value] of store) store.set(key, `?${value.slice(1)}`);
    }
  }

  wipe(): void {
    this.#stores.clear();
    this.#writing.clear();
  }

  #wait(actor: Actor): Promise<void> {
    return this.#disk.step(actor, 'sync');
  }
}
