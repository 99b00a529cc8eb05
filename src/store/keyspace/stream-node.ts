// A part of a stream: consecutive entries in one listpack, with the layout of Redis.
//
//   live, deleted, field count, fields, 0, entries
//
// An entry consists of flags, its id as a delta from the node's id, [a field count,] its values or
// field-value pairs, and its element count. Fields are omitted if they equal the node's. A deleted
// entry stays until the whole node is removed. Entry offsets are valid until the next change.

import type { ByteSpan } from '../../base/text/latin1.js';
import { cellText, newSpan } from './cell.js';
import { Listpack } from './listpack.js';
import { addUint64, differenceTo, type StreamId, type Uint64 } from './stream-id.js';
import type { OldChunk } from './undo/old-chunks.js';
import type { UndoLog } from './undo/undo-log.js';

/** Flags of an entry. */
export const DELETED = 1;
export const SAME_FIELDS = 2;
/** Elements of an entry besides fields, values and the number of fields. */
const FIXED_ELEMENTS = 3;
/** Elements of a node before its fields. */
const HEADER_COUNTS = 3;
/** Maximum encoding overhead of one element. */
const ELEMENT_OVERHEAD = 11;
/** A node's buffer doubles up to this size. Then its growth falls towards a half. */
const DOUBLED_BYTES_MAX = 512;

const itemSpan = newSpan();

/** Receives an entry's fields and values. A span is valid only during the call. */
export interface ItemWriter {
  writeBulk(item: ByteSpan): void;
}

export class StreamNode {
  /** The id of the first entry added, even if that entry was deleted. */
  readonly id: StreamId;
  readonly pack: Listpack;
  sharers = 0;
  /** See undo/old-chunks.ts. */
  old: OldChunk<StreamNode> | null = null;
  savedIn = 0;
  readonly #fieldCount: number;
  #firstEntryOffset: number;

  /** The listpack must be a valid node. */
  constructor(id: StreamId, pack: Listpack) {
    this.id = id;
    this.pack = pack;
    let at = pack.next(pack.next(pack.first));
    this.#fieldCount = this.#countAt(at);
    for (let left = this.#fieldCount + 2; left > 0; left--) at = pack.next(at);
    this.#firstEntryOffset = at;
  }

  /** Creates an empty node, whose shared field names come from args.slice(from). */
  static begin(id: StreamId, args: readonly string[], from: number): StreamNode {
    const pack = new Listpack();
    pack.pushInteger(0);
    pack.pushInteger(0);
    pack.pushInteger((args.length - from) / 2);
    for (let i = from; i < args.length; i += 2) pack.push(args[i]!);
    pack.pushInteger(0);
    pack.keep();
    return new StreamNode(id, pack);
  }

  get live(): number {
    return this.#countAt(this.pack.first);
  }

  get deleted(): number {
    return this.#countAt(this.pack.next(this.pack.first));
  }

  /** Where the first entry begins, or `end`. */
  get first(): number {
    return this.#firstEntryOffset;
  }

  get end(): number {
    return this.pack.end;
  }

  after(at: number): number {
    const { pack } = this;
    if (this.#hasSameFields(at)) return pack.skip(at, FIXED_ELEMENTS + this.#fieldCount + 1);
    const countAt = pack.skip(at, FIXED_ELEMENTS);
    return pack.skip(countAt, 2 * this.#countAt(countAt) + 2);
  }

  /** Returns the offset of the preceding entry, which must exist. */
  before(at: number): number {
    const { pack } = this;
    let start = pack.previous(at);
    for (let left = this.#countAt(start); left > 0; left--) start = pack.previous(start);
    return start;
  }

  idAt(at: number): StreamId {
    const ms = this.pack.next(at);
    return { ms: this.#idMsAt(ms), seq: this.#idSeqAt(this.pack.next(ms)) };
  }

  /** The id of the last entry, even if it is deleted. */
  get lastId(): StreamId {
    return this.idAt(this.before(this.end));
  }

  isDeleted(at: number): boolean {
    return (this.#countAt(at) & DELETED) !== 0;
  }

  /** Returns alternating fields and values. */
  itemsAt(at: number): string[] {
    const items: string[] = [];
    this.writeItems(at, { writeBulk: (item) => items.push(cellText(item)) });
    return items;
  }

  /** The number of an entry's fields and values. */
  itemCountAt(at: number): number {
    if (this.#hasSameFields(at)) return 2 * this.#fieldCount;
    return 2 * this.#countAt(this.pack.skip(at, FIXED_ELEMENTS));
  }

  /** Returns the total length of the fields and values. */
  writeItems(at: number, writer: ItemWriter): number {
    const { pack } = this;
    let next = pack.skip(at, FIXED_ELEMENTS);
    let bytes = 0;
    if (this.#hasSameFields(at)) {
      let field = pack.skip(pack.first, HEADER_COUNTS);
      for (let left = this.#fieldCount; left > 0; left--) {
        bytes += this.#writeItem(field, writer) + this.#writeItem(next, writer);
        field = pack.next(field);
        next = pack.next(next);
      }
      return bytes;
    }
    for (let left = 2 * this.#countAt(next); left > 0; left--) {
      next = pack.next(next);
      bytes += this.#writeItem(next, writer);
    }
    return bytes;
  }

  #writeItem(at: number, writer: ItemWriter): number {
    const item = this.pack.span(at, itemSpan);
    writer.writeBulk(item);
    return item.end - item.start;
  }

  /** Returns the offset of the first entry, deleted or not, at or after this id; else `end`. */
  seek({ ms, seq }: StreamId, from = this.#firstEntryOffset): number {
    const { pack } = this;
    let at = from;
    for (; at < pack.end; at = this.after(at)) {
      const msAt = pack.next(at);
      const entryMs = this.#idMsAt(msAt);
      if (entryMs > ms || (entryMs === ms && this.#idSeqAt(pack.next(msAt)) >= seq)) break;
    }
    return at;
  }

  /** Appends an entry with the fields and values in args[from] and later. */
  append(id: StreamId, args: readonly string[], from: number): void {
    const { pack } = this;
    const hasSameFields = this.#matchesNodeFields(args, from);
    let bytes = (args.length - from + FIXED_ELEMENTS + 2) * ELEMENT_OVERHEAD;
    for (let i = from; i < args.length; i++) bytes += args[i]!.length;
    pack.reserve(bytes, Math.min(pack.length, (pack.length + DOUBLED_BYTES_MAX) >> 1));
    pack.pushInteger(hasSameFields ? SAME_FIELDS : 0);
    pack.pushInteger(differenceTo(id.ms, this.id.ms));
    pack.pushInteger(differenceTo(id.seq, this.id.seq));
    const fieldCount = (args.length - from) / 2;
    if (hasSameFields) {
      for (let i = from + 1; i < args.length; i += 2) pack.push(args[i]!);
      pack.pushInteger(fieldCount + FIXED_ELEMENTS);
    } else {
      pack.pushInteger(fieldCount);
      for (let i = from; i < args.length; i++) pack.push(args[i]!);
      pack.pushInteger(2 * fieldCount + 1 + FIXED_ELEMENTS);
    }
    this.#adjustCounts(1, 0);
  }

  /** Marks an entry as deleted. Call `countDeleted` afterwards. */
  mark(at: number): void {
    this.pack.replaceInteger(at, this.#countAt(at) | DELETED);
  }

  /** Completes the deletion of marked entries. Offsets change. */
  countDeleted(entries: number): void {
    this.#adjustCounts(-entries, entries);
  }

  clone(): StreamNode {
    return copyOfNode(this.id, this.pack.view());
  }

  #adjustCounts(live: number, deleted: number): void {
    const { pack } = this;
    const before = pack.length;
    pack.replaceInteger(pack.first, this.live + live);
    if (deleted > 0) pack.replaceInteger(pack.next(pack.first), this.deleted + deleted);
    this.#firstEntryOffset += pack.length - before;
  }

  /** Reads a count or flags. */
  #countAt(at: number): number {
    const value = this.pack.integer(at);
    return typeof value === 'number' ? value : Number(value);
  }

  #hasSameFields(at: number): boolean {
    return (this.#countAt(at) & SAME_FIELDS) !== 0;
  }

  #matchesNodeFields(args: readonly string[], from: number): boolean {
    const { pack } = this;
    if ((args.length - from) / 2 !== this.#fieldCount) return false;
    let at = pack.skip(pack.first, HEADER_COUNTS);
    for (let i = from; i < args.length; i += 2) {
      if (!pack.hasText(at, args[i]!)) return false;
      at = pack.next(at);
    }
    return true;
  }

  #idMsAt(at: number): Uint64 {
    return addUint64(this.id.ms, this.pack.integer(at));
  }

  #idSeqAt(at: number): Uint64 {
    return addUint64(this.id.seq, this.pack.integer(at));
  }
}

export function saveNode({ id, pack }: StreamNode, undo: UndoLog): OldChunk<StreamNode> {
  const { bytes, start, end } = undo.arena.copy(pack);
  return { open: () => copyOfNode(id, bytes.subarray(start, end)) };
}

function copyOfNode(id: StreamId, bytes: Buffer): StreamNode {
  const pack = new Listpack(bytes, 0, bytes.length);
  pack.seal();
  return new StreamNode(id, pack);
}
