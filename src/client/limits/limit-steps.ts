// Runs the scripts that include lua/limit-step.lua exactly once, however long the store takes.

import type { Script } from '../jobs/lua.js';
import type { StoreValue } from '../jobs/store.js';

/** How a limiter reaches the store. All keys of a limiter are in one shard. */
export interface LimitCalls {
  /** Repeats a script for `ms`, which may be infinite, until the store answers. */
  script(
    script: Script,
    keys: readonly string[],
    args: readonly StoreValue[],
    ms: number,
  ): Promise<unknown>;
  /** False if `work` does not settle in time, or the store is known to be down. */
  waitFor(work: Promise<unknown>, withinMs?: number): Promise<boolean>;
  /** Resolves when the store has no outage, however long that takes. */
  afterOutage(): Promise<void>;
  /** The prefix of the step keys. */
  stepPrefix(): string;
}

export class LimitSteps {
  readonly #calls: LimitCalls;
  readonly #owner: string;
  /** Each caller id has at most one step in flight. */
  readonly #freeCallerIds: number[] = [];
  #callerCount = 0;
  #stepNumber = 0;

  /** `owner` is unique to this process. */
  constructor(calls: LimitCalls, owner: string) {
    this.#calls = calls;
    this.#owner = owner;
  }

  async run(script: Script, keys: readonly string[], args: readonly StoreValue[]): Promise<string> {
    const caller = this.#freeCallerIds.pop() ?? ++this.#callerCount;
    const allArgs = [++this.#stepNumber, ...args];
    const allKeys = [`${this.#calls.stepPrefix()}${this.#owner}.${caller}`, ...keys];
    try {
      return String(await this.#calls.script(script, allKeys, allArgs, Number.POSITIVE_INFINITY));
    } finally {
      this.#freeCallerIds.push(caller);
    }
  }
}
