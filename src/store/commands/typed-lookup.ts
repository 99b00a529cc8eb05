// Reads a key as a value of one type, and throws WRONG_TYPE if it holds another one. `read*` is for
// commands that only read, `edit*` for those that change the value in place.

import { COMPACT_SIZES_LEVEL, EXTERNAL_STRINGS_LEVEL } from '../../base/feature-levels.js';
import { newSpan } from '../keyspace/cell.js';
import { ExternalString } from '../keyspace/external-string.js';
import { HashValue } from '../keyspace/hash.js';
import { ListValue } from '../keyspace/list.js';
import { RawString } from '../keyspace/raw-string.js';
import { SetValue } from '../keyspace/set.js';
import { SortedSetValue } from '../keyspace/sorted-set.js';
import { StreamValue } from '../keyspace/stream.js';
import type { CollectionValue, StringValue, Value } from '../keyspace/value.js';
import { countCopy } from '../keyspace/work.js';
import { WRONG_TYPE } from './errors.js';
import type { CommandContext } from './spec.js';

type ValueClass<T extends CollectionValue> = abstract new () => T;

function expectClass<T extends CollectionValue>(
  value: Value | undefined,
  kind: ValueClass<T>,
): T | undefined {
  if (value === undefined || value instanceof kind) return value;
  throw WRONG_TYPE;
}

export function textOf(value: StringValue): string {
  return typeof value === 'string' ? value : String(value);
}

/** Call before reading a string. The charge is the same whether or not it is on this disk now. */
export function chargeForRead(context: CommandContext, value: StringValue): StringValue {
  if (value instanceof ExternalString && context.level >= EXTERNAL_STRINGS_LEVEL) {
    context.memory.countExternalRead(value.length);
    countCopy(value.length);
  }
  return value;
}

function expectString(context: CommandContext, value: Value | undefined): StringValue | undefined {
  if (typeof value !== 'object') return value;
  if (value.type === 'string') return chargeForRead(context, value);
  throw WRONG_TYPE;
}

export function readStringValue(context: CommandContext, key: string): StringValue | undefined {
  return expectString(context, context.db.lookup(key, context.now));
}

/** A Buffer is a view of a text in its key's record, and is valid until any key changes. */
export type StoredString = StringValue | Buffer;

/** A shorter text is cheaper to copy than to view. */
const VIEWED_BYTES_MIN = 256;
const textSpan = newSpan();

function storedStringAt(context: CommandContext, slot: number): StoredString | undefined {
  if (slot < 0) return undefined;
  const { table } = context.db;
  if (table.readText(slot, textSpan) && textSpan.end - textSpan.start >= VIEWED_BYTES_MIN) {
    return textSpan.bytes.subarray(textSpan.start, textSpan.end);
  }
  return expectString(context, table.valueAt(slot));
}

/** The value without a copy, for commands that read a part of it (GETBIT, GETRANGE). */
export function readStoredString(context: CommandContext, key: string): StoredString | undefined {
  return storedStringAt(context, context.db.slotForRead(key, context.now));
}

export function editStoredString(context: CommandContext, key: string): StoredString | undefined {
  return storedStringAt(context, context.db.slotForWrite(key, context.now));
}

export function editString(context: CommandContext, key: string): StringValue | undefined {
  return expectString(context, context.db.lookupWrite(key, context.now));
}

/** Returns the hash including any expired fields. */
export function readStoredHash(context: CommandContext, key: string): HashValue | undefined {
  return expectClass(context.db.lookup(key, context.now), HashValue);
}

export function readHash(context: CommandContext, key: string): HashValue | undefined {
  const hash = readStoredHash(context, key);
  if (hash === undefined || hash.volatileSize === 0) return hash;
  const live = withoutExpiredFields(context, key, hash);
  return live.size === 0 ? undefined : live;
}

/**
 * Released versions charge for the copy unless it is cached, so at their levels the hash is stored
 * as an object, with its cache. Later the copy is free, because the cache differs between members.
 */
export function withoutExpiredFields(
  { db, now, level }: CommandContext,
  key: string,
  hash: HashValue,
): HashValue {
  const countsWork = level < COMPACT_SIZES_LEVEL;
  const live = hash.liveAt(now, countsWork);
  if (countsWork && live !== hash) db.table.setValue(db.table.find(key), hash);
  return live;
}

/**
 * For a caller that skips expired fields itself. Only the levels that charge for a copy make one.
 */
export function forFieldLookups(context: CommandContext, key: string, hash: HashValue): HashValue {
  return context.level < COMPACT_SIZES_LEVEL ? withoutExpiredFields(context, key, hash) : hash;
}

export function editHash(context: CommandContext, key: string): HashValue | undefined {
  const hash = expectClass(context.db.lookupWrite(key, context.now), HashValue);
  if (hash === undefined || hash.nextExpiry > context.now) return hash;
  context.db.expireFields(key, hash, context.now);
  return hash.size === 0 ? undefined : hash;
}

export function readList(context: CommandContext, key: string): ListValue | undefined {
  return expectClass(context.db.lookup(key, context.now), ListValue);
}

export function editList(context: CommandContext, key: string): ListValue | undefined {
  return expectClass(context.db.lookupWrite(key, context.now), ListValue);
}

export function readSet(context: CommandContext, key: string): SetValue | undefined {
  return expectClass(context.db.lookup(key, context.now), SetValue);
}

export function editSet(context: CommandContext, key: string): SetValue | undefined {
  return expectClass(context.db.lookupWrite(key, context.now), SetValue);
}

export function readSortedSet(context: CommandContext, key: string): SortedSetValue | undefined {
  return expectClass(context.db.lookup(key, context.now), SortedSetValue);
}

export function editSortedSet(context: CommandContext, key: string): SortedSetValue | undefined {
  return expectClass(context.db.lookupWrite(key, context.now), SortedSetValue);
}

export function readStream(context: CommandContext, key: string): StreamValue | undefined {
  return expectClass(context.db.lookup(key, context.now), StreamValue);
}

export function editStream(context: CommandContext, key: string): StreamValue | undefined {
  return expectClass(context.db.lookupWrite(key, context.now), StreamValue);
}

export function lengthOf(value: StoredString): number {
  return typeof value === 'object' ? value.length : textOf(value).length;
}

/** Returns a mutable string. Store it with Database.update after the change. */
export function editRaw({ keyspace }: CommandContext, value: StringValue | undefined): RawString {
  if (value instanceof RawString) return value;
  if (value === undefined) return new RawString('');
  const raw = new RawString(textOf(value));
  keyspace.savepoint.noteEditableCopy(value, raw);
  return raw;
}

/** Returns the bytes without converting them, valid until the next edit. It counts as a copy. */
export function bytesOf(value: StoredString): Buffer | string {
  countCopy(lengthOf(value));
  if (Buffer.isBuffer(value)) return value;
  return value instanceof RawString ? value.view() : textOf(value);
}
