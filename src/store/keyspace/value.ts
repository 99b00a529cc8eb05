// The types of values, and their names in Redis. Strings are latin1 JavaScript strings with one
// character per byte. The result of INCR and similar commands is a number (a safe integer), a
// string edited in place a RawString, and a mail body an ExternalString.

import { assertNever } from '../../base/assert.js';
import { integerLength } from '../../base/text/latin1.js';
import { ChunkedList } from './chunked-list.js';
import type { ExternalString } from './external-string.js';
import { FieldTable } from './field-table.js';
import { HashValue } from './hash.js';
import { Intset, isIntset } from './intset.js';
import { ListValue } from './list.js';
import { Listpack } from './listpack.js';
import type { PackingLimits } from './packing-limits.js';
import { RankedSet } from './ranked-set.js';
import type { RawString } from './raw-string.js';
import { KIND, type RecordKind } from './record-pages.js';
import { isRowBlock, RowBlock } from './row-block.js';
import { RowTable } from './row-table.js';
import { SetValue } from './set.js';
import { SortedSetValue } from './sorted-set.js';
import type { StreamValue } from './stream.js';

export type StringValue = string | number | RawString | ExternalString;
export type CollectionValue = HashValue | ListValue | SetValue | SortedSetValue | StreamValue;
export type Value = StringValue | CollectionValue;

/** The collections that have a packed encoding while they are small. */
export type PackableValue = Exclude<CollectionValue, StreamValue>;
type PackedKind = Exclude<RecordKind, (typeof KIND)['text' | 'number' | 'raw' | 'reference']>;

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

/** What a collection counts for beyond `valueBytes` in an old log (machine/replay/). */
export type SurplusEstimate = (value: PackableValue) => number;

/** Estimated size without the key. Inside `apply`, use `Keyspace.bytesOf`. */
export function valueBytes(value: Value): number {
  if (typeof value === 'string') return value.length;
  return typeof value === 'number' ? integerLength(value) : value.bytes;
}

/** How a collection is marked in its record. */
export function kindOf(value: PackableValue): PackedKind {
  switch (value.type) {
    case 'hash':
      return KIND.hash;
    case 'list':
      return KIND.list;
    case 'set':
      return KIND.set;
    case 'zset':
      return KIND.sortedSet;
    default:
      return assertNever(value, 'value type');
  }
}

/** Wraps the listpack, intset or row block at `start`. It may grow in place to `room` bytes. */
export function openPacked(
  kind: PackedKind,
  limits: Readonly<PackingLimits>,
  bytes: Buffer,
  start: number,
  room: number,
): CollectionValue {
  if (isRowBlock(bytes, start)) return openRows(kind, limits, new RowBlock(bytes, start, room));
  if (kind === KIND.set && isIntset(bytes, start))
    return new SetValue(limits, new Intset(bytes, start, room));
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

function openRows(
  kind: PackedKind,
  limits: Readonly<PackingLimits>,
  block: RowBlock,
): CollectionValue {
  switch (kind) {
    case KIND.hash:
      return new HashValue(limits, new FieldTable(block));
    case KIND.list:
      return new ListValue(limits, new ChunkedList(block));
    case KIND.set:
      return new SetValue(limits, new RowTable(block));
    case KIND.sortedSet:
      return new SortedSetValue(limits, new RankedSet(block));
    default:
      return assertNever(kind, 'record kind');
  }
}

/** The collection that has these rows. */
export function withRows(
  limits: Readonly<PackingLimits>,
  rows: NonNullable<PackableValue['rows']>,
): CollectionValue {
  if (rows instanceof ChunkedList) return new ListValue(limits, rows);
  if (rows instanceof RankedSet) return new SortedSetValue(limits, rows);
  return rows instanceof FieldTable ? new HashValue(limits, rows) : new SetValue(limits, rows);
}

/** The bytes from which `openPacked` can restore the collection; null if it has no such form. */
export function recordForm(value: PackableValue): Listpack | Intset | RowBlock | null {
  if (value.type === 'hash' && value.hasUnexpiredCopy) return null;
  return value.packed ?? value.rows!.inlineBlock();
}
