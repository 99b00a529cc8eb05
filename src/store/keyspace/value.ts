// The types of values, and their names in Redis. Strings are latin1 JavaScript strings with one
// character per byte. The result of INCR and similar commands is a number (a safe integer), a
// string edited in place a RawString.

import { HashValue } from './hash.js';
import { Intset } from './intset.js';
import { ListValue } from './list.js';
import { Listpack } from './listpack.js';
import type { PackingLimits } from './packing-limits.js';
import { RawString } from './raw-string.js';
import { KIND, type RecordKind } from './record-pages.js';
import { SetValue } from './set.js';
import { SortedSetValue } from './sorted-set.js';
import type { StreamValue } from './stream.js';

export type StringValue = string | number | RawString;
export type CollectionValue = HashValue | ListValue | SetValue | SortedSetValue | StreamValue;
export type Value = StringValue | CollectionValue;

/** As returned by TYPE. */
export type TypeName = 'string' | CollectionValue['type'];

export function typeName(value: Value): TypeName {
  return typeof value === 'object' ? value.type : 'string';
}

/** A collection that is not packed. */
export type LargeValue = CollectionValue & { readonly packed: null };

/**
 * Whether a value may have millions of elements. Who needs all of them does it in steps, with a
 * frozen copy if other commands may run in between.
 */
export function isLarge(value: Value): value is LargeValue {
  return typeof value === 'object' && !(value instanceof RawString) && value.packed === null;
}

/**
 * A copy that no later change reaches, to be read in order only. It has the chunks of the value,
 * so it takes next to no time.
 */
export function frozen(value: LargeValue): LargeValue {
  return value.freeze() as LargeValue;
}

/** Estimated size without the key. */
export function valueBytes(value: Value): number {
  if (typeof value === 'string') return value.length;
  return typeof value === 'number' ? String(value).length : value.bytes;
}

/** How a packed collection is marked in its record. */
export function kindOf(value: Value): RecordKind {
  if (value instanceof HashValue) return KIND.hash;
  if (value instanceof ListValue) return KIND.list;
  if (value instanceof SortedSetValue) return KIND.sortedSet;
  return value instanceof SetValue && value.packed instanceof Intset ? KIND.integerSet : KIND.set;
}

/** The collection whose packed form is at an offset of a buffer, with `room` bytes for it there. */
export function openPacked(
  kind: RecordKind,
  limits: Readonly<PackingLimits>,
  bytes: Buffer,
  start: number,
  room: number,
): CollectionValue {
  if (kind === KIND.integerSet) return new SetValue(limits, new Intset(bytes, start, room));
  const listpack = new Listpack(bytes, start, room);
  if (kind === KIND.hash) return new HashValue(limits, listpack);
  if (kind === KIND.list) return new ListValue(limits, listpack);
  if (kind === KIND.set) return new SetValue(limits, listpack);
  return new SortedSetValue(limits, listpack);
}
