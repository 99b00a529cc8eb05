// Lists the keys of a part with SCAN, on either server.

import { escapeGlob } from '../../base/text/glob.js';
import type { CommandWords } from '../frame/node-client.js';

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
