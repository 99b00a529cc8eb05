// Writes a key and its value as RDB data that Redis 7.0 and 7.2 can load, or Redis 7.4 if it is a
// hash with fields that expire. Packed collections have the same layout in memory. The elements of
// others keep their order, and the encoding is recorded, so that value-reader.ts restores the value
// exactly. A large value is written in steps.

import { assertNever } from '../../../base/assert.js';
import type { ByteSpan } from '../../../base/text/latin1.js';
import { runToEnd, type Steps } from '../../base/steps.js';
import { cellLength } from '../../keyspace/cell.js';
import { Intset } from '../../keyspace/intset.js';
import { ListValue } from '../../keyspace/list.js';
import { Listpack, ListpackBuilder } from '../../keyspace/listpack.js';
import { NAME, VALUE } from '../../keyspace/row-block.js';
import type { RowStore } from '../../keyspace/row-store.js';
import { SetValue } from '../../keyspace/set.js';
import { StreamValue } from '../../keyspace/stream.js';
import { isLarge, type LargeValue, type PackableValue, type Value } from '../../keyspace/value.js';
import { writeExpiringFields } from './expiring-fields.js';
import { ENCODING_HINT, LIST_CONTAINER, OPCODE, TYPE } from './format.js';
import { type RdbOutput, writeRows } from './output.js';
import { streamHint, writeStream } from './stream-writer.js';
import { fitsSetListpack } from './value-reader.js';

/** Size limit of a list node, as in Redis with list-max-listpack-size -2. */
const NODE_BYTES = 8192;

/** Writes the expiry, encoding hint, type and key. `expireAt`: Unix ms, or 0 for none. */
export function writeKey(out: RdbOutput, key: ByteSpan, value: Value, expireAt: number): void {
  writeExpiry(out, expireAt);
  const hint = encodingHint(value);
  if (hint !== '') {
    out.byte(OPCODE.aux);
    out.string(ENCODING_HINT);
    out.string(hint);
  }
  const type = rdbType(value);
  out.byte(type === TYPE.hashExpiring && out.isForValkey ? TYPE.hashExpiringValkey & 255 : type);
  out.span(key);
}

/** Writes a key and its string value from raw bytes. */
export function writeText(out: RdbOutput, key: ByteSpan, text: ByteSpan, expireAt: number): void {
  writeExpiry(out, expireAt);
  out.byte(TYPE.string);
  out.span(key);
  out.span(text);
}

/** Writes a function library. `code` is latin1. */
export function writeLibrary(out: RdbOutput, code: string): void {
  out.byte(OPCODE.function2);
  out.string(code);
}

function writeExpiry(out: RdbOutput, expireAt: number): void {
  if (expireAt === 0) return;
  out.byte(OPCODE.expireMs);
  out.uint64(expireAt);
}

/** The RDB type written for this value. */
export function rdbType(value: Value): number {
  if (typeof value !== 'object') return TYPE.string;
  switch (value.type) {
    case 'string':
      return TYPE.string;
    case 'list':
      return TYPE.listQuicklist2;
    case 'hash':
      if (value.volatileSize > 0) return TYPE.hashExpiring;
      return value.packed === null ? TYPE.hash : TYPE.hashListpack;
    case 'set':
      return value.packed instanceof Intset ? TYPE.setIntset : TYPE.set;
    case 'zset':
      return value.packed === null ? TYPE.zset2 : TYPE.zsetListpack;
    case 'stream':
      return TYPE.stream2;
    default:
      return assertNever(value, 'value type');
  }
}

/** Writes a value without its type. */
export function writeValue(out: RdbOutput, value: Value): void {
  if (isLarge(value)) runToEnd(writeLarge(out, value));
  else if (typeof value !== 'object') out.string(String(value));
  else if (value.type === 'string') out.blob(value.view());
  else writePacked(out, value);
}

function writePacked(out: RdbOutput, value: PackableValue): void {
  const packed = value.packed!;
  switch (value.type) {
    case 'list':
      writePackedList(out, value.packed!);
      break;
    case 'set':
      if (packed instanceof Listpack) writePackedSet(out, packed);
      else out.packed(packed);
      break;
    case 'hash':
    case 'zset':
      out.packed(packed);
      break;
    default:
      assertNever(value, 'value type');
  }
}

/** Like `writeValue`, but yields periodically. The value must not change in the meantime. */
export function writeLarge(out: RdbOutput, value: LargeValue): Steps {
  switch (value.type) {
    case 'list':
      return writeList(out, value.rows!);
    case 'stream':
      return writeStream(out, value);
    case 'set':
      out.length(value.size);
      return writeRows(out, value.rows!, (block, row) => out.cell(block, row, NAME));
    case 'hash':
      if (value.volatileSize > 0) return writeExpiringFields(out, value);
      out.length(value.size);
      return writeRows(out, value.rows!, (block, row) => {
        out.cell(block, row, NAME);
        out.cell(block, row, VALUE);
      });
    case 'zset':
      out.length(value.size);
      return writeRows(out, value.rows!, (block, row) => {
        out.cell(block, row, NAME);
        out.double(block.number(row));
      });
    default:
      return assertNever(value, 'value type');
  }
}

/**
 * Returns the ENCODING_HINT: a set's encoding if the default limits imply another, a stream's
 * `streamHint` with `timeShift`, or a large list's length, which its digest needs.
 */
export function encodingHint(value: Value, timeShift = 0): string {
  if (value instanceof ListValue && value.packed === null) return String(value.length);
  if (value instanceof StreamValue) return streamHint(value, timeShift);
  if (!(value instanceof SetValue) || value.encoding === 'intset') return '';
  const fitting = fitsSetListpack(value) ? 'listpack' : 'hashtable';
  return value.encoding === fitting ? '' : value.encoding;
}

const entrySpan: ByteSpan = { bytes: Buffer.alloc(0), start: 0, end: 0 };

function writePackedSet(out: RdbOutput, packed: Listpack): void {
  out.length(packed.count);
  for (let at = packed.first; at < packed.end; at = packed.next(at)) {
    packed.span(at, entrySpan);
    out.span(entrySpan);
  }
}

/** A `listpack` is written as one packed node, a `quicklist` as several nodes or one plain node. */
function writePackedList(out: RdbOutput, packed: Listpack): void {
  out.length(1);
  out.length(LIST_CONTAINER.packed);
  out.packed(packed);
}

function* writeList(out: RdbOutput, list: RowStore): Steps {
  const sizes = yield* nodeSizes(list);
  out.length(sizes.length);
  let left = 0;
  let index = 0;
  const node = new ListpackBuilder();
  yield* writeRows(out, list, (block, row) => {
    if (left === 0) left = sizes[index++]!;
    if (left === PLAIN_NODE) {
      out.length(LIST_CONTAINER.plain);
      out.cell(block, row, NAME);
      left = 0;
      return;
    }
    node.push(block.cell(row, NAME, entrySpan));
    if (--left > 0) return;
    out.length(LIST_CONTAINER.packed);
    node.finish(entrySpan);
    out.span(entrySpan);
    node.begin();
  });
}

const PLAIN_NODE = -1;

/** Number of elements in each node; PLAIN_NODE for a single large element. */
function* nodeSizes(list: RowStore): Steps<number[]> {
  const sizes: number[] = [];
  let count = 0;
  let bytes = 0;
  for (const block of list.readBlocks()) {
    for (let row = 0; row < block.rows; row++) {
      const size = cellLength(block.cell(row, NAME, entrySpan)) + 11;
      if (count > 0 && (bytes + size > NODE_BYTES || size > NODE_BYTES)) {
        sizes.push(count);
        count = 0;
        bytes = 0;
      }
      if (size > NODE_BYTES) {
        sizes.push(PLAIN_NODE);
        continue;
      }
      count++;
      bytes += size;
    }
    yield;
  }
  if (count > 0) sizes.push(count);
  if (sizes.length === 1 && sizes[0] !== PLAIN_NODE) {
    return count === 1 ? [PLAIN_NODE] : [1, count - 1];
  }
  return sizes;
}
