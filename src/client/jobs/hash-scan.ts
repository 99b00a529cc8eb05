// Reads a large hash in short pages, so that the store serves other clients in between.

import type { StoreCommands } from './store.js';

/** A field may be repeated while the hash shrinks. No page is empty. */
export async function* scanHash(
  store: StoreCommands,
  key: string,
  pageSize: number,
): AsyncGenerator<[field: string, value: string][]> {
  let cursor = '0';
  do {
    const reply = await store.command('hscan', key, cursor, 'COUNT', pageSize);
    const [next, pairs] = reply as [string, string[]];
    const page = entriesOfHash(pairs);
    if (page.length > 0) yield page;
    cursor = String(next);
  } while (cursor !== '0');
}

/** `reply` lists fields and values in turn, or is the object that ioredis makes of HGETALL. */
export function entriesOfHash(reply: unknown): [field: string, value: string][] {
  if (!Array.isArray(reply)) return Object.entries(reply as Record<string, string>);
  const entries: [string, string][] = [];
  for (let at = 0; at < reply.length; at += 2) entries.push([reply[at], reply[at + 1]]);
  return entries;
}
