// The types of values, and their names in Redis. Strings are latin1 JavaScript strings with one
// character per byte. The result of INCR and similar commands is a number (a safe integer), a
// string edited in place a RawString, and a mail body an ExternalString.

import { assertNever } from '../../base/assert.js';
import type { ExternalString } from './external-string.js';
import { HashValue } from './hash.js';
import { Intset } from './intset.js';
import { ListValue } from './list.js';
import { Listpack } from './listpack.js';
import type { PackingLimits } from './packing-limits.js';
import type { RawString } from './raw-string.js';
import { KIND, type RecordKind } from './record-pages.js';
import { SetValue } from './set.js';
import { SortedSetValue } from './sorted-set.js';
import type { StreamValue } from './stream.js';

export type StringValue = string | number | RawString | ExternalString;
export type CollectionValue = HashValue | ListValue | SetValue | SortedSetValue | StreamValue;
export type Value = StringValue | CollectionValue;

/** The collections that have a packed encoding while they are small. */
export type PackableValue = Exclude<CollectionValue, StreamValue>;
type PackedKind = Exclude<RecordKind, (typeof KIND)['text' | 'number' | 'reference']>;

/** As returned by TYPE. */
export type TypeName = 'string' | CollectionValue['type'];

export function typeName(value: Value): TypeName {
  return typeof value === 'object' ? value.type : 'string';
}

export function isString(value: Value): value is StringValue {
  return typeof value !== 'object' || value.type === 'string';
}

/** A collection that is not packed. */
export type LargeValue = CollectionValue & { readonly packed: null };

/**
 * Whether a value may have millions of elements. Callers yield while iterating over such a value,
 * and use a frozen copy if other commands can run in between.
 */
export function isLarge(value: Value): value is LargeValue {
  return !isString(value) && value.packed === null;
}

/**
 * A copy-on-write view for sequential reading, unaffected by later changes. It shares the value's
 * chunks, so it is cheap to create.
 */
export function frozenView(value: LargeValue): LargeValue {
  return value.freeze() as LargeValue;
}

/** Estimated size without the key. */
export function valueBytes(value: Value): number {
  if (typeof value === 'string') return value.length;
  return typeof value === 'number' ? String(value).length : value.bytes;
}

/** How a packed collection is marked in its record. */
export function kindOf(value: PackableValue): PackedKind {
  switch (value.type) {
    case 'hash':
      return KIND.hash;
    case 'list':
      return KIND.list;
    case 'set':
      return value.packed instanceof Intset ? KIND.integerSet : KIND.set;
    case 'zset':
      return KIND.sortedSet;
    default:
      return assertNever(value, 'value type');
  }
}

/** Wraps the packed collection at `start`. It may grow in place to `room` bytes. */
export function openPacked(
  kind: PackedKind,
  limits: Readonly<PackingLimits>,
  bytes: Buffer,
  start: number,
  room: number,
): CollectionValue {
  if (kind === KIND.integerSet) return new SetValue(limits, new Intset(bytes, start, room));
  const listpack = new Listpack(bytes, start, room);
  switch (kind) {
    case KIND.hash:
      return new HashValue(limits, listpack);
    case KIND.list:
      return new ListValue(limits, listpack);
    case KIND.set:
      return new SetValue(limits, listpack);
    case KIND.sortedSet:
      return new SortedSetValue(limits, listpack);
    default:
      return assertNever(kind, 'record kind');
  }
}
