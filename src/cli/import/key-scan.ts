// Lists the keys of a part with SCAN and reads them with DUMP, on either server.

import { escapeGlob } from '../../base/text/glob.js';
import type { CommandWords, NodeClient } from '../frame/node-client.js';

export interface KeyServer {
  /** Runs `work` again on a new connection if the old one is lost. */
  withClient<Result>(work: (client: NodeClient) => Promise<Result>): Promise<Result>;
}

export type DumpedPage = readonly {
  readonly key: Buffer;
  /** Null if the key is gone since SCAN returned it. */
  readonly dump: Buffer | null;
  /** In ms, or null if the key does not expire. */
  readonly expiry: number | null;
}[];

export function pageBytes(page: DumpedPage): number {
  return page.reduce((sum, { key, dump }) => sum + key.length + (dump?.length ?? 0), 0);
}

/** Selects the database each time, because the connection may be new. Null selects none. */
export function inDatabase<Result>(
  server: KeyServer,
  db: number | null,
  work: (client: NodeClient) => Promise<Result>,
): Promise<Result> {
  return server.withClient(async (client) => {
    if (db !== null) await client.ask(['SELECT', db]);
    return work(client);
  });
}

export function keysIn(
  server: KeyServer,
  db: number | null,
  prefixes: readonly string[],
  count: number,
): AsyncGenerator<readonly Buffer[]> {
  const ask = (words: CommandWords): Promise<unknown> =>
    inDatabase(server, db, (client) => client.askBytes(words));
  return scanKeys(ask, prefixes, count);
}

/** `expiryCommand` decides whether the expiries are durations or points in time. */
export async function dumpPage(
  server: KeyServer,
  db: number | null,
  keys: readonly Buffer[],
  expiryCommand: 'PTTL' | 'PEXPIRETIME',
): Promise<DumpedPage> {
  const commands = keys.flatMap((key) => [
    ['DUMP', key],
    [expiryCommand, key],
  ]);
  const replies = await inDatabase(server, db, (client) => client.askAll(commands));
  return keys.map((key, at) => {
    const expiry = Math.min(Number(replies[2 * at + 1]), Number.MAX_SAFE_INTEGER);
    const dump = expiry === -2 ? null : (replies[2 * at] as Buffer | null);
    return { key, dump, expiry: expiry < 0 ? null : expiry };
  });
}

/** Yields pages of keys. No prefixes stand for all keys. `ask` must return binary replies. */
export async function* scanKeys(
  ask: (words: CommandWords) => Promise<unknown>,
  prefixes: readonly string[],
  count: number,
): AsyncGenerator<readonly Buffer[]> {
  for (const match of prefixes.length === 0 ? [[]] : prefixes.map(matchOption)) {
    let cursor = '0';
    do {
      const reply = await ask(['SCAN', cursor, ...match, 'COUNT', count]);
      const [next, keys] = reply as [Buffer, Buffer[]];
      cursor = String(next);
      if (keys.length > 0) yield keys;
    } while (cursor !== '0');
  }
}

function matchOption(prefix: string): CommandWords {
  return ['MATCH', Buffer.from(`${escapeGlob(prefix)}*`, 'latin1')];
}
