// The value of a list. A small one is a listpack, a large one a `quicklist`: chunks of elements.
// Its state is the sequence of elements and the encoding: a list rebuilt with `restore` gives the
// same results for all later commands. A quicklist that shrinks to half of the limits becomes a
// listpack. DIVERGES: Redis converts it back only if all elements are in one node, which depends on
// how they were added. Here only the total size counts, so that members restored from a snapshot
// agree with the others.

import { assert } from '../../base/assert.js';
import type { ByteSpan } from '../../base/text/latin1.js';
import { ChunkedList, type OnMatch } from './chunked-list.js';
import { Listpack, listpackEntryBytes } from './listpack.js';
import { MutableValue, ROW_OVERHEADS, rowBytes } from './memory.js';
import { DEFAULT_LIMITS, type PackingLimits } from './packing-limits.js';
import { NAME } from './row-block.js';
import { countLookups, countReads } from './work.js';

export type ListEncoding = 'listpack' | 'quicklist';

const EMPTY_LISTPACK_BYTES = 7;

export class ListValue extends MutableValue {
  readonly type = 'list';
  readonly #limits: Readonly<PackingLimits>;
  #listpack: Listpack | null = null;
  /** Null while the list is packed. */
  #quicklist: ChunkedList | null = null;
  /** The size of a listpack with the elements of the quicklist. */
  #bytesIfPacked = EMPTY_LISTPACK_BYTES;

  constructor(
    limits: Readonly<PackingLimits> = DEFAULT_LIMITS,
    elements: Listpack | ChunkedList = new Listpack(),
  ) {
    super();
    this.#limits = limits;
    if (elements instanceof Listpack) {
      this.#listpack = elements;
    } else {
      this.#quicklist = elements;
      this.#bytesIfPacked += packedBytesOf(elements, 0, elements.size);
    }
  }

  /** Rebuilds a list from its elements in order, ignoring the packing limits. */
  static restore(
    values: Iterable<string>,
    encoding: ListEncoding,
    limits: Readonly<PackingLimits> = DEFAULT_LIMITS,
  ): ListValue {
    const list = new ListValue(
      limits,
      encoding === 'quicklist' ? new ChunkedList() : new Listpack(),
    );
    for (const value of values) list.#insert(list.length, value);
    countLookups(list.length);
    return list;
  }

  /** Null for a quicklist. */
  get packed(): Listpack | null {
    return this.#listpack;
  }

  /** Null while the value is packed. */
  get rows(): ChunkedList | null {
    return this.#quicklist;
  }

  get bytes(): number {
    const { rows } = this;
    return rows === null ? this.packed!.length : rowBytes(ROW_OVERHEADS.list, rows);
  }

  get length(): number {
    return this.#listpack === null ? this.#quicklist!.size : this.#listpack.count;
  }

  get encoding(): ListEncoding {
    return this.#listpack === null ? 'quicklist' : 'listpack';
  }

  /** The element at a position from the head; undefined outside [0, length). */
  get(at: number): string | undefined {
    const pack = this.#listpack;
    if (pack === null) return this.#quicklist!.get(at);
    return at < 0 || at >= pack.count ? undefined : pack.text(pack.seek(at));
  }

  /** Replaces the element at a position in [0, length). */
  set(at: number, value: string): void {
    this.willGrow(value.length, 1);
    if (this.#listpack !== null) {
      this.#listpack.replace(this.#listpack.seek(at), value);
      return;
    }
    this.#bytesIfPacked -= listpackEntryBytes(this.#quicklist!.set(at, value));
    this.#bytesIfPacked += listpackEntryBytes(value);
    this.#packIfSmall();
  }

  /** Pushes values[from...]. Like Redis, first chooses the encoding from their total size. */
  pushAll(values: readonly string[], from: number, end: 'head' | 'tail'): void {
    let characters = 0;
    for (let i = from; i < values.length; i++) characters += values[i]!.length;
    this.willGrow(characters, values.length - from);
    for (let i = from; i < values.length; i++) {
      this.#insert(end === 'head' ? 0 : this.length, values[i]!);
    }
  }

  pushHead(value: string): void {
    this.insertAt(0, value);
  }

  pushTail(value: string): void {
    this.insertAt(this.length, value);
  }

  /** Appends a node of Helios's own encoding to a quicklist that is being loaded. */
  load(node: Listpack): void {
    this.#bytesIfPacked += node.length - EMPTY_LISTPACK_BYTES;
    this.#quicklist!.appendAll(node);
  }

  popHead(): string | undefined {
    return this.length === 0 ? undefined : this.removeAt(0);
  }

  popTail(): string | undefined {
    return this.length === 0 ? undefined : this.removeAt(this.length - 1);
  }

  /** Inserts a value before the element at `at`, or at the end when `at` is the length. */
  insertAt(at: number, value: string): void {
    this.willGrow(value.length, 1);
    this.#insert(at, value);
  }

  /** Removes and returns the element at a position in [0, length). */
  removeAt(at: number): string {
    const pack = this.#listpack;
    if (pack !== null) {
      const from = pack.seek(at);
      const value = pack.text(from);
      pack.remove(from, pack.next(from), 1);
      return value;
    }
    const value = this.#quicklist!.removeAt(at);
    this.#bytesIfPacked -= listpackEntryBytes(value);
    this.#packIfSmall();
    return value;
  }

  /** Removes up to `limit` occurrences of `value`. Returns the number removed. */
  removeEqual(value: string, limit: number, fromTail: boolean): number {
    if (this.#listpack !== null) return removeFromPack(this.#listpack, value, limit, fromTail);
    const removed = this.#quicklist!.removeEqual(value, limit, fromTail);
    this.#bytesIfPacked -= removed * listpackEntryBytes(value);
    if (removed > 0) this.#packIfSmall();
    return removed;
  }

  /** Removes all elements outside [start, end), which must be within [0, length]. */
  keep(start: number, end: number): void {
    const pack = this.#listpack;
    const removed = this.length - Math.max(0, end - start);
    if (removed === 0) return;
    if (pack === null) {
      this.#trimQuicklist(start, end);
    } else if (start >= end) {
      pack.remove(pack.first, pack.end, pack.count);
    } else {
      pack.remove(pack.seek(end), pack.end, pack.count - end);
      pack.remove(pack.first, pack.seek(start), start);
    }
  }

  /** The elements in [start, end), limited to the list. */
  slice(start: number, end: number): string[] {
    const from = Math.max(0, start);
    const to = Math.min(end, this.length);
    const pack = this.#listpack;
    if (pack === null) return this.#quicklist!.slice(from, to);
    const values: string[] = [];
    if (from >= to) return values;
    let at = pack.seek(from);
    for (let left = to - from; left > 0; left--, at = pack.next(at)) values.push(pack.text(at));
    return values;
  }

  /** From head to tail. The list must not change during the iteration. */
  [Symbol.iterator](): IterableIterator<string> {
    if (this.#listpack === null) return this.#quicklist!.names();
    return this.slice(0, this.length)[Symbol.iterator]();
  }

  /** Returns a read-only copy-on-write view. The list must not be packed. */
  freeze(): ListValue {
    const copy = new ListValue(this.#limits);
    copy.#listpack = null;
    copy.#quicklist = this.#quicklist!.copy();
    copy.#bytesIfPacked = this.#bytesIfPacked;
    return copy;
  }

  copy(): ListValue {
    if (this.#listpack !== null) return ListValue.restore(this, 'listpack', this.#limits);
    countLookups(this.length);
    return this.freeze();
  }

  /** Looks for `value` in up to `limit` elements from one end. Returns how many it has read. */
  search(value: string, fromTail: boolean, limit: number, onMatch: OnMatch): number {
    if (this.#listpack === null) return this.#quicklist!.search(value, fromTail, limit, onMatch);
    return searchPack(this.#listpack, value, fromTail, limit, onMatch);
  }

  /** Converts to a quicklist if the new elements would not fit. Insert methods call this. */
  willGrow(characters: number, elements: number): void {
    const pack = this.#listpack;
    const { listBytes, listEntries } = this.#limits;
    if (pack === null) return;
    if (pack.length + characters <= listBytes && pack.count + elements <= listEntries) return;
    const values = this.slice(0, this.length);
    pack.releaseScratch();
    this.#listpack = null;
    this.#quicklist = new ChunkedList();
    for (const value of values) this.#insert(this.length, value);
  }

  #insert(at: number, value: string): void {
    const pack = this.#listpack;
    if (pack === null) {
      this.#bytesIfPacked += listpackEntryBytes(value);
      this.#quicklist!.insertAt(at, value);
    } else {
      pack.insert(pack.seek(at), value);
    }
  }

  #trimQuicklist(start: number, end: number): void {
    const list = this.#quicklist!;
    const kept = Math.max(0, end - start);
    const removed = this.length - kept;
    // Update the size from the kept or the removed elements, whichever are fewer.
    if (kept < removed) {
      this.#bytesIfPacked = EMPTY_LISTPACK_BYTES + packedBytesOf(list, start, end);
    } else {
      this.#bytesIfPacked -= packedBytesOf(list, 0, start) + packedBytesOf(list, end, list.size);
    }
    countReads(Math.min(kept, removed));
    list.trim(start, end);
    this.#packIfSmall();
  }

  #packIfSmall(): void {
    const { listBytes, listEntries } = this.#limits;
    if (this.#bytesIfPacked > listBytes / 2 || this.#quicklist!.size > listEntries / 2) return;
    const pack = new Listpack();
    for (const value of this.#quicklist!.names()) pack.push(value);
    assert(pack.length === this.#bytesIfPacked, 'the size of the listpack was counted right');
    this.#listpack = pack;
    this.#quicklist = null;
    this.#bytesIfPacked = EMPTY_LISTPACK_BYTES;
  }
}

const elementSpan: ByteSpan = { bytes: Buffer.alloc(0), start: 0, end: 0 };

/** The bytes that the elements in [start, end) would take in a listpack. */
function packedBytesOf(list: ChunkedList, start: number, end: number): number {
  let bytes = 0;
  list.visit(start, end, (block, from, to) => {
    for (let row = from; row < to; row++)
      bytes += listpackEntryBytes(block.cell(row, NAME, elementSpan));
  });
  return bytes;
}

function searchPack(
  pack: Listpack,
  value: string,
  fromTail: boolean,
  limit: number,
  onMatch: OnMatch,
): number {
  const count = Math.min(pack.count, limit);
  let at = fromTail ? pack.end : pack.first;
  for (let read = 0; read < count; read++) {
    if (fromTail) at = pack.previous(at);
    pack.span(at, elementSpan);
    if (spanEquals(elementSpan, value) && onMatch(read)) return read + 1;
    if (!fromTail) at = pack.next(at);
  }
  return count;
}

function spanEquals({ bytes, start, end }: ByteSpan, text: string): boolean {
  if (end - start !== text.length) return false;
  for (let i = 0; i < text.length; i++) if (bytes[start + i] !== text.charCodeAt(i)) return false;
  return true;
}

function removeFromPack(pack: Listpack, value: string, limit: number, fromTail: boolean): number {
  let removed = 0;
  if (!fromTail) {
    for (let at = pack.find(value, pack.first, 1); at >= 0 && removed < limit; removed++) {
      pack.remove(at, pack.next(at), 1);
      at = pack.find(value, at, 1);
    }
    return removed;
  }
  if (pack.find(value, pack.first, 1) < 0) return 0;
  for (let end = pack.end; end > pack.first && removed < limit;) {
    const at = pack.previous(end);
    if (pack.isSame(at)) {
      pack.remove(at, end, 1);
      removed++;
    }
    end = at;
  }
  return removed;
}
