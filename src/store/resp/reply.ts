// The reply of a command, whatever the protocol version of the client; encoder.ts writes it as
// RESP2 or RESP3.
//
//   string            bulk string, one latin1 character per byte
//   number | bigint   integer (a number must be a safe integer; bigint covers the rest of int64)
//   null              null bulk string (RESP3: null)
//   boolean           RESP3 boolean; RESP2 integer 0 or 1
//   array             array
//   and the classes below
//
// A reply never changes: many are shared constants.

import { type ByteSpan, putInteger, RunCopier } from '../../base/latin1.js';

export type Reply = string | number | bigint | null | boolean | readonly Reply[] | SpecialReply;

export type SpecialReply =
  | SimpleString
  | ErrorReply
  | NullArray
  | DoubleReply
  | MapReply
  | EntriesReply
  | SetReply
  | PairsReply
  | VerbatimReply
  | PushReply
  | BigNumberReply
  | AttributedReply
  | SeveralReplies
  | EncodedList;

/** `+text`, without CR or LF. */
export class SimpleString {
  readonly text: string;
  constructor(text: string) {
    this.text = text;
  }
}

/**
 * `-text`, which begins with a code (`ERR`, `WRONGTYPE`, ...). It does not extend Error, because it
 * needs no stack trace. A failing command must return or throw it before changing any data.
 */
export class ErrorReply {
  readonly text: string;
  constructor(text: string) {
    this.text = text;
  }
  /** The first word; INFO errorstats counts by it. */
  get code(): string {
    const space = this.text.indexOf(' ');
    return space < 0 ? this.text : this.text.slice(0, space);
  }
}

/** RESP2 `*-1`, RESP3 `_`. */
export class NullArray {}

/** RESP3 `,`; RESP2 a bulk string with the same digits. */
export class DoubleReply {
  readonly value: number;
  /** Overrides the default number formatting. */
  readonly text: string | null;
  constructor(value: number, text: string | null = null) {
    this.value = value;
    this.text = text;
  }
}

export class ItemsReply {
  readonly items: readonly Reply[];
  constructor(items: readonly Reply[]) {
    this.items = items;
  }
}

/** `items` alternates key, value. RESP3 `%`; RESP2 a flat array. */
export class MapReply extends ItemsReply {}

/** `items` are arrays of a key and its value. RESP3 `%`; RESP2 an array of them (XREAD). */
export class EntriesReply extends ItemsReply {
  /** Alternating keys and values, as in MapReply. */
  get flat(): readonly Reply[] {
    return this.items.flat() as Reply[];
  }
}

/** RESP3 `~`; RESP2 an array. */
export class SetReply extends ItemsReply {}

/** A flat list of pairs, as in ZRANGE WITHSCORES. RESP3 nests each pair; RESP2 stays flat. */
export class PairsReply extends ItemsReply {}

/** RESP3 `=`; RESP2 a bulk string. `format` is three characters (`txt`, `mkd`). */
export class VerbatimReply {
  readonly format: string;
  readonly text: string;
  constructor(format: string, text: string) {
    this.format = format;
    this.text = text;
  }
}

/** RESP3 `>`; RESP2 an array. It is not the reply to a command. */
export class PushReply extends ItemsReply {}

/** RESP3 `(`; RESP2 a bulk string. */
export class BigNumberReply {
  readonly digits: string;
  constructor(digits: string) {
    this.digits = digits;
  }
}

/** RESP3 `|` with `attributes` (alternating key, value), then the reply; RESP2 the reply alone. */
export class AttributedReply {
  readonly attributes: readonly Reply[];
  readonly reply: Reply;
  constructor(attributes: readonly Reply[], reply: Reply) {
    this.attributes = attributes;
    this.reply = reply;
  }
}

/** Consecutive replies, such as one per channel for SUBSCRIBE. Sent even if replies are off. */
export class SeveralReplies {
  readonly replies: readonly Reply[];
  constructor(replies: readonly Reply[]) {
    this.replies = replies;
  }
}

const BULK_OVERHEAD_BYTES = 16;
/** The same for a string of up to 999 bytes. */
const SHORT_BULK_OVERHEAD_BYTES = 8;
const CHUNK_BYTES_MIN = 512;
const CHUNK_BYTES_MAX = 256 * 1024;

/** The RESP3 type of a list. In RESP2 all are flat arrays. */
export type AggregateType = 'array' | 'map' | 'set';

/** An array of pre-encoded elements, whose encoding is the same in RESP2 and RESP3. */
export abstract class EncodedList {
  type: AggregateType = 'array';
  /** Number of elements. */
  count = 0;
  /** The elements in wire format. */
  abstract get encoded(): readonly Buffer[];
}

/**
 * An array of bulk strings copied directly from buffers. For large replies this is several times
 * faster than creating JavaScript strings.
 */
export class TextsReply extends EncodedList {
  readonly #fullChunks: Buffer[] = [];
  #chunk: Buffer;
  #writeOffset = 0;
  readonly #copier = new RunCopier();

  /** The expected number of strings and their total length only size the first buffer. */
  constructor(type: AggregateType = 'array', expectedCount = 0, expectedBytes = CHUNK_BYTES_MIN) {
    super();
    this.type = type;
    const bytes = expectedBytes + expectedCount * SHORT_BULK_OVERHEAD_BYTES + BULK_OVERHEAD_BYTES;
    this.#chunk = Buffer.allocUnsafe(Math.min(bytes, CHUNK_BYTES_MAX));
  }

  addCell(cell: string | ByteSpan): void {
    if (typeof cell === 'string') this.add(Buffer.from(cell, 'latin1'), 0, cell.length);
    else this.add(cell.bytes, cell.start, cell.end);
  }

  /** Adds the bytes [start, end). */
  add(bytes: Buffer, start: number, end: number): void {
    const needed = end - start + BULK_OVERHEAD_BYTES;
    if (this.#writeOffset + needed > this.#chunk.length) this.#startChunk(needed);
    const chunk = this.#chunk;
    let at = this.#writeOffset;
    chunk[at] = 36;
    at = putLength(chunk, at + 1, end - start);
    chunk[at++] = 13;
    chunk[at++] = 10;
    this.#copier.copy(bytes, start, end, chunk, at);
    at += end - start;
    chunk[at++] = 13;
    chunk[at++] = 10;
    this.#writeOffset = at;
    this.count++;
  }

  get encoded(): readonly Buffer[] {
    return [...this.#fullChunks, this.#chunk.subarray(0, this.#writeOffset)];
  }

  #startChunk(needed: number): void {
    this.#fullChunks.push(this.#chunk.subarray(0, this.#writeOffset));
    const length = Math.min(CHUNK_BYTES_MAX, 2 * this.#chunk.length);
    this.#chunk = Buffer.allocUnsafeSlow(Math.max(length, needed));
    this.#writeOffset = 0;
  }
}

/** `putInteger` with a fast path for two digits. */
function putLength(bytes: Buffer, at: number, length: number): number {
  if (length < 10 || length > 99) return putInteger(bytes, at, length);
  const tens = (length / 10) | 0;
  bytes[at] = 48 + tens;
  bytes[at + 1] = 48 + length - 10 * tens;
  return at + 2;
}

export const OK = new SimpleString('OK');
export const QUEUED = new SimpleString('QUEUED');
export const PONG = new SimpleString('PONG');
export const NULL_ARRAY = new NullArray();
