// A store that is out of memory refuses new jobs. Everything that drains a queue has to go on,
// because nothing else frees the memory.

import * as lua from './lua/texts.js';
import { script } from './lua.js';
import type { JobStore, StoreValue } from './store.js';

const forcedWrite = script('forced_write', lua.forcedWrite);
const TIMEOUT_MS = 10_000;

/** Redis 6.2 wraps the OOM error of a script in an ERR reply. */
export function isOutOfMemory(error: unknown): boolean {
  return error instanceof Error && /^OOM |-OOM command not allowed/.test(error.message);
}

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
    if (!isOutOfMemory(error)) throw error;
    return store.script(forcedWrite, [key], [command, ...args], TIMEOUT_MS);
  }
}
