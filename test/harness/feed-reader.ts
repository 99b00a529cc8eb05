// A reader of a change feed, which rebuilds the names and string values of the watched keys.

import { VALUE_BYTES_MAX } from '../../src/store/commands/feeds/definition.js';
import { textOf } from '../../src/store/commands/typed-lookup.js';
import type { Database } from '../../src/store/keyspace/database.js';

/** A stream entry as a RESP2 client sees it. */
export type FeedEntry = readonly [id: string, items: readonly string[]];

const REMOVALS = ['del', 'expired', 'evicted', 'rename_from', 'move_from'];

export function entryFields([, items]: FeedEntry): Record<string, string> {
  return Object.fromEntries(items.flatMap((name, at) => (at % 2 ? [] : [[name, items[at + 1]!]])));
}

export class FeedReader {
  lastId = '0-0';
  seq = 0;
  /** The value of a string, or else the type in parentheses. */
  keys: Record<string, string> = {};

  /** Throws at a gap, a duplicate, or the removal of a value that the reader does not have. */
  apply(entries: readonly FeedEntry[]): void {
    for (const entry of entries) {
      const { seq, event = '', key = '', type, value = `(${type})` } = entryFields(entry);
      if (Number(seq) !== this.seq + 1) throw new Error(`event ${seq} follows event ${this.seq}`);
      if (!REMOVALS.includes(event)) this.keys[key] = value;
      else if (this.keys[key] === value) delete this.keys[key];
      else throw new Error(`${event} of ${key} reports ${value} instead of ${this.keys[key]}`);
      this.seq++;
      this.lastId = entry[0];
    }
  }

  /** What a reader would save in order to resume after a crash. */
  checkpoint(): FeedReader {
    return Object.assign(new FeedReader(), structuredClone(this));
  }
}

/** The keys that a reader must end up with, including expired keys that are not deleted yet. */
export function watchedKeys(db: Database, prefix: string): Record<string, string> {
  const keys: Record<string, string> = {};
  for (const key of db.unorderedKeys(0)) {
    if (!key.startsWith(prefix)) continue;
    const value = db.peek(key, 0)!;
    const text =
      typeof value !== 'object' || value.type === 'string' ? textOf(value) : `(${value.type})`;
    keys[key] = text.length > VALUE_BYTES_MAX ? '(string)' : text;
  }
  return keys;
}
