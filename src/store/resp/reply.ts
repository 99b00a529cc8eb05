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
// A reply never changes: many are shared constants. Only an EncodedList is used up by sending it.

import type { ByteSpan } from '../../base/text/latin1.js';
import { NIL_BULK, WireBuffer } from './wire-buffer.js';

/** Replies from this size on are sent in parts, instead of being joined into one string. */
export const LONG_REPLY_BYTES = 1_000_000;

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

/** The fields of an object as a map reply. */
export function mapReply(fields: Readonly<Record<string, Reply>>): MapReply {
  return new MapReply(Object.entries(fields).flat());
}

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

/**
 * The RESP3 form of a list, which in RESP2 is always an array. `scores` alternates members and
 * doubles, like a PairsReply. `nullable` is an array of strings and nulls. `bulk` is a single
 * string without a list around it.
 */
export type AggregateType = 'array' | 'map' | 'set' | 'scores' | 'nullable' | 'bulk';

/**
 * A list whose elements are encoded as RESP2 while they are added. Copying stored bytes is several
 * times faster than creating a string for each element. Scripts accept only a list of strings.
 */
export class EncodedList {
  type: AggregateType;
  /** Number of elements. */
  count = 0;
  readonly wire = new WireBuffer();

  constructor(type: AggregateType = 'array') {
    this.type = type;
  }

  /** The caller writes exactly one element to the returned buffer. */
  addElement(): WireBuffer {
    this.count++;
    return this.wire;
  }

  addCell(cell: string | ByteSpan): void {
    this.addElement().writeBulk(cell);
  }

  /** Only for an array of strings. */
  addNull(): void {
    this.type = 'nullable';
    this.addElement().writeRaw(NIL_BULK);
  }
}

export const OK = new SimpleString('OK');
export const QUEUED = new SimpleString('QUEUED');
export const PONG = new SimpleString('PONG');
export const NULL_ARRAY = new NullArray();
