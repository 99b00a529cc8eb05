// Reads a large hash in short pages, so that the store serves other clients in between.

import type { JobStore } from '../../client/jobs/store.js';

/** A field may be repeated while the hash shrinks. No page is empty. */
export async function* scanHash(
  store: Pick<JobStore, 'command'>,
  key: string,
  pageSize: number,
): AsyncGenerator<[field: string, value: string][]> {
  let cursor = '0';
  do {
    const reply = await store.command('hscan', key, cursor, 'COUNT', pageSize);
    const [next, pairs] = reply as [string, string[]];
    const page: [string, string][] = [];
    for (let at = 0; at < pairs.length; at += 2) page.push([pairs[at]!, pairs[at + 1]!]);
    if (page.length > 0) yield page;
    cursor = String(next);
  } while (cursor !== '0');
}
