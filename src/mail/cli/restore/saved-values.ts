// Reads the text of mail data from a loaded backup, whose keys and values are byte strings.

import type { Database } from '../../../store/keyspace/database.js';
import { HashValue } from '../../../store/keyspace/hash.js';

export function savedValue(backup: Database, key: string): unknown {
  return backup.peek(Buffer.from(key).toString('latin1'), 0);
}

/** Empty if the key is missing or has another type. */
export function savedHash(backup: Database, key: string): Map<string, string> {
  const hash = savedValue(backup, key);
  if (!(hash instanceof HashValue)) return new Map();
  return new Map(Array.from(hash, ([field, value]) => [utf8(field), utf8(value)]));
}

export function utf8(bytes: string): string {
  return Buffer.from(bytes, 'latin1').toString();
}
