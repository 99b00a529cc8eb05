// Frees the destinations whose limit is used up by the jobs of a crashed node (lua/unblock.lua).
// While no job group is at its limit, this costs only a read.

import type { Clock, Timer } from '../../../platform/time/clock.js';
import type { SlotStore } from './slot-store.js';

const CHECK_MS = 2_000;
/** After this many checks, a live node has a slot for a job, or has returned it to the queue. */
const CHECKS_PER_JOB = 3;

export function startUnblocker(
  store: SlotStore,
  clock: Clock,
  onError: (error: unknown) => void,
): Timer {
  /** The newest lease token at each of the last checks. */
  const tokens = Array<string>(CHECKS_PER_JOB).fill('0');
  let isChecking = false;
  const check = async (): Promise<void> => {
    if (isChecking) return;
    isChecking = true;
    try {
      if (!(await store.hasBacklog())) return;
      tokens.push(await store.unblock(tokens[0]!));
      tokens.shift();
    } finally {
      isChecking = false;
    }
  };
  return clock.every(CHECK_MS, () => void check().catch(onError), 'shared');
}
