// How the limiter of a mail program reaches the store: its calls are owed under the call policy.

import { keySlot } from '../../base/key-slot.js';
import type { CallPolicy } from '../../client/connection/call-policy.js';
import type { LimitCalls } from '../../client/limits/limit-steps.js';

/** `prefix` returns the current key prefix of the counters. */
export function limitCalls(calls: CallPolicy, namespace: string, prefix: () => string): LimitCalls {
  return {
    script: (script, keys, args, ms) =>
      (Number.isFinite(ms) ? calls.owedFor(ms) : calls.owed).script(script, keys, args),
    waitFor: (work, withinMs) => calls.waitFor(work, prefix(), withinMs),
    afterOutage: () => calls.afterOutage(prefix()),
    stepPrefix: () => stepPrefix(namespace, prefix(), calls.store.isCluster),
  };
}

/** Operators list the counters by their prefix, so the step keys avoid it if the slot allows. */
function stepPrefix(namespace: string, prefix: string, isCluster: boolean): string {
  const apart = `${namespace}{l}:`;
  return !isCluster || keySlot(apart) === keySlot(prefix) ? `${apart}step:` : `${prefix}_step:`;
}
