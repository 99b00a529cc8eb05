// Runs the scripts that include lua/limit-step.lua exactly once, however long the store takes.

import type { Script } from '../jobs/lua.js';
import type { JobStore, StoreValue } from '../jobs/store.js';

interface StepState {
  /** Each step key has at most one step in flight. */
  readonly busyKeys: Set<string>;
  lastNumber: number;
}

/** Outlasts each limiter, so that the next limiter of the same name can reuse its step keys. */
const statesByStore = new WeakMap<JobStore, StepState>();

export class LimitSteps {
  readonly #store: JobStore;
  readonly #keyPrefix: () => string;
  readonly #state: StepState;

  /** `store` makes owed calls. `keyPrefix` returns a prefix that is unique to this process. */
  constructor(store: JobStore, keyPrefix: () => string) {
    this.#store = store;
    this.#keyPrefix = keyPrefix;
    this.#state = statesByStore.get(store) ?? { busyKeys: new Set(), lastNumber: 0 };
    statesByStore.set(store, this.#state);
  }

  async run(script: Script, keys: readonly string[], args: readonly StoreValue[]): Promise<string> {
    const { busyKeys } = this.#state;
    const prefix = this.#keyPrefix();
    let stepKey = `${prefix}.1`;
    for (let caller = 2; busyKeys.has(stepKey); caller++) stepKey = `${prefix}.${caller}`;
    busyKeys.add(stepKey);
    const number = ++this.#state.lastNumber;
    try {
      return String(await this.#store.script(script, [stepKey, ...keys], [number, ...args]));
    } finally {
      busyKeys.delete(stepKey);
    }
  }
}
