// Runs the scripts that include lua/limit-step.lua exactly once, however long the store takes.

import { hasErrorCode } from '../../base/error-replies.js';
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
  /** The prefixes to try for a step key. The next one is used if an ACL denies one. */
  stepPrefixes(): readonly string[];
}

export class LimitSteps {
  readonly #calls: LimitCalls;
  readonly #owner: string;
  /** Each caller id has at most one step in flight. */
  readonly #freeCallerIds: number[] = [];
  #callerCount = 0;
  #stepNumber = 0;
  /** The step key prefix that the store last accepted. */
  #allowedPrefix = '';

  /** `owner` is unique to this process. */
  constructor(calls: LimitCalls, owner: string) {
    this.#calls = calls;
    this.#owner = owner;
  }

  async run(script: Script, keys: readonly string[], args: readonly StoreValue[]): Promise<string> {
    const caller = this.#freeCallerIds.pop() ?? ++this.#callerCount;
    const allArgs = [++this.#stepNumber, ...args];
    let denial: unknown;
    try {
      for (const prefix of this.#stepPrefixes()) {
        try {
          const allKeys = [`${prefix}${this.#owner}.${caller}`, ...keys];
          const reply = await this.#calls.script(
            script,
            allKeys,
            allArgs,
            Number.POSITIVE_INFINITY,
          );
          this.#allowedPrefix = prefix;
          return String(reply);
        } catch (error) {
          if (!hasErrorCode(error, 'NOPERM')) throw error;
          denial ??= error;
        }
      }
      throw denial;
    } finally {
      this.#freeCallerIds.push(caller);
    }
  }

  #stepPrefixes(): readonly string[] {
    const all = this.#calls.stepPrefixes();
    const allowed = this.#allowedPrefix;
    return all.includes(allowed) ? [allowed, ...all.filter((each) => each !== allowed)] : all;
  }
}
