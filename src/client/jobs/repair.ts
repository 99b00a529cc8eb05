// Recovers from queue keys that another program has overwritten.

import { scanHash } from './hash-scan.js';
import type { QueueKeys } from './keys.js';
import * as lua from './lua/texts.js';
import { script } from './lua.js';
import type { JobStore } from './store.js';

const renameForeign = script('rename_foreign', lua.renameForeign);

/** Renames keys that have an unexpected type. Returns their original names. */
export async function renameWrongTypeKeys(
  store: JobStore,
  keys: ReturnType<QueueKeys['typesOf']>,
): Promise<string[]> {
  const types = await Promise.all(keys.map(([key]) => store.command('type', key)));
  const foreign = keys.filter(([, type], at) => types[at] !== 'none' && types[at] !== type);
  for (const [key, type] of foreign) {
    const [seconds] = (await store.command('time')) as [string];
    await store.script(renameForeign, [key, `${key}:foreign:${seconds}`], [type]);
  }
  return foreign.map(([key]) => key);
}

/** Calls `run` with the ids of all jobs, in batches. */
export async function forEachJobBatch(
  store: Pick<JobStore, 'command'>,
  keys: QueueKeys,
  run: (ids: readonly string[]) => Promise<unknown>,
): Promise<void> {
  for await (const page of scanHash(store, keys.named('state'), 500))
    await run(page.map(([id]) => id));
}
