// An action changes only what the user saw. A confirmation therefore has a precondition, which it
// checks directly before it runs. Jobs and messages change too often for that, so the store checks
// each of them atomically instead (counted.ts).

import { type Polled, reloadAll } from './shell/polling.js';

/** Rejects if the subject of an action is no longer as the page has shown it. */
export type Precondition = () => Promise<void>;

/** `pick` selects what the action depends on. It omits what changes by itself, such as counters. */
export function asShown<Data>(
  { data, read }: Pick<Polled<Data>, 'data' | 'read'>,
  pick: (data: Data) => unknown,
): Precondition {
  return async () => {
    const current = JSON.stringify(pick(await read()));
    if (data !== undefined && current === JSON.stringify(pick(data))) return;
    reloadAll();
    throw new Error('This has changed since it was shown. Nothing was done: cancel and review it.');
  };
}
