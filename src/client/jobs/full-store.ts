// A store that is out of memory or disk space refuses new jobs. Everything that drains a queue has
// to go on, because nothing else frees the space.

import { isStoreFull } from '../../base/protocol/error-replies.js';
import * as lua from './lua/texts.js';
import { script } from './lua.js';
import type { JobStore, StoreValue } from './store.js';

const forcedWrite = script('forced_write', lua.forcedWrite);

/** For small bookkeeping writes that are safe to repeat. */
export async function writeEvenIfFull(
  store: Pick<JobStore, 'command' | 'script'>,
  command: string,
  key: string,
  ...args: readonly StoreValue[]
): Promise<unknown> {
  try {
    return await store.command(command, key, ...args);
  } catch (error) {
    if (!isStoreFull(error)) throw error;
    return store.script(forcedWrite, [key], [command, ...args]);
  }
}
