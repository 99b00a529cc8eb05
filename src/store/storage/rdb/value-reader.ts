// Reads the values of an RDB file: all types that Redis 4 to 8.8 and Valkey write for strings,
// lists, sets, hashes, sorted sets and streams. A value that Helios has written gets the encoding
// it had, and packed ones are copied. Others are decoded and rebuilt, so that only bytes that
// this program has packed are in memory. Invalid data throws RdbError; lengths are checked before
// memory is allocated. A large collection is read in parts, so that it need not fit in a buffer.

import type { ByteSpan } from '../../../base/text/latin1.js';
import { parseDouble } from '../../../base/text/numbers.js';
import { newSpan } from '../../keyspace/cell.js';
import { FieldTable } from '../../keyspace/field-table.js';
import { HashValue } from '../../keyspace/hash.js';
import { checkIntset, Intset } from '../../keyspace/intset.js';
import type { ByteKind } from '../../keyspace/key-table.js';
import { ListValue } from '../../keyspace/list.js';
import { checkListpack, Listpack, ListpackBuilder } from '../../keyspace/listpack.js';
import { DEFAULT_LIMITS, type PackingLimits } from '../../keyspace/packing-limits.js';
import { RankedSet } from '../../keyspace/ranked-set.js';
import { KIND } from '../../keyspace/record-pages.js';
import { RowTable } from '../../keyspace/row-table.js';
import { SetValue } from '../../keyspace/set.js';
import { SortedSetValue } from '../../keyspace/sorted-set.js';
import type { Value } from '../../keyspace/value.js';
import { countEdits, countLookups } from '../../keyspace/work.js';
import { readExpiringFields, readExpiringListpack, readValkeyFields } from './expiring-fields.js';
import { LIST_CONTAINER, TYPE, type ValueOrigin } from './format.js';
import { type RdbInput, type ResumableRead, repeat } from './input.js';
import { type PackedReader, readZiplist, readZipmap } from './packed.js';
import { borrowListpack, decodeBlob, readListpack, readValidBlob } from './packed-input.js';
import { readStream } from './stream-reader.js';
import { readModule, unsupportedType } from './unsupported.js';

/** Readers return null for an empty collection, which Redis also ignores. */
type TypeReader = (input: RdbInput, origin: ValueOrigin) => Value | null;
type ResumableReader = (input: RdbInput, origin: ValueOrigin) => ResumableRead<Value | null>;

const READERS: ReadonlyMap<number, TypeReader> = new Map<number, TypeReader>([
  [TYPE.string, (input) => input.string()],
  [TYPE.listZiplist, (input, { limits }) => toList(decodeBlob(input, readZiplist), limits)],
  [TYPE.setIntset, readIntset],
  [TYPE.setListpack, (input, { limits }) => toSet(decodeBlob(input, readListpack), limits)],
  [TYPE.hashZipmap, (input, origin) => toHash(input, decodeBlob(input, readZipmap), origin)],
  [TYPE.hashZiplist, (input, origin) => toHash(input, decodeBlob(input, readZiplist), origin)],
  [TYPE.hashListpack, readPackedHash],
  [TYPE.hashExpiringListpack, readExpiringListpack],
  [TYPE.zsetZiplist, (input, origin) => toZset(input, decodeBlob(input, readZiplist), origin)],
  [TYPE.zsetListpack, readPackedZset],
]);

const RESUMABLE_READERS: ReadonlyMap<number, ResumableReader> = new Map<number, ResumableReader>([
  [TYPE.list, readPlainList],
  [TYPE.listQuicklist, (input, origin) => readQuicklist(input, origin, readZiplist)],
  [TYPE.listQuicklist2, (input, origin) => readQuicklist(input, origin, readListpack)],
  [TYPE.set, readPlainSet],
  [TYPE.hash, readPlainHash],
  [TYPE.hashExpiring, readExpiringFields],
  [TYPE.hashExpiringValkey, readValkeyFields],
  [TYPE.zset, (input, origin) => readSortedSet(input, origin, textScore)],
  [TYPE.zset2, (input, origin) => readSortedSet(input, origin, binaryScore)],
  [TYPE.stream, (input, origin) => readStream(input, origin, 1)],
  [TYPE.stream2, (input, origin) => readStream(input, origin, 2)],
  [TYPE.stream3, (input, origin) => readStream(input, origin, 3)],
  [TYPE.stream4, (input, origin) => readStream(input, origin, 4)],
  [TYPE.stream5, (input, origin) => readStream(input, origin, 5)],
  [TYPE.module, readModule],
]);

/**
 * Reads a value of the given RDB type, as `typeOf` returns it. A packed one is valid until the
 * input moves on. Throws UnsupportedValueError if Helios cannot hold it.
 */
export function* readValue(
  input: RdbInput,
  type: number,
  origin: ValueOrigin,
): ResumableRead<Value | null> {
  const reader = READERS.get(type);
  if (reader !== undefined) return reader(input, origin);
  const partsReader = RESUMABLE_READERS.get(type);
  if (partsReader !== undefined) return yield* partsReader(input, origin);
  throw unsupportedType(type) ?? input.fail(`the value type ${type & 0xff} is unknown`);
}

/** False for a type that only a newer version of Redis or Valkey can have written. */
export function isKnownType(type: number): boolean {
  return READERS.has(type) || RESUMABLE_READERS.has(type) || unsupportedType(type) !== null;
}

/** Reads a string or trusted packed value as bytes. For others, returns null without reading. */
export function readRecord(
  input: RdbInput,
  type: number,
  hint: string,
  value: ByteSpan,
): ByteKind | null {
  switch (type) {
    case TYPE.string:
      input.span(value);
      return KIND.text;
    case TYPE.setIntset:
      readValidBlob(input, checkIntset, value);
      return KIND.set;
    case TYPE.hashListpack:
      readValidBlob(input, checkListpack, value);
      return KIND.hash;
    case TYPE.zsetListpack:
      readValidBlob(input, checkListpack, value);
      return KIND.sortedSet;
    case TYPE.listQuicklist2:
      return readPackedList(input, value);
    case TYPE.set:
      return packSet(input, hint, value);
    default:
      return null;
  }
}

function readPackedList(input: RdbInput, value: ByteSpan): ByteKind | null {
  const start = input.offset;
  if (input.length() === 1 && input.length() === LIST_CONTAINER.packed) {
    readValidBlob(input, checkListpack, value);
    return KIND.list;
  }
  input.seek(start);
  return null;
}

const listpackBuilder = new ListpackBuilder();

/** Packs the members of a set that was a listpack: version 10 has no type for it. */
function packSet(input: RdbInput, hint: string, value: ByteSpan): ByteKind | null {
  const start = input.offset;
  const count = input.count(1);
  const { setEntries, setValueBytes } = DEFAULT_LIMITS;
  let isPacked = hint === 'listpack' || (hint === '' && count <= setEntries);
  listpackBuilder.begin();
  for (let left = count; left > 0 && isPacked; left--) {
    input.span(value);
    if (hint === '' && value.end - value.start > setValueBytes) isPacked = false;
    else listpackBuilder.push(value);
  }
  if (isPacked) listpackBuilder.finish(value);
  else input.seek(start);
  return isPacked ? KIND.set : null;
}

function* readStrings(input: RdbInput, count: number): ResumableRead<string[]> {
  const items: string[] = [];
  yield* repeat(input, count, () => items.push(input.string()));
  return items;
}

const nameSpan = newSpan();
const valueSpan = newSpan();

function* readPlainHash(
  input: RdbInput,
  { isOwn, limits }: ValueOrigin,
): ResumableRead<Value | null> {
  const count = input.count(2);
  const table = new FieldTable();
  if (isOwn) table.expect(count);
  yield* repeat(input, count, () => {
    input.span(nameSpan);
    input.span(valueSpan);
    table.set(nameSpan, valueSpan);
  });
  countEdits(table.size);
  return table.size === 0 ? null : new HashValue(limits, table);
}

function readPackedHash(input: RdbInput, origin: ValueOrigin): Value | null {
  if (!origin.isOwn) return toHash(input, decodeBlob(input, readListpack), origin);
  return new HashValue(origin.limits, borrowListpack(input));
}

function toHash(input: RdbInput, items: readonly string[], { limits }: ValueOrigin): Value | null {
  if (items.length % 2 !== 0) throw input.fail('the number of fields and values is odd');
  const value = new HashValue(limits);
  for (let i = 0; i < items.length; i += 2) value.set(items[i]!, items[i + 1]!);
  countEdits(value.size);
  return value.size === 0 ? null : value;
}

function* readPlainList(input: RdbInput, { limits }: ValueOrigin): ResumableRead<Value | null> {
  return toList(yield* readStrings(input, input.count(1)), limits);
}

function toList(items: readonly string[], limits: Readonly<PackingLimits>): Value | null {
  if (items.length === 0) return null;
  const value = new ListValue(limits);
  value.pushAll(items, 0, 'tail');
  return value;
}

const nodeSpan: ByteSpan = { bytes: Buffer.alloc(0), start: 0, end: 0 };

function* readQuicklist(
  input: RdbInput,
  { isOwn, limits }: ValueOrigin,
  read: PackedReader,
): ResumableRead<Value | null> {
  const hasTypes = read === readListpack;
  if (isOwn && hasTypes && readPackedList(input, nodeSpan) !== null) {
    return new ListValue(
      limits,
      new Listpack(nodeSpan.bytes, nodeSpan.start, nodeSpan.end - nodeSpan.start),
    );
  }
  const nodes = input.count(1);
  const value = ListValue.restore([], 'quicklist', limits);
  let isPlain = false;
  yield* repeat(input, nodes, () => {
    const container = hasTypes ? input.length() : LIST_CONTAINER.packed;
    if (container === LIST_CONTAINER.plain) {
      value.pushTail(input.string());
      isPlain = true;
    } else if (container === LIST_CONTAINER.packed && isOwn && hasTypes) {
      value.load(borrowListpack(input));
    } else if (container === LIST_CONTAINER.packed) {
      for (const entry of decodeBlob(input, read)) value.pushTail(entry);
    } else {
      throw input.fail(`a list node has the unknown container ${container}`);
    }
  });
  if (nodes === 1 && !isPlain) return toList(value.slice(0, value.length), limits);
  countLookups(value.length);
  return value.length === 0 ? null : value;
}

function readIntset(input: RdbInput, { limits, isOwn }: ValueOrigin): Value | null {
  const { bytes, start, end } = readValidBlob(input, checkIntset);
  const value = new SetValue(limits, new Intset(bytes, start, end - start));
  if (!isOwn && value.size > limits.setIntegers) value.convertTo('hashtable');
  return value.size === 0 ? null : value;
}

function toSet(members: readonly string[], limits: Readonly<PackingLimits>): SetValue | null {
  const value = new SetValue(limits);
  value.convertTo('listpack');
  for (const member of members) value.add(member);
  countEdits(value.size);
  return value.size === 0 ? null : value;
}

function* readPlainSet(
  input: RdbInput,
  { hint, isOwn, limits }: ValueOrigin,
): ResumableRead<Value | null> {
  const count = input.count(1);
  const isLarge = count > DEFAULT_LIMITS.setEntries && hint !== 'listpack';
  if (isOwn && !isLarge) {
    const members = yield* readStrings(input, count);
    if (count === 0) return null;
    const isSmall = hint === '' ? fitsSetListpack(members) : hint === 'listpack';
    return SetValue.restore(members, isSmall ? 'listpack' : 'hashtable', limits);
  }
  if (isOwn) return new SetValue(limits, yield* readMemberTable(input, count));
  const value = new SetValue(limits);
  value.convertTo('listpack');
  yield* repeat(input, count, () => value.add(input.string()));
  countEdits(value.size);
  return value.size === 0 ? null : value;
}

function* readMemberTable(input: RdbInput, count: number): ResumableRead<RowTable> {
  const table = new RowTable();
  table.expect(count);
  yield* repeat(input, count, () => {
    input.span(nameSpan);
    table.add(nameSpan);
  });
  countEdits(table.size);
  return table;
}

/** Whether Redis 7.2 would store the members as a listpack, with its default limits. */
export function fitsSetListpack(members: Iterable<string>): boolean {
  let count = 0;
  for (const member of members) {
    if (++count > DEFAULT_LIMITS.setEntries) return false;
    if (member.length > DEFAULT_LIMITS.setValueBytes) return false;
  }
  return true;
}

function* readSortedSet(
  input: RdbInput,
  { isOwn, limits }: ValueOrigin,
  readScore: (input: RdbInput) => number,
): ResumableRead<Value | null> {
  const count = input.count(2);
  const members = new RankedSet();
  const value = new SortedSetValue(limits, members);
  if (isOwn) members.expect(count);
  yield* repeat(input, count, () => {
    input.span(nameSpan);
    const score = checkedScore(input, readScore(input));
    const old = members.score(nameSpan);
    if (old === score) return;
    if (old !== undefined) members.remove(nameSpan);
    members.add(nameSpan, score);
  });
  countEdits(value.size);
  return value.size === 0 ? null : value;
}

function readPackedZset(input: RdbInput, origin: ValueOrigin): Value | null {
  if (!origin.isOwn) return toZset(input, decodeBlob(input, readListpack), origin);
  return new SortedSetValue(origin.limits, borrowListpack(input));
}

function toZset(input: RdbInput, items: readonly string[], { limits }: ValueOrigin): Value | null {
  if (items.length % 2 !== 0) throw input.fail('the number of fields and values is odd');
  const value = new SortedSetValue(limits);
  for (let i = 0; i < items.length; i += 2) {
    value.set(items[i]!, checkedScore(input, parseDouble(items[i + 1]!) ?? Number.NaN));
  }
  countEdits(value.size);
  return value.size === 0 ? null : value;
}

function checkedScore(input: RdbInput, score: number): number {
  if (Number.isNaN(score)) throw input.fail('a score is not a number');
  return score;
}

function binaryScore(input: RdbInput): number {
  return input.double();
}

/** One byte: 253 nan, 254 inf, 255 -inf, otherwise the number of digits that follow. */
function textScore(input: RdbInput): number {
  const length = input.byte();
  if (length === 253) return Number.NaN;
  if (length === 254) return Number.POSITIVE_INFINITY;
  if (length === 255) return Number.NEGATIVE_INFINITY;
  return parseDouble(input.bytes(length).latin1Slice()) ?? Number.NaN;
}
