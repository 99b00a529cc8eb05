// Runs the scripts that include ../lua/limit-step.lua exactly once, however long the store takes.

import { keySlot } from '../../base/key-slot.js';
import type { CallPolicy } from '../../client/connection/call-policy.js';
import type { Script } from '../../client/jobs/lua.js';
import type { StoreValue } from '../../client/jobs/store.js';

interface LimitStepsParts {
  readonly calls: CallPolicy;
  readonly namespace: string;
  /** The current key prefix of the counters. */
  readonly prefix: () => string;
  /** Unique to this process. */
  readonly owner: string;
}

export class LimitSteps {
  readonly #parts: LimitStepsParts;
  /** Each caller id has at most one step in flight. */
  readonly #freeCallerIds: number[] = [];
  #callerCount = 0;
  #stepNumber = 0;

  constructor(parts: LimitStepsParts) {
    this.#parts = parts;
  }

  async run(script: Script, keys: readonly string[], args: readonly StoreValue[]): Promise<string> {
    const caller = this.#freeCallerIds.pop() ?? ++this.#callerCount;
    const allKeys = [this.#stepKeyOf(caller), ...keys];
    try {
      return String(
        await this.#parts.calls.owed.script(script, allKeys, [++this.#stepNumber, ...args]),
      );
    } finally {
      this.#freeCallerIds.push(caller);
    }
  }

  /** Operators list the counters by their prefix, so this key avoids it if the slot allows. */
  #stepKeyOf(caller: number): string {
    const { calls, namespace, prefix, owner } = this.#parts;
    const apart = `${namespace}{l}:`;
    const isSameSlot = !calls.store.isCluster || keySlot(apart) === keySlot(prefix());
    return `${isSameSlot ? apart : `${prefix()}_`}step:${owner}.${caller}`;
  }
}
