// Runs the scripts that include lua/limit-step.lua exactly once, however long the store takes.

import type { Script } from '../jobs/lua.js';
import type { JobStore, StoreValue } from '../jobs/store.js';

export class LimitSteps {
  readonly #store: JobStore;
  readonly #keyPrefix: () => string;
  /** Each caller id has at most one step in flight. */
  readonly #freeCallerIds: number[] = [];
  #callerCount = 0;
  #stepNumber = 0;

  /** `store` makes owed calls. `keyPrefix` returns a prefix that is unique to this process. */
  constructor(store: JobStore, keyPrefix: () => string) {
    this.#store = store;
    this.#keyPrefix = keyPrefix;
  }

  async run(script: Script, keys: readonly string[], args: readonly StoreValue[]): Promise<string> {
    const caller = this.#freeCallerIds.pop() ?? ++this.#callerCount;
    const allKeys = [`${this.#keyPrefix()}.${caller}`, ...keys];
    try {
      return String(await this.#store.script(script, allKeys, [++this.#stepNumber, ...args]));
    } finally {
      this.#freeCallerIds.push(caller);
    }
  }
}
