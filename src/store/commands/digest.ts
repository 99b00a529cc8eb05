// DEBUG DIGEST, compatible with Redis 7.2. `xorDigest` combines unordered parts, and `mixDigest`
// ordered parts. As in Redis, expired keys count until they are reclaimed. Snapshots use a faster
// digest (keyspace/digest.ts).

import { assertNever } from '../../base/assert.js';
import { formatShortest } from '../../base/text/numbers.js';
import { sha1, sha1Bytes } from '../base/sha1.js';
import type { Database } from '../keyspace/database.js';
import type { Keyspace } from '../keyspace/keyspace.js';
import { RawString } from '../keyspace/raw-string.js';
import type { CollectionValue, TypeName, Value } from '../keyspace/value.js';
import { isString, typeName } from '../keyspace/value.js';
import { textOf } from './typed-lookup.js';

const DIGEST_BYTES = 20;

/** Redis's numeric object types. */
const TYPE_NUMBERS: Readonly<Record<TypeName, number>> = {
  string: 0,
  list: 1,
  set: 2,
  zset: 3,
  hash: 4,
  stream: 6,
};

function xorInto(digest: Uint8Array, other: Uint8Array): void {
  for (let i = 0; i < DIGEST_BYTES; i++) digest[i] = digest[i]! ^ other[i]!;
}

function xorDigest(digest: Uint8Array, text: string): void {
  xorInto(digest, sha1(text));
}

function mixDigest(digest: Uint8Array, text: string | Buffer): void {
  xorInto(digest, typeof text === 'string' ? sha1(text) : sha1Bytes(text));
  digest.set(sha1Bytes(digest));
}

/** The four bytes of a number, most significant first. */
function bigEndian(value: number): string {
  return String.fromCharCode(value >>> 24, (value >>> 16) & 255, (value >>> 8) & 255, value & 255);
}

function mixEntry(digest: Uint8Array, first: string, second: string, expires = false): void {
  const entry = new Uint8Array(DIGEST_BYTES);
  mixDigest(entry, first);
  mixDigest(entry, second);
  if (expires) xorDigest(entry, '!!hexpire!!');
  xorInto(digest, sha1Bytes(entry));
}

function mixCollection(digest: Uint8Array, value: CollectionValue): void {
  switch (value.type) {
    case 'list':
      for (const element of value) mixDigest(digest, element);
      break;
    case 'set':
      for (const member of value) xorDigest(digest, member);
      break;
    case 'hash':
      for (const [field, text] of value) mixEntry(digest, field, text, value.expireAt(field) > 0);
      break;
    case 'stream':
      for (const { id, items } of value) {
        mixDigest(digest, `${id.ms}.${id.seq}`);
        for (const item of items) mixDigest(digest, item);
      }
      break;
    case 'zset':
      for (const [member, score] of value) mixEntry(digest, member, formatShortest(score));
      break;
    default:
      assertNever(value, 'value type');
  }
}

function mixValue(digest: Uint8Array, value: Value, expireAt: number): void {
  mixDigest(digest, bigEndian(TYPE_NUMBERS[typeName(value)]));
  if (isString(value)) mixDigest(digest, value instanceof RawString ? value.view() : textOf(value));
  else mixCollection(digest, value);
  if (expireAt !== 0) xorDigest(digest, '!!expire!!');
}

/** The digest of a value, its type and whether it expires; zeros if there is no key. */
export function valueDigest(database: Database, key: string): Uint8Array {
  const digest = new Uint8Array(DIGEST_BYTES);
  const slot = database.table.find(key);
  if (slot >= 0) mixValue(digest, database.table.valueAt(slot)!, database.table.expireAt(slot));
  return digest;
}

/** The digest of all databases; zeros if there are no keys. */
export function keyspaceDigest(keyspace: Keyspace): Uint8Array {
  const total = new Uint8Array(DIGEST_BYTES);
  for (const database of keyspace.databases) {
    if (database.size === 0) continue;
    mixDigest(total, bigEndian(database.index));
    const { table } = database;
    for (let slot = 0; slot < table.slotCount; slot++) {
      const key = table.keyAt(slot);
      if (key === undefined) continue;
      const digest = new Uint8Array(DIGEST_BYTES);
      mixDigest(digest, key);
      mixValue(digest, table.valueAt(slot)!, table.expireAt(slot));
      // Redis hashes the digest of each key once more here.
      xorInto(total, sha1Bytes(digest));
    }
  }
  return total;
}
