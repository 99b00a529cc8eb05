// The digest of a data set: 64 bits in two 32-bit halves, the sum of a hash for each key (database,
// name, type, value, expiry) and for each other part of the state. A sum does not depend on the
// order, so a snapshot, a load and a separate count give the same result. The hash covers only what
// commands can see, not encodings or memory. It detects errors, not attacks. It uses 32-bit
// arithmetic without bigint, and allocates nothing for a string key. Large values are hashed by
// generators, which yield so that the event loop is not blocked.

import { assertNever } from '../../base/assert.js';
import { type ByteSpan, putInteger } from '../../base/text/latin1.js';
import { runToEnd as finishSteps, type Steps } from '../base/steps.js';
import { newSpan, type RowCell } from './cell.js';
import { PENDING_WORDS } from './consumer-group.js';
import type { HashValue } from './hash.js';
import { ID_WORDS, type IdTable } from './id-table.js';
import type { Idempotency } from './idempotency.js';
import { Intset } from './intset.js';
import { ListValue } from './list.js';
import type { Listpack } from './listpack.js';
import { NAME, type RowBlock, VALUE } from './row-block.js';
import type { RowStore } from './row-store.js';
import type { SetValue } from './set.js';
import type { SortedSetValue } from './sorted-set.js';
import type { StreamValue } from './stream.js';
import { formatId } from './stream-id.js';
import {
  isLarge,
  type LargeValue,
  type PackableValue,
  type TypeName,
  typeName,
  type Value,
} from './value.js';

/** Odd constants that mix bits well (the golden ratio and the primes of xxHash32). */
const PRIME_1 = 0x9e3779b1 | 0;
const PRIME_2 = 0x85ebca77 | 0;
const PRIME_3 = 0xc2b2ae3d | 0;
const PRIME_4 = 0x27d4eb2f | 0;

const SEED_A = 0x243f6a88;
const SEED_B = 0x13198a2e;

const TYPE_TAGS = { string: 1, list: 2, set: 3, zset: 4, hash: 5, stream: 6 } as const;
/** Used instead of a type for a part of the state that is not a key. */
const TEXT_TAG = 255;
const SLOT_TAG = 254;
const FREE_SLOTS_TAG = 253;

const COPY_THRESHOLD_BYTES = 24;
/** From this length on, reading whole words pays for the allocation of a DataView. */
const DATA_VIEW_THRESHOLD_BYTES = 1024;
const SCRATCH_BYTES = 64 * 1024;
const scratch = Buffer.allocUnsafeSlow(SCRATCH_BYTES);

/** The two halves of the current hash. */
let a = 0;
let b = 0;

const doubleScratch = new Float64Array(1);
const doubleWords = new Int32Array(doubleScratch.buffer);

export class Digest {
  #sumLow = 0;
  #sumHigh = 0;
  #keyCount = 0;

  /** Number of keys added. */
  get keys(): number {
    return this.#keyCount;
  }

  /** Adds a key. `expireAt`: ms since 1970, 0 for none. */
  add(db: number, key: string | ByteSpan, value: Value, expireAt: number): void {
    if (isLarge(value)) {
      finishSteps(this.addLarge(db, key, value, expireAt));
      return;
    }
    beginKey(typeName(value), db, key, expireAt);
    if (typeof value === 'string') absorb(value);
    else if (typeof value === 'number') absorb(String(value));
    else if (value.type === 'string') absorbSpan(value.view(), 0, value.length);
    else absorbPacked(value);
    this.#addKey();
  }

  /** Like `add`, but yields periodically. The value must not change until the generator ends. */
  *addLarge(db: number, key: string | ByteSpan, value: LargeValue, expireAt: number): Steps {
    beginKey(value.type, db, key, expireAt);
    switch (value.type) {
      case 'list':
        absorbWord(value.length);
        yield* forEachRow(value.rows!, absorbName);
        break;
      case 'stream':
        yield* absorbStream(value);
        break;
      case 'hash':
      case 'set':
      case 'zset':
        yield* absorbElements(value);
        break;
      default:
        assertNever(value, 'value type');
    }
    this.#addKey();
  }

  /** Like `add`, for a string key and value that are still bytes; creates no strings. */
  addString(db: number, key: ByteSpan, value: ByteSpan, expireAt: number): void {
    beginKey('string', db, key, expireAt);
    absorbSpan(value.bytes, value.start, value.end);
    this.#addKey();
  }

  /** Starts a streamed value. Add each element, then call `end`. Only lists need `length`. */
  addElements(
    db: number,
    key: ByteSpan,
    type: 'list' | 'set' | 'zset' | 'hash',
    expireAt: number,
    length = 0,
  ): ElementsDigest {
    beginKey(type, db, key, expireAt);
    return new ElementsDigest(type === 'list' ? length : null, () => this.#addKey());
  }

  /** Adds a part of the state that is not a key. */
  addText(name: string, text: string): void {
    beginHash(TEXT_TAG, 0);
    absorb(name);
    absorb(text);
    this.#accumulateHash();
  }

  /** Like `addText` for the concatenated pieces, but yields periodically. */
  *addPieces(name: string, pieces: Iterable<string>): Steps {
    beginHash(TEXT_TAG, 0);
    absorb(name);
    let length = 0;
    let rest = '';
    yield* forEachYielding(pieces, (piece) => {
      const text = rest + piece;
      const whole = text.length - (text.length % 8);
      absorbUnterminated(text.slice(0, whole));
      rest = text.slice(whole);
      length += piece.length;
    });
    absorbUnterminated(rest);
    absorbWord(length);
    this.#accumulateHash();
  }

  /** Adds everything that another digest covers. */
  merge(other: Digest): void {
    this.#sumLow = (this.#sumLow + other.#sumLow) | 0;
    this.#sumHigh = (this.#sumHigh + other.#sumHigh) | 0;
  }

  /** Adds the position of a key in its table. */
  addSlot(db: number, slot: number, key: ByteSpan): void {
    beginHash(SLOT_TAG, db);
    absorbWord(slot);
    absorbSpan(key.bytes, key.start, key.end);
    this.#accumulateHash();
  }

  /** Adds a table's list of free slots. */
  addFreeSlots(db: number, list: Uint8Array): void {
    beginHash(FREE_SLOTS_TAG, db);
    absorbSpan(list, 0, list.length);
    this.#accumulateHash();
  }

  /** Returns sixteen hexadecimal digits. */
  toString(): string {
    return hex32(this.#sumHigh) + hex32(this.#sumLow);
  }

  #addKey(): void {
    this.#keyCount++;
    this.#accumulateHash();
  }

  #accumulateHash(): void {
    finalizeHash();
    this.#sumLow = (this.#sumLow + a) | 0;
    this.#sumHigh = (this.#sumHigh + b) | 0;
  }
}

/** Hashes a collection's elements one at a time, without materializing the collection. */
export class ElementsDigest {
  readonly #isList: boolean;
  readonly #addKey: () => void;
  #savedHashA: number;
  #savedHashB: number;
  #elementCount = 0;
  #sumA = 0;
  #sumB = 0;

  /** Continues the current hash. `length` is null for an unordered collection. */
  constructor(length: number | null, addKey: () => void) {
    this.#isList = length !== null;
    this.#addKey = addKey;
    if (length !== null) absorbWord(length);
    this.#savedHashA = a;
    this.#savedHashB = b;
  }

  /** Adds an element of a list. */
  push({ bytes, start, end }: ByteSpan): void {
    a = this.#savedHashA;
    b = this.#savedHashB;
    absorbSpan(bytes, start, end);
    this.#savedHashA = a;
    this.#savedHashB = b;
  }

  /** Adds a member with its score if it has one, or a field with its value. */
  add(name: ByteSpan, content?: ByteSpan | number): void {
    beginHash(0, 0);
    absorbSpan(name.bytes, name.start, name.end);
    if (typeof content === 'number') absorbDouble(content);
    else if (content !== undefined) absorbSpan(content.bytes, content.start, content.end);
    finalizeHash();
    this.#sumA = (this.#sumA + a) | 0;
    this.#sumB = (this.#sumB + b) | 0;
    this.#elementCount++;
  }

  end(): void {
    a = this.#savedHashA;
    b = this.#savedHashB;
    if (!this.#isList) {
      absorbWord(this.#elementCount);
      absorbWord(this.#sumA);
      absorbWord(this.#sumB);
    }
    this.#addKey();
  }
}

/** Whether the text has the form returned by toString. */
export function isDigest(text: string): boolean {
  return /^[0-9a-f]{16}$/.test(text);
}

function hex32(half: number): string {
  return (half >>> 0).toString(16).padStart(8, '0');
}

function beginKey(type: TypeName, db: number, key: string | ByteSpan, expireAt: number): void {
  beginHash(TYPE_TAGS[type], db);
  absorbCell(key);
  absorbTime(expireAt);
}

function absorbPacked(value: PackableValue): void {
  const { packed } = value;
  if (value instanceof ListValue) {
    absorbWord(value.length);
    for (let at = value.packed!.first; at < value.packed!.end;) at = absorbEntry(value.packed!, at);
    return;
  }
  const outer = beginSum();
  if (packed instanceof Intset) addIntegers(packed);
  else addEntries(packed!, value.type);
  endSum(outer, value.size);
}

function* absorbElements(value: HashValue | SetValue | SortedSetValue): Steps {
  const outer = beginSum();
  yield* forEachRow(value.rows!, value.type === 'zset' ? addScoredRow : addTableRow);
  endSum(outer, value.size);
}

/** Deleted entries count too, since they decide when a node is full. */
function* absorbStream(stream: StreamValue): Steps {
  const { nodes, groups, added } = stream;
  const ids = [stream.firstId, stream.lastId, stream.maxDeletedId].map(formatId);
  absorb([nodes.length, groups.length, added, ...ids].join());
  yield* forEachYielding(nodes, ({ id, pack }) => {
    absorb(formatId(id));
    absorbSpan(pack.view(), 0, pack.length);
  });
  for (const { name, lastId, entriesRead, pending, consumers } of groups) {
    absorb(name);
    absorb([formatId(lastId), entriesRead, consumers.length].join());
    yield* absorbRows(pending, PENDING_WORDS);
    for (const consumer of consumers) {
      absorb(consumer.name);
      absorb([consumer.seenAt, consumer.activeAt].join());
      yield* absorbRows(consumer.pending, ID_WORDS);
    }
  }
  if (stream.idempotency !== null) yield* absorbIdempotency(stream.idempotency);
}

function* absorbIdempotency({ limits, added, duplicates, records }: Idempotency): Steps {
  absorb([limits.seconds, limits.size, added, duplicates].join());
  yield* forEachYielding(records, ({ producer, name, id }) => {
    absorb(producer);
    absorb(name);
    absorb(formatId(id));
  });
}

/** Hashes the first `count` 32-bit words of each row. */
function* absorbRows(table: IdTable, count: number): Steps {
  absorbWord(table.size);
  yield* forEachYielding(table.chunks(), ({ words, width, rows }) => {
    lengthSinceYield += rows * width;
    for (let at = 0; at < rows * width; at += width) {
      for (let i = 0; i < count; i++) absorbWord(words[at + i]!);
    }
  });
}

/** Characters and words hashed before yielding. */
const YIELD_AFTER_LENGTH = 4096;
/** The fixed cost of an element, in characters. */
const ELEMENT_OVERHEAD = 32;
/** Starts at 0 for each key, so that a simulated run does not depend on earlier ones. */
let lengthSinceYield = 0;

function* forEachYielding<T>(items: Iterable<T>, absorbItem: (item: T) => void): Steps {
  for (const item of items) {
    absorbItem(item);
    lengthSinceYield += ELEMENT_OVERHEAD;
    if (lengthSinceYield >= YIELD_AFTER_LENGTH) yield* pause();
  }
}

function* forEachRow(rows: RowStore, absorbRow: (block: RowBlock, row: number) => void): Steps {
  for (const block of rows.readBlocks()) {
    for (let row = 0; row < block.rows; row++) {
      absorbRow(block, row);
      lengthSinceYield += ELEMENT_OVERHEAD;
      if (lengthSinceYield >= YIELD_AFTER_LENGTH) yield* pause();
    }
  }
}

/** Saves the global hash state across a yield. */
function* pause(): Steps {
  const state = [a, b, sumA, sumB] as const;
  yield;
  [a, b, sumA, sumB] = state;
  lengthSinceYield = 0;
}

/** The sum over the elements of a collection without an order. */
let sumA = 0;
let sumB = 0;

/** Returns the hash so far, for `endSum`. */
function beginSum(): readonly [a: number, b: number] {
  sumA = 0;
  sumB = 0;
  return [a, b];
}

function endSum(outer: readonly [a: number, b: number], size: number): void {
  [a, b] = outer;
  absorbWord(size);
  absorbWord(sumA);
  absorbWord(sumB);
}

/** Adds a member of a set, or a field with its value and expiry. */
function addTableRow(block: RowBlock, row: number): void {
  beginHash(0, 0);
  absorbName(block, row);
  if (block.width === 2) absorbCell(block.cell(row, VALUE, entrySpan));
  const expireAt = block.number(row);
  if (expireAt !== 0) absorbDouble(expireAt);
  addToSum();
}

function addScoredRow(block: RowBlock, row: number): void {
  beginHash(0, 0);
  absorbName(block, row);
  absorbDouble(block.number(row));
  addToSum();
}

function absorbName(block: RowBlock, row: number): void {
  absorbCell(block.cell(row, NAME, entrySpan));
}

function absorbCell(cell: RowCell): void {
  if (typeof cell === 'string') absorb(cell);
  else absorbSpan(cell.bytes, cell.start, cell.end);
}

function addToSum(): void {
  finalizeHash();
  sumA = (sumA + a) | 0;
  sumB = (sumB + b) | 0;
}

/** Adds the elements of a listpack without making strings of them. */
function addEntries(pack: Listpack, type: 'set' | 'hash' | 'zset'): void {
  for (let at = pack.first; at < pack.end;) {
    beginHash(0, 0);
    at = absorbEntry(pack, at);
    if (type === 'hash') {
      at = absorbEntry(pack, at);
    } else if (type === 'zset') {
      absorbDouble(pack.number(at));
      at = pack.next(at);
    }
    addToSum();
  }
}

const digitBuffer = Buffer.allocUnsafeSlow(20);

function addIntegers(intset: Intset): void {
  const { count } = intset;
  for (let i = 0; i < count; i++) {
    beginHash(0, 0);
    absorbSpan(digitBuffer, 0, putInteger(digitBuffer, 0, intset.at(i)));
    addToSum();
  }
}

const entrySpan = newSpan();

/** Adds the text of an entry and returns the offset of the next one. */
function absorbEntry(pack: Listpack, at: number): number {
  pack.span(at, entrySpan);
  absorbSpan(entrySpan.bytes, entrySpan.start, entrySpan.end);
  return pack.next(at);
}

function beginHash(tag: number, db: number): void {
  a = SEED_A;
  b = SEED_B;
  lengthSinceYield = 0;
  absorbWord(tag | (db << 8));
}

function absorbWord(value: number): void {
  a ^= Math.imul(value, PRIME_1);
  a = (Math.imul((a << 13) | (a >>> 19), PRIME_2) + b) | 0;
  b ^= Math.imul(value, PRIME_3);
  b = (Math.imul((b << 15) | (b >>> 17), PRIME_4) + a) | 0;
}

function absorbTime(ms: number): void {
  absorbWord(ms | 0);
  absorbWord(Math.floor(ms / 2 ** 32));
}

/** Adding 0 makes -0 equal to 0. */
function absorbDouble(score: number): void {
  doubleScratch[0] = score + 0;
  absorbWord(doubleWords[0]!);
  absorbWord(doubleWords[1]!);
}

/**
 * Adds the characters, eight at a time, and then the length, so that the boundary between two texts
 * matters. Most of the time of a digest is spent here. Long texts are copied to bytes first, which
 * are four times as fast to read.
 */
function absorb(text: string): void {
  absorbUnterminated(text);
  absorbWord(text.length);
}

function absorbUnterminated(text: string): void {
  const { length } = text;
  lengthSinceYield += length;
  if (length < COPY_THRESHOLD_BYTES) {
    absorbCharacters(text);
  } else {
    for (let at = 0; at < length; at += SCRATCH_BYTES) {
      const part = length <= SCRATCH_BYTES ? text : text.slice(at, at + SCRATCH_BYTES);
      scratch.latin1Write(part, 0, part.length);
      absorbBytes(scratch, 0, part.length);
    }
  }
}

/** Like `absorb`, for bytes. */
function absorbSpan(bytes: Uint8Array, start: number, end: number): void {
  lengthSinceYield += end - start;
  const whole = start + ((end - start) & ~7);
  absorbBytes(bytes, start, whole);
  let x = a;
  let y = b;
  // An inlined `absorbWord` for each remaining byte, and then for the length.
  for (let at = whole; at <= end; at++) {
    const value = at < end ? bytes[at]! : end - start;
    x ^= Math.imul(value, PRIME_1);
    x = (Math.imul((x << 13) | (x >>> 19), PRIME_2) + y) | 0;
    y ^= Math.imul(value, PRIME_3);
    y = (Math.imul((y << 15) | (y >>> 17), PRIME_4) + x) | 0;
  }
  a = x;
  b = y;
}

function absorbCharacters(text: string): void {
  const { length } = text;
  let x = a;
  let y = b;
  let at = 0;
  for (; at + 8 <= length; at += 8) {
    const k =
      text.charCodeAt(at) |
      (text.charCodeAt(at + 1) << 8) |
      (text.charCodeAt(at + 2) << 16) |
      (text.charCodeAt(at + 3) << 24);
    const l =
      text.charCodeAt(at + 4) |
      (text.charCodeAt(at + 5) << 8) |
      (text.charCodeAt(at + 6) << 16) |
      (text.charCodeAt(at + 7) << 24);
    x ^= Math.imul(k, PRIME_1);
    x = (Math.imul((x << 13) | (x >>> 19), PRIME_2) + y) | 0;
    y ^= Math.imul(l, PRIME_3);
    y = (Math.imul((y << 15) | (y >>> 17), PRIME_4) + x) | 0;
  }
  a = x;
  b = y;
  for (; at < length; at++) absorbWord(text.charCodeAt(at));
}

/** Adds bytes. Their number must be a multiple of eight except at the end of a text. */
function absorbBytes(bytes: Uint8Array, start: number, end: number): void {
  let at = end - start < DATA_VIEW_THRESHOLD_BYTES ? start : absorbWords(bytes, start, end);
  let x = a;
  let y = b;
  for (; at + 8 <= end; at += 8) {
    const k = bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24);
    const l =
      bytes[at + 4]! | (bytes[at + 5]! << 8) | (bytes[at + 6]! << 16) | (bytes[at + 7]! << 24);
    x ^= Math.imul(k, PRIME_1);
    x = (Math.imul((x << 13) | (x >>> 19), PRIME_2) + y) | 0;
    y ^= Math.imul(l, PRIME_3);
    y = (Math.imul((y << 15) | (y >>> 17), PRIME_4) + x) | 0;
  }
  a = x;
  b = y;
  for (; at < end; at++) absorbWord(bytes[at]!);
}

/** The loop of `absorbBytes` for long texts. Returns the offset of the bytes that are left. */
function absorbWords(bytes: Uint8Array, start: number, end: number): number {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  let x = a;
  let y = b;
  let at = start;
  for (; at + 8 <= end; at += 8) {
    x ^= Math.imul(view.getInt32(at, true), PRIME_1);
    x = (Math.imul((x << 13) | (x >>> 19), PRIME_2) + y) | 0;
    y ^= Math.imul(view.getInt32(at + 4, true), PRIME_3);
    y = (Math.imul((y << 15) | (y >>> 17), PRIME_4) + x) | 0;
  }
  a = x;
  b = y;
  return at;
}

/** Mixes both halves, so that every bit depends on all others. */
function finalizeHash(): void {
  a = (a + b) | 0;
  b = (b + a) | 0;
  a = Math.imul(a ^ (a >>> 16), PRIME_2);
  a = Math.imul(a ^ (a >>> 13), PRIME_3);
  a ^= a >>> 16;
  b = Math.imul(b ^ (b >>> 15), PRIME_4);
  b = Math.imul(b ^ (b >>> 13), PRIME_1);
  b ^= b >>> 16;
  a = (a + b) | 0;
  b = (b + a) | 0;
}
