// The keys of a database with their values, expiries and access stamps, by slot. A key keeps its
// slot until it is deleted, so SCAN cursors, snapshots, random choice and eviction sampling all use
// slot numbers. The slot freed last is reused first, so members with the same history have the same
// layout. Only `canonicalize` moves keys to other slots.
// Keys, short strings and small collections are bytes in pages (record-pages.ts). Other values are
// objects that the record references. Reading a record creates a temporary value: store it again
// after a change. A small collection is valid only until its key changes.
// The table itself decides which strings are external, so every way of storing a key agrees.

import { assert } from '../../base/assert.js';
import { isExternalKey } from '../../base/protocol/mail-on-disk.js';
import {
  type ByteSpan,
  copyBytes,
  copyPiece,
  latin1,
  putInteger,
  putLatin1,
} from '../../base/text/latin1.js';
import type { CandidateSlots } from './candidate-slots.js';
import { canonicalOrder } from './canonical-order.js';
import { cellText } from './cell.js';
import { Column } from './column.js';
import { DataSize } from './data-size.js';
import { ExternalString, isExternalLength } from './external-string.js';
import type { ExternalValues } from './external-values.js';
import { KEY_BYTES, MutableValue } from './memory.js';
import { DEFAULT_LIMITS, type PackingLimits } from './packing-limits.js';
import { RawString } from './raw-string.js';
import {
  KIND,
  keyWordOf,
  type RecordKind,
  type RecordOwner,
  RecordPages,
  recordUnits,
  valueCapacityAt,
  wordOffset,
} from './record-pages.js';
import { isRowBlock, storedSurplus, storeSurplus } from './row-block.js';
import { SlotIndex } from './slot-index.js';
import { LookupKey } from './sought-key.js';
import { SlotBits } from './undo/slot-bits.js';
import {
  type CollectionValue,
  isString,
  kindOf,
  openPacked,
  type PackableValue,
  recordForm,
  type SurplusEstimate,
  type Value,
  valueBytes,
} from './value.js';

/** Longer strings are kept as JavaScript strings. */
export const INLINE_TEXT_BYTES_MAX = 16_384;
/** A larger collection gets a separate buffer, so that an edit does not copy it twice. */
const INLINE_PACKED_BYTES_MAX = 2048;
const INLINE_ROWS_BYTES_MAX = 4096;
/** A RawString is copied out of its record for every command. */
const INLINE_RAW_BYTES_MAX = 2048;

/** Up to this size a loop beats the native copy, which first allocates a view. */
const LOOP_COPY_WORDS_MAX = 96;

/** What a record holds: the bytes of the key and of the value, if the value has any. */
export interface StoredKey {
  kind: RecordKind;
  readonly key: ByteSpan;
  readonly value: ByteSpan;
}

/** How `canonicalize` moved the keys. */
export interface Renumbering {
  /** Indexed by new slot. */
  readonly oldSlots: Uint32Array;
  /** Indexed by old slot; -1 if that slot was free. */
  readonly newSlots: Int32Array;
}

type StoredObject = Exclude<Value, number>;
/** Record kinds that can be loaded from an RDB file as raw bytes. */
export type ByteKind = Exclude<RecordKind, (typeof KIND)['number' | 'raw' | 'reference']>;

/** A sentinel that no latin1 key can equal. V8 compares it faster than null. */
const NO_KEY = '\u0100';

const lookupKey = new LookupKey();

/** A smaller table probably is in the CPU cache. */
const PREFETCHED_TABLE_KEYS_MIN = 20_000;
const PREFETCHED_KEYS_MIN = 4;
const PREFETCHED_KEYS_MAX = 256;
const CACHE_LINE_WORDS = 16;
/** For each prefetched key: its hash, then its slot, then its record's position. */
const prefetched = new Int32Array(PREFETCHED_KEYS_MAX);
/** Receives the prefetched words, so that the compiler keeps the loads. */
const touched = new Int32Array(PREFETCHED_KEYS_MAX);

export class KeyTable implements RecordOwner {
  /** The slots whose old state the open savepoint has saved. */
  readonly savedSlots = new SlotBits();
  /** Empty until keys are evicted. */
  readonly candidateSets: CandidateSlots[] = [];
  readonly #limits: Readonly<PackingLimits>;
  readonly #records = new RecordPages();
  readonly #index = new SlotIndex();
  /** Two words per slot: its record's position (0 if the slot is free) and its access stamp. */
  #slots = new Column(Uint32Array);
  /** In ms since 1970, 0 for none. */
  #expiryTimes = new Column(Float64Array);
  /** The free slots in [0, freeCount), in reverse order of reuse. */
  #freeSlots = new Uint32Array(0);
  #freeCount = 0;
  #slotCount = 0;
  #layoutVersion = 0;
  readonly #heapValues: (StoredObject | undefined)[] = [];
  readonly #freeHeapIndexes: number[] = [];
  readonly #dataSize = new DataSize();
  #keyspaceTotal = new DataSize();
  /** Set while an old log is replayed. Only then is the surplus stored with a value valid. */
  #surplusOf: SurplusEstimate | null = null;
  /** The part of the table's size that is surplus. */
  #surplusBytes = 0;
  /** Null in a table that is not part of a keyspace. */
  readonly #externalValues: ExternalValues | null;
  #references = 1;
  /** Caches the last successful `find`. NO_KEY if that key was removed. */
  #lastKey = NO_KEY;
  #lastSlot = -1;
  #lastHash = 0;

  constructor(
    limits: Readonly<PackingLimits> = DEFAULT_LIMITS,
    externalValues: ExternalValues | null = null,
  ) {
    this.#externalValues = externalValues;
    this.#limits = limits;
  }

  get size(): number {
    return this.#slotCount - this.#freeCount;
  }

  /** Number of slots, used and free. */
  get slotCount(): number {
    return this.#slotCount;
  }

  /** Estimated size of keys and values (memory.ts). */
  get bytes(): number {
    return this.#dataSize.bytes;
  }

  /** Like `bytes`, if all external strings are on disk. */
  get memoryBytes(): number {
    return this.#dataSize.memoryBytes(Number.POSITIVE_INFINITY);
  }

  get hasExternalStrings(): boolean {
    return this.#dataSize.externalCount > 0;
  }

  /** Keeps the external strings readable if the database drops this table. */
  retain(): void {
    this.#references++;
  }

  /** The table's creator and each caller of `retain` call this once. */
  release(): void {
    if (--this.#references > 0 || !this.hasExternalStrings) return;
    for (const value of this.externalStrings()) this.#externalValues!.release(value);
  }

  /** Call when a database gives up this table. */
  discard(): void {
    this.countIn(new DataSize());
    this.release();
  }

  externalStrings(): ExternalString[] {
    return this.#heapValues.filter((value) => value instanceof ExternalString);
  }

  /** Subtracts this table's size from its current byte counter, and counts it in `total`. */
  countIn(total: DataSize): void {
    this.#keyspaceTotal.add(this.#dataSize, -1);
    this.#keyspaceTotal = total;
    total.add(this.#dataSize);
  }

  /** Adds a surplus to the size of each collection, which visits every key. Null removes it. */
  useSurplus(surplusOf: SurplusEstimate | null): void {
    if (surplusOf === this.#surplusOf) return;
    this.#addSurplus(-this.#surplusBytes);
    this.#surplusOf = surplusOf;
    if (surplusOf === null) return;
    for (const slot of this.slots()) {
      this.#countSurplus(this.#slots.get(2 * slot), this.valueAt(slot)!, surplusOf);
    }
  }

  /** Whether commands that need memory must be refused (record-pages.ts). */
  get isFull(): boolean {
    return this.#records.isFull;
  }

  /** The slot of a key, or -1. */
  find(key: string): number {
    // A command that changes a value looks for its key twice.
    if (key === this.#lastKey) return this.#lastSlot;
    lookupKey.setText(key);
    const slot = this.#index.find(lookupKey.hash, this);
    if (slot >= 0) {
      this.#lastKey = key;
      this.#lastSlot = slot;
      this.#lastHash = lookupKey.hash;
    }
    return slot;
  }

  /**
   * Loads the records of the keys args[1], args[1 + step] and so on into the CPU cache. A
   * lookup waits for three cache misses in a row. In these short loops the misses overlap.
   */
  prefetch(args: readonly string[], step: 1 | 2 = 1): void {
    const count = Math.min(PREFETCHED_KEYS_MAX, Math.floor((args.length - 1) / step));
    if (count < PREFETCHED_KEYS_MIN || this.size < PREFETCHED_TABLE_KEYS_MIN) return;
    for (let i = 0; i < count; i++) {
      lookupKey.setText(args[1 + i * step]!);
      prefetched[i] = lookupKey.hash;
    }
    for (let i = 0; i < count; i++) touched[i] = this.#index.touch(prefetched[i]!);
    let found = 0;
    for (let i = 0; i < count; i++) {
      const slot = this.#index.guess(prefetched[i]!);
      if (slot >= 0) prefetched[found++] = slot;
    }
    for (let i = 0; i < found; i++) prefetched[i] = this.#slots.get(2 * prefetched[i]!);
    for (let i = 0; i < found; i++) {
      const { words } = this.#records.pageOf(prefetched[i]!);
      const word = wordOffset(prefetched[i]!);
      touched[i] = words[word]! ^ words[Math.min(word + CACHE_LINE_WORDS, words.length - 1)]!;
    }
  }

  /** Whether a slot holds the current lookup key. */
  holds(slot: number): boolean {
    const position = this.#slots.get(2 * slot);
    const { words } = this.#records.pageOf(position);
    if (words[wordOffset(position) + 1]! >>> 3 !== lookupKey.length) return false;
    return lookupKey.matches(words, keyWordOf(position));
  }

  /** The used slots, in no defined order. The cost does not depend on the number of free slots. */
  slots(): IterableIterator<number> {
    return this.#index.slots();
  }

  /**
   * All slots, used or free, for a walk during which the table changes. The walk reaches every key
   * that exists throughout. It restarts if the slots are renumbered.
   */
  *walk(): IterableIterator<number> {
    const renumberings = this.#layoutVersion;
    for (let slot = 0; slot < this.#slotCount; slot++) {
      yield slot;
      if (renumberings !== this.#layoutVersion) return yield* this.walk();
    }
  }

  /** Renumbers the slots, so that tables with the same keys have the same layout. */
  canonicalize(): Renumbering {
    const oldSlots = canonicalOrder(this);
    const newSlots = new Int32Array(this.#slotCount).fill(-1);
    for (let slot = 0; slot < oldSlots.length; slot++) newSlots[oldSlots[slot]!] = slot;
    const slots = new Column(Uint32Array);
    const expires = new Column(Float64Array);
    for (let old = 0; old < newSlots.length; old++) {
      const slot = newSlots[old]!;
      if (slot < 0) continue;
      const position = this.#slots.get(2 * old);
      this.#records.pageOf(position).words[wordOffset(position)] = slot;
      slots.set(2 * slot, position);
      slots.set(2 * slot + 1, this.accessAt(old));
      if (this.expireAt(old) !== 0) expires.set(slot, this.expireAt(old));
    }
    this.#index.renumber(newSlots);
    this.#slots = slots;
    this.#expiryTimes = expires;
    this.#slotCount = oldSlots.length;
    this.#freeCount = 0;
    this.#lastKey = NO_KEY;
    this.#layoutVersion++;
    for (const candidates of this.candidateSets) candidates.restart(this.#slotCount);
    return { oldSlots, newSlots };
  }

  isUsed(slot: number): boolean {
    return this.#slots.get(2 * slot) !== 0;
  }

  keyAt(slot: number): string | undefined {
    const position = this.#slots.get(2 * slot);
    if (position === 0) return undefined;
    const { bytes, words } = this.#records.pageOf(position);
    const start = 4 * keyWordOf(position);
    return latin1(bytes, start, start + (words[wordOffset(position) + 1]! >>> 3));
  }

  /** Points `span` at the key of a slot. Returns false if the slot is free. */
  readKey(slot: number, span: ByteSpan): boolean {
    const position = this.#slots.get(2 * slot);
    if (position === 0) return false;
    const { bytes, words } = this.#records.pageOf(position);
    span.bytes = bytes;
    span.start = 4 * keyWordOf(position);
    span.end = span.start + (words[wordOffset(position) + 1]! >>> 3);
    return true;
  }

  /** Points `span` at the value of a used slot. Returns false unless that is an inline text. */
  readText(slot: number, span: ByteSpan): boolean {
    const position = this.#slots.get(2 * slot);
    const { bytes, words } = this.#records.pageOf(position);
    const head = words[wordOffset(position) + 1]!;
    if ((head & 7) !== KIND.text) return false;
    span.bytes = bytes;
    span.start = 4 * keyWordOf(position) + (head >>> 3);
    span.end = span.start + words[wordOffset(position) + 2]!;
    return true;
  }

  valueAt(slot: number): Value | undefined {
    const position = this.#slots.get(2 * slot);
    if (position === 0) return undefined;
    const { bytes, words } = this.#records.pageOf(position);
    const word = wordOffset(position);
    const head = words[word + 1]!;
    const size = words[word + 2]!;
    const start = 4 * keyWordOf(position) + (head >>> 3);
    const kind = (head & 7) as RecordKind;
    if (kind === KIND.reference) return this.#heapValues[size];
    return inlineValue(
      kind,
      this.#limits,
      bytes,
      start,
      kind < KIND.reference ? size : size >>> 16,
    );
  }

  /** Null if the slot is free or holds another kind of value. */
  externalAt(slot: number): ExternalString | null {
    const position = this.#slots.get(2 * slot);
    if (position === 0) return null;
    const { words } = this.#records.pageOf(position);
    const word = wordOffset(position);
    if ((words[word + 1]! & 7) !== KIND.reference) return null;
    const value = this.#heapValues[words[word + 2]!];
    return value instanceof ExternalString ? value : null;
  }

  /** Describes the record of a used slot. Valid until the key changes. */
  read(slot: number, stored: StoredKey): void {
    const position = this.#slots.get(2 * slot);
    const { bytes, words } = this.#records.pageOf(position);
    const head = words[wordOffset(position) + 1]!;
    const { key, value } = stored;
    stored.kind = (head & 7) as RecordKind;
    key.bytes = bytes;
    key.start = 4 * keyWordOf(position);
    key.end = key.start + (head >>> 3);
    value.bytes = bytes;
    value.start = key.end;
    value.end = key.end + valueCapacityAt(words, wordOffset(position));
  }

  /** Copies the first `length` bytes of a used slot's key and value, rounded up to whole words. */
  copyRecord(slot: number, length: number, target: Int32Array, at: number): void {
    const position = this.#slots.get(2 * slot);
    const { words } = this.#records.pageOf(position);
    const first = keyWordOf(position);
    const count = (length + 3) >>> 2;
    if (count > LOOP_COPY_WORDS_MAX) target.set(words.subarray(first, first + count), at);
    else for (let i = 0; i < count; i++) target[at + i] = words[first + i]!;
  }

  /** Estimated size of a key and its value. */
  bytesAt(slot: number): number {
    const position = this.#slots.get(2 * slot);
    const { words } = this.#records.pageOf(position);
    const keyLength = words[wordOffset(position) + 1]! >>> 3;
    const surplus = this.#surplusOf === null ? 0 : this.#surplusAt(position);
    return KEY_BYTES + keyLength + this.#valueBytesAt(position) + surplus;
  }

  /** Whether the key of a used slot comes before that of another, in the order of their bytes. */
  isBefore(slot: number, other: number): boolean {
    const a = this.#slots.get(2 * slot);
    const b = this.#slots.get(2 * other);
    const pageA = this.#records.pageOf(a);
    const pageB = this.#records.pageOf(b);
    const startA = 4 * keyWordOf(a);
    const startB = 4 * keyWordOf(b);
    const lengthA = pageA.words[wordOffset(a) + 1]! >>> 3;
    const lengthB = pageB.words[wordOffset(b) + 1]! >>> 3;
    for (let i = 0; i < lengthA && i < lengthB; i++) {
      const difference = pageA.bytes[startA + i]! - pageB.bytes[startB + i]!;
      if (difference !== 0) return difference < 0;
    }
    return lengthA < lengthB;
  }

  /** Adds a key that does not exist yet and returns its slot. */
  insert(key: string, value: Value): number {
    lookupKey.setText(key);
    return this.#insertLookupKey(mayBeExternal(value) ? this.#classify(key, value) : value);
  }

  /** Like `insert`, but takes the key as bytes. Returns -1 if the key exists. */
  insertBytes(key: ByteSpan, value: Value): number {
    if (this.#hasKeyBytes(key)) return -1;
    return this.#insertLookupKey(
      mayBeExternal(value) ? this.#classify(cellText(key), value) : value,
    );
  }

  /** Like `insertBytes`, but also takes the string or packed collection as bytes. */
  insertRecord(key: ByteSpan, kind: ByteKind, value: ByteSpan): number {
    if (this.#hasKeyBytes(key)) return -1;
    const { bytes, start, end } = value;
    const length = end - start;
    if (kind === KIND.text && isExternalLength(length) && this.#isExternalKey(cellText(key))) {
      return this.#insertLookupKey(this.#externalValues!.load(bytes.subarray(start, end)));
    }
    if (length > (kind === KIND.text ? INLINE_TEXT_BYTES_MAX : INLINE_PACKED_BYTES_MAX)) {
      return this.#insertLookupKey(
        kind === KIND.text
          ? latin1(bytes, start, end)
          : openPacked(kind, this.#limits, bytes, start, length),
      );
    }
    const slot = this.#allocateSlot();
    const position = this.#createRecord(slot, kind, length);
    const { bytes: target, words } = this.#records.pageOf(position);
    if (kind !== KIND.text) words[wordOffset(position) + 2] = length | (length << 16);
    this.#addBytes(KEY_BYTES + lookupKey.length + length);
    copyPiece(bytes, start, end, target, 4 * keyWordOf(position) + lookupKey.length);
    this.#compactIfDue();
    return slot;
  }

  setValue(slot: number, given: Value): void {
    const value = mayBeExternal(given) ? this.#classify(this.#cachedKeyAt(slot), given) : given;
    const old = this.#slots.get(2 * slot);
    const { words } = this.#records.pageOf(old);
    const word = wordOffset(old);
    const kind = storedKind(value);
    if (kind === KIND.reference && this.#refersTo(words, word, value)) {
      const before = value.accounted;
      settle(value);
      this.#addBytes(value.accounted - before);
      return;
    }
    const keyLength = words[word + 1]! >>> 3;
    const oldRoom = valueCapacityAt(words, word);
    this.#addBytes(-this.#valueBytesAt(old));
    if (this.#surplusOf !== null) this.#addSurplus(-this.#surplusAt(old));
    if ((words[word + 1]! & 7) === KIND.reference) this.#releaseHeapValue(words[word + 2]!);
    const room = capacityFor(kind, value, oldRoom);
    const units = recordUnits(keyLength, room);
    let position = old;
    if (units !== recordUnits(keyLength, oldRoom)) {
      position = this.#records.reserve(units);
      this.#moveKey(old, position, keyLength);
      this.#records.free(old, recordUnits(keyLength, oldRoom));
      this.#slots.set(2 * slot, position);
    }
    this.#writeValue(position, kind, keyLength, value, room);
    this.#compactIfDue();
  }

  /** True if a large collection was edited in place, so that its record stays as it is. */
  #refersTo(words: Int32Array, word: number, value: Value): value is CollectionValue {
    if ((words[word + 1]! & 7) !== KIND.reference || this.#surplusOf !== null) return false;
    return !isString(value) && this.#heapValues[words[word + 2]!] === value;
  }

  remove(slot: number): void {
    const position = this.#slots.get(2 * slot);
    const { bytes, words } = this.#records.pageOf(position);
    const word = wordOffset(position);
    const keyLength = words[word + 1]! >>> 3;
    const isLast = this.#lastKey !== NO_KEY && slot === this.#lastSlot;
    if (!isLast) {
      const start = 4 * keyWordOf(position);
      lookupKey.setBytes(bytes, start, start + keyLength);
    }
    this.#index.remove(isLast ? this.#lastHash : lookupKey.hash, slot);
    this.#addBytes(-(KEY_BYTES + keyLength + this.#valueBytesAt(position)));
    if (this.#surplusOf !== null) this.#addSurplus(-this.#surplusAt(position));
    if ((words[word + 1]! & 7) === KIND.reference) this.#releaseHeapValue(words[word + 2]!);
    this.#records.free(position, recordUnits(keyLength, valueCapacityAt(words, word)));
    this.#slots.set(2 * slot, 0);
    if (this.#expiryTimes.get(slot) !== 0) this.#expiryTimes.set(slot, 0);
    if (isLast) this.#lastKey = NO_KEY;
    this.#pushFreeSlot(slot);
    this.#compactIfDue();
  }

  /** The free slots, in reverse order of reuse. */
  get freeSlots(): Uint32Array {
    return this.#freeSlots.subarray(0, this.#freeCount);
  }

  /**
   * Prepares an empty table for loading. The next keys inserted get the slots below `slotCount`
   * that are not in `free`, in ascending order; after them `free` is used. So a loaded table
   * behaves like the saved one.
   */
  setLayout(slotCount: number, free: Uint32Array): void {
    assert(this.#slotCount === 0, 'the layout is set in an empty table');
    const isFree = new Uint8Array(slotCount);
    for (const slot of free) {
      isFree[slot] = 1;
      this.#pushFreeSlot(slot);
    }
    for (let slot = slotCount - 1; slot >= 0; slot--)
      if (isFree[slot] === 0) this.#pushFreeSlot(slot);
    this.#slotCount = slotCount;
  }

  /**
   * For a rollback. The slots freed last must be `next` and the table's last `added` slots. The
   * table shrinks by those, and the next keys inserted get the slots of `next` in that order.
   */
  reorderFreeSlots(next: readonly number[], added: number): void {
    this.#freeCount -= next.length + added;
    assert(this.#freeCount >= 0, 'the slots to reorder are free');
    this.#slotCount -= added;
    for (let at = next.length - 1; at >= 0; at--) this.#pushFreeSlot(next[at]!);
  }

  /** Makes room in the index of an empty table for keys that will be loaded. */
  expect(keys: number): void {
    if (this.size === 0) this.#index.reserve(keys);
  }

  expireAt(slot: number): number {
    return this.#expiryTimes.get(slot);
  }

  setExpireAt(slot: number, at: number): void {
    this.#expiryTimes.set(slot, at);
    if (this.candidateSets.length > 0) this.#offerForEviction(slot);
  }

  /** Access stamps (Keyspace.markAccess) are not replicated. */
  accessAt(slot: number): number {
    return this.#slots.get(2 * slot + 1);
  }

  setAccess(slot: number, stamp: number): void {
    this.#slots.set(2 * slot + 1, stamp);
  }

  moved(slot: number, position: number): void {
    this.#slots.set(2 * slot, position);
  }

  #addBytes(bytes: number): void {
    this.#dataSize.bytes += bytes;
    this.#keyspaceTotal.bytes += bytes;
  }

  #addSurplus(bytes: number): void {
    this.#surplusBytes += bytes;
    this.#addBytes(bytes);
  }

  #countExternal({ length }: ExternalString, sign: 1 | -1): void {
    this.#dataSize.countExternal(length, sign);
    this.#keyspaceTotal.countExternal(length, sign);
  }

  #cachedKeyAt(slot: number): string {
    return slot === this.#lastSlot && this.#lastKey !== NO_KEY ? this.#lastKey : this.keyAt(slot)!;
  }

  #isExternalKey(key: string): boolean {
    return this.#externalValues !== null && isExternalKey(key);
  }

  /** Converts a string to or from an ExternalString, as its key requires. Retains the result. */
  #classify(key: string, value: Value): Value {
    if (!this.#isExternalKey(key)) return value instanceof ExternalString ? String(value) : value;
    const values = this.#externalValues!;
    return value instanceof ExternalString ? values.retain(value) : values.add(String(value));
  }

  #compactIfDue(): void {
    if (this.#records.isDue) this.#records.compact(this);
  }

  #hasKeyBytes({ bytes, start, end }: ByteSpan): boolean {
    lookupKey.setBytes(bytes, start, end);
    return this.#index.find(lookupKey.hash, this) >= 0;
  }

  #insertLookupKey(value: Value): number {
    const kind = storedKind(value);
    const slot = this.#allocateSlot();
    const room = capacityFor(kind, value, 0);
    const position = this.#createRecord(slot, kind, room);
    this.#addBytes(KEY_BYTES + lookupKey.length);
    this.#writeValue(position, kind, lookupKey.length, value, room);
    this.#compactIfDue();
    return slot;
  }

  #allocateSlot(): number {
    return this.#freeCount > 0 ? this.#freeSlots[--this.#freeCount]! : this.#slotCount++;
  }

  #pushFreeSlot(slot: number): void {
    if (this.#freeCount === this.#freeSlots.length) {
      const grown = new Uint32Array(Math.max(64, 2 * this.#freeCount));
      grown.set(this.#freeSlots);
      this.#freeSlots = grown;
    }
    this.#freeSlots[this.#freeCount++] = slot;
  }

  /** Creates a record for the current lookup key, and indexes it. */
  #createRecord(slot: number, kind: RecordKind, size: number): number {
    const { length } = lookupKey;
    const position = this.#records.reserve(recordUnits(length, size));
    const { words } = this.#records.pageOf(position);
    const word = wordOffset(position);
    words[word] = slot;
    words[word + 1] = (length << 3) | kind;
    words[word + 2] = size;
    lookupKey.writeTo(words, keyWordOf(position));
    this.#slots.set(2 * slot, position);
    this.#slots.set(2 * slot + 1, 0);
    this.#index.add(lookupKey.hash, slot);
    if (this.candidateSets.length > 0) this.#offerForEviction(slot);
    return position;
  }

  #offerForEviction(slot: number): void {
    for (const candidates of this.candidateSets) candidates.add(slot);
  }

  #moveKey(from: number, to: number, keyLength: number): void {
    const source = this.#records.pageOf(from);
    const target = this.#records.pageOf(to);
    target.words[wordOffset(to)] = source.words[wordOffset(from)]!;
    const start = 4 * keyWordOf(from);
    copyBytes(source.bytes, start, start + keyLength, target.bytes, 4 * keyWordOf(to));
  }

  #writeValue(
    position: number,
    kind: RecordKind,
    keyLength: number,
    value: Value,
    room: number,
  ): void {
    const { bytes, words } = this.#records.pageOf(position);
    const word = wordOffset(position);
    const length = valueBytes(value);
    const at = 4 * keyWordOf(position) + keyLength;
    words[word + 1] = (keyLength << 3) | kind;
    if (kind === KIND.reference) {
      words[word + 2] = this.#storeHeapValue(value as StoredObject);
    } else if (kind > KIND.reference) {
      words[word + 2] = length | (room << 16);
      recordForm(value as PackableValue)!.store(bytes, at, room);
    } else {
      words[word + 2] = length;
      if (kind === KIND.raw) (value as RawString).copyTo(bytes, at);
      else if (typeof value === 'number') putInteger(bytes, at, value);
      else putLatin1(bytes, at, value as string);
    }
    this.#addBytes(length);
    if (this.#surplusOf !== null) this.#countSurplus(position, value, this.#surplusOf);
  }

  /** Stores the surplus with the value, because an edit in place changes what it derives from. */
  #countSurplus(position: number, value: Value, surplusOf: SurplusEstimate): void {
    if (isString(value) || value.type === 'stream') return;
    const surplus = surplusOf(value);
    const { bytes, words } = this.#records.pageOf(position);
    const head = words[wordOffset(position) + 1]!;
    if ((head & 7) === KIND.reference) value.accountedSurplus = surplus;
    else if (value.packed === null)
      storeSurplus(bytes, 4 * keyWordOf(position) + (head >>> 3), surplus);
    this.#addSurplus(surplus);
  }

  #surplusAt(position: number): number {
    const { bytes, words } = this.#records.pageOf(position);
    const word = wordOffset(position);
    const kind = words[word + 1]! & 7;
    if (kind < KIND.reference) return 0;
    if (kind === KIND.reference) {
      const object = this.#heapValues[words[word + 2]!];
      return object instanceof MutableValue ? object.accountedSurplus : 0;
    }
    const start = 4 * keyWordOf(position) + (words[word + 1]! >>> 3);
    return isRowBlock(bytes, start) ? storedSurplus(bytes, start) : 0;
  }

  #valueBytesAt(position: number): number {
    const { words } = this.#records.pageOf(position);
    const word = wordOffset(position);
    const size = words[word + 2]!;
    const kind = words[word + 1]! & 7;
    if (kind !== KIND.reference) return kind < KIND.reference ? size : size & 0xffff;
    const object = this.#heapValues[size]!;
    return typeof object === 'string' ? object.length : object.accounted;
  }

  #storeHeapValue(value: StoredObject): number {
    if (typeof value === 'object') settle(value);
    if (value instanceof ExternalString) this.#countExternal(value, 1);
    const number = this.#freeHeapIndexes.pop() ?? this.#heapValues.length;
    this.#heapValues[number] = value;
    return number;
  }

  #releaseHeapValue(number: number): void {
    const value = this.#heapValues[number];
    if (value instanceof ExternalString) {
      this.#countExternal(value, -1);
      this.#externalValues!.release(value);
    }
    this.#heapValues[number] = undefined;
    this.#freeHeapIndexes.push(number);
  }
}

/** The value in a record, or in a copy of it. `room` is the record's capacity for the value. */
export function inlineValue(
  kind: Exclude<RecordKind, typeof KIND.reference>,
  limits: Readonly<PackingLimits>,
  bytes: Buffer,
  start: number,
  room: number,
): Value {
  if (kind === KIND.text) return latin1(bytes, start, start + room);
  if (kind === KIND.number) return integerAt(bytes, start, start + room);
  if (kind === KIND.raw) return RawString.copyOf(bytes, start, start + room);
  return openPacked(kind, limits, bytes, start, room);
}

/** Records the size of a value, and makes it independent of records and scratch buffers. */
function settle(value: Exclude<StoredObject, string>): void {
  value.accounted = value.bytes;
  if (value.type === 'string') {
    if (value instanceof RawString) value.keep();
  } else if (value.type !== 'stream') {
    (value.packed ?? value.rows!).keep();
  }
}

function mayBeExternal(value: Value): boolean {
  if (typeof value === 'string') return isExternalLength(value.length);
  return typeof value === 'object' && value.type === 'string' && isExternalLength(value.length);
}

/** Reads the digits of a safe integer. */
function integerAt(bytes: Buffer, start: number, end: number): number {
  const isNegative = bytes[start] === 45;
  let value = 0;
  for (let at = isNegative ? start + 1 : start; at < end; at++)
    value = 10 * value + (bytes[at]! - 48);
  return isNegative ? -value : value;
}

/** Returns the capacity to reserve for a value, given the record's current capacity `room`. */
function capacityFor(kind: RecordKind, value: Value, room: number): number {
  if (kind === KIND.reference) return 0;
  if (kind < KIND.reference) return valueBytes(value);
  const { length } = recordForm(value as PackableValue)!;
  if (room === 0) return length;
  // A collection that grows will probably grow again.
  return length <= room && room <= length + (length >> 2) + 16 ? room : length + (length >> 3);
}

/** Short strings and small collections are stored inline, and other values by reference. */
function storedKind(value: Value): RecordKind {
  if (typeof value === 'string') {
    return value.length <= INLINE_TEXT_BYTES_MAX ? KIND.text : KIND.reference;
  }
  if (typeof value === 'number') return KIND.number;
  if (value.type === 'stream') return KIND.reference;
  if (value.type === 'string') {
    const isShort = value instanceof RawString && value.length <= INLINE_RAW_BYTES_MAX;
    return isShort ? KIND.raw : KIND.reference;
  }
  const form = recordForm(value);
  const bytesMax = value.packed === null ? INLINE_ROWS_BYTES_MAX : INLINE_PACKED_BYTES_MAX;
  return form === null || form.length > bytesMax ? KIND.reference : kindOf(value);
}
