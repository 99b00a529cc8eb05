// The open transaction and the watched keys of one connection.

import { assert } from '../../../../base/assert.js';
import type { ClientMulti } from '../../client.js';
import type { Transaction } from './transaction.js';
import { Watch, type WatchTable } from './watches.js';

export class MultiState implements ClientMulti {
  /** Set between MULTI and EXEC. */
  transaction: Transaction | null = null;
  watch: Watch | null = null;
  inExec = false;
  readonly #watches: WatchTable;

  constructor(watches: WatchTable) {
    this.#watches = watches;
  }

  get queuedCommands(): number {
    return this.transaction?.length ?? 0;
  }

  get queuedBytes(): number {
    return this.transaction?.heldBytes ?? 0;
  }

  get watchedKeys(): number {
    return this.watch?.keys.length ?? 0;
  }

  begin(transaction: Transaction): void {
    this.transaction = transaction;
  }

  /** Makes EXEC abort the open transaction, if there is one. */
  failTransaction(): void {
    if (this.transaction !== null) this.transaction.failed = true;
  }

  /** EXEC has taken the transaction. The keys stay watched until it has run. */
  endQueuing(): void {
    this.transaction = null;
  }

  runInExec<T>(run: () => T): T {
    this.inExec = true;
    const result = run();
    this.inExec = false;
    return result;
  }

  watchKeys(db: number, keys: readonly string[], now: number): void {
    this.watch ??= new Watch(db);
    assert(this.watch.db === db, 'a watch covers one database');
    for (const key of keys) this.#watches.add(this.watch, key, now);
  }

  unwatch(): void {
    if (this.watch !== null) this.#watches.remove(this.watch);
    this.watch = null;
  }

  discard(): void {
    this.transaction = null;
    this.unwatch();
  }
}
