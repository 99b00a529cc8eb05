// Encodes replies for RESP2 or RESP3 (https://redis.io/docs/reference/protocol-spec). The result is
// a latin1 string: the caller joins the replies of a turn and writes them to the socket at once.
// Throws only a RangeError, when the text would exceed V8's longest string.

import { type ByteSpan, STRING_BYTES_MAX } from '../../base/text/latin1.js';
import { formatDouble } from '../../base/text/numbers.js';
import {
  AttributedReply,
  BigNumberReply,
  DoubleReply,
  EncodedList,
  EntriesReply,
  ErrorReply,
  ItemsReply,
  LONG_REPLY_BYTES,
  MapReply,
  NullArray,
  OK,
  PairsReply,
  PushReply,
  type Reply,
  SetReply,
  SeveralReplies,
  SimpleString,
  type SpecialReply,
  VerbatimReply,
} from './reply.js';
import { visitBulks, WIRE_CHUNK_BYTES, WireBuffer } from './wire-buffer.js';

export type Protocol = 2 | 3;

/**
 * Up to this many elements are appended with `+`. More are written as bytes, since V8 would keep a
 * string object for each of them, which takes several times as long.
 */
const CONCAT_ITEMS_MAX = 16;
/** Lists with at least this many elements are encoded as buffers instead of one string. */
const LONG_LIST_ITEMS = 10_000;

const COMMA = 44;

const CACHED_HEADERS = 1024;
const BULK_HEADERS: readonly string[] = precomputeHeaders('$');
const ARRAY_HEADERS: readonly string[] = precomputeHeaders('*');
const INTEGER_REPLIES: readonly string[] = precomputeHeaders(':');

function precomputeHeaders(mark: string): string[] {
  return Array.from({ length: CACHED_HEADERS }, (_, n) => `${mark}${n}\r\n`);
}

/** The bytes of one reply as latin1 text. Linear in the size of the reply. */
export function encodeReply(reply: Reply, protocol: Protocol): string {
  if (typeof reply === 'string') return encodeBulk(reply);
  if (typeof reply === 'number') return encodeInteger(reply);
  if (reply === null) return protocol === 2 ? '$-1\r\n' : '_\r\n';
  if (typeof reply === 'object') {
    if (reply === OK) return '+OK\r\n';
    if (reply instanceof EncodedList) {
      return headerOf(reply, protocol) + elementsOf(reply, protocol).toText();
    }
    if (reply instanceof SimpleString) return `+${reply.text}\r\n`;
    if (reply instanceof ErrorReply) return encodeError(reply.text);
    if (isArray(reply)) return encodeList('*', ARRAY_HEADERS, reply, protocol);
    return encodeSpecial(reply, protocol);
  }
  if (typeof reply === 'boolean') return encodeBoolean(reply, protocol);
  return `:${reply}\r\n`;
}

export function encodeBulk(text: string): string {
  const length = text.length;
  const header = length < CACHED_HEADERS ? BULK_HEADERS[length]! : `$${length}\r\n`;
  return `${header}${text}\r\n`;
}

function encodeInteger(value: number): string {
  if (value >= 0 && value < CACHED_HEADERS && Number.isInteger(value))
    return INTEGER_REPLIES[value]!;
  return `:${value}\r\n`;
}

function encodeBoolean(value: boolean, protocol: Protocol): string {
  if (protocol === 3) return value ? '#t\r\n' : '#f\r\n';
  return value ? ':1\r\n' : ':0\r\n';
}

/** An error is one line; text from a client may contain line breaks. */
function encodeError(text: string): string {
  const clean = text.includes('\r') || text.includes('\n') ? text.replace(/[\r\n]/g, ' ') : text;
  return `-${clean}\r\n`;
}

function isArray(reply: readonly Reply[] | SpecialReply): reply is readonly Reply[] {
  return Array.isArray(reply);
}

function encodeSpecial(reply: SpecialReply, protocol: Protocol): string {
  if (reply instanceof DoubleReply) return encodeDouble(reply, protocol);
  if (reply instanceof NullArray) return protocol === 2 ? '*-1\r\n' : '_\r\n';
  if (reply instanceof MapReply) return encodeMap(reply.items, protocol);
  if (reply instanceof EntriesReply) {
    return encodeMap(protocol === 2 ? reply.items : reply.flat, protocol);
  }
  if (reply instanceof SetReply) {
    return encodeList(protocol === 2 ? '*' : '~', null, reply.items, protocol);
  }
  if (reply instanceof PairsReply) return encodePairs(reply.items, protocol);
  if (reply instanceof PushReply) {
    return encodeList(protocol === 2 ? '*' : '>', null, reply.items, protocol);
  }
  if (reply instanceof VerbatimReply) return encodeVerbatim(reply, protocol);
  if (reply instanceof BigNumberReply) {
    return protocol === 2 ? encodeBulk(reply.digits) : `(${reply.digits}\r\n`;
  }
  if (reply instanceof AttributedReply) return encodeAttributed(reply, protocol);
  if (reply instanceof SeveralReplies) return encodeItems(reply.replies, protocol);
  return encodeReply(reply, protocol);
}

export function headerOf({ type, count }: EncodedList, protocol: Protocol): string {
  if (type === 'bulk') return '';
  if (protocol === 3) {
    if (type === 'map') return `%${count >> 1}\r\n`;
    if (type === 'set') return `~${count}\r\n`;
    if (type === 'scores') return `*${count >> 1}\r\n`;
  }
  return count < CACHED_HEADERS ? ARRAY_HEADERS[count]! : `*${count}\r\n`;
}

export function elementsOf(list: EncodedList, protocol: Protocol): WireBuffer {
  const differs = protocol === 3 && (list.type === 'scores' || list.type === 'nullable');
  return differs ? convertToResp3(list) : list.wire;
}

/** Re-encodes a flat list of bulk strings with RESP3's nulls, doubles and nested pairs. */
function convertToResp3({ type, wire }: EncodedList): WireBuffer {
  const converted = new WireBuffer();
  let index = 0;
  const convert = (bulk: ByteSpan | null): void => {
    if (bulk === null) {
      converted.writeRaw('_\r\n');
    } else if (type === 'scores' && index % 2 === 1) {
      converted.writeLine(COMMA, bulk);
    } else {
      if (type === 'scores') converted.writeArrayHeader(2);
      converted.writeBulk(bulk);
    }
    index++;
  };
  for (const bytes of wire.wholeBulks()) visitBulks(bytes, convert);
  return converted;
}

function encodeDouble({ value, text }: DoubleReply, protocol: Protocol): string {
  const digits = text ?? formatDouble(value);
  return protocol === 2 ? encodeBulk(digits) : `,${digits}\r\n`;
}

function encodeVerbatim(reply: VerbatimReply, protocol: Protocol): string {
  if (protocol === 2) return encodeBulk(reply.text);
  return `=${reply.text.length + 4}\r\n${reply.format}:${reply.text}\r\n`;
}

function encodeAttributed({ attributes, reply }: AttributedReply, protocol: Protocol): string {
  const text = encodeReply(reply, protocol);
  if (protocol === 2) return text;
  return `|${attributes.length >> 1}\r\n${encodeItems(attributes, protocol)}${text}`;
}

function encodeMap(items: readonly Reply[], protocol: Protocol): string {
  if (protocol === 2) return encodeList('*', ARRAY_HEADERS, items, protocol);
  return `%${items.length >> 1}\r\n${encodeItems(items, protocol)}`;
}

function encodePairs(items: readonly Reply[], protocol: Protocol): string {
  if (protocol === 2) return encodeList('*', ARRAY_HEADERS, items, protocol);
  const parts: string[] = [`*${items.length >> 1}\r\n`];
  for (let i = 0; i + 1 < items.length; i += 2) {
    parts.push('*2\r\n', encodeReply(items[i]!, protocol), encodeReply(items[i + 1]!, protocol));
  }
  return parts.join('');
}

function encodeList(
  mark: string,
  ready: readonly string[] | null,
  items: readonly Reply[],
  protocol: Protocol,
): string {
  const count = items.length;
  const header = ready !== null && count < CACHED_HEADERS ? ready[count]! : `${mark}${count}\r\n`;
  return header + encodeItems(items, protocol);
}

function encodeItems(items: readonly Reply[], protocol: Protocol): string {
  const count = items.length;
  if (count <= CONCAT_ITEMS_MAX) {
    let text = '';
    for (let i = 0; i < count; i++) text += encodeReply(items[i]!, protocol);
    return text;
  }
  return writeItems(items, protocol).toText();
}

/**
 * Encodes a long reply as buffers, because joining it into a string would double the time and
 * triple the memory. Returns null for other replies; use encodeReply() for those.
 */
export function encodeLongReply(reply: Reply, protocol: Protocol): Buffer[] | null {
  const bytesMin = reply instanceof EncodedList ? WIRE_CHUNK_BYTES : LONG_REPLY_BYTES;
  if (roughBytesOf(reply, bytesMin) < bytesMin) return null;
  const wire = new WireBuffer();
  writeReply(wire, reply, protocol);
  // A few references to one huge string must not become that many copies.
  if (wire.length > STRING_BYTES_MAX && countOf(reply) < LONG_LIST_ITEMS) return null;
  return wire.toBuffers();
}

function itemsOf(reply: Reply): readonly Reply[] | null {
  if (Array.isArray(reply)) return reply;
  return reply instanceof ItemsReply ? reply.items : null;
}

function countOf(reply: Reply): number {
  return reply instanceof EncodedList ? reply.count : (itemsOf(reply)?.length ?? 0);
}

/** The size of a request. Every read needs it, so it is a flat loop that V8 can inline. */
export function encodedRequestBytes(args: readonly string[]): number {
  let bytes = headerBytes(args.length);
  for (let i = 0; i < args.length; i++) bytes += bulkBytes(args[i]!);
  return bytes;
}

/** The size of a reply in RESP2. Strings and lists are not encoded for it. */
export function encodedBytes(reply: Reply): number {
  if (typeof reply === 'string') return bulkBytes(reply);
  if (reply === null || reply === OK) return 5;
  return otherReplyBytes(reply);
}

function otherReplyBytes(reply: Reply): number {
  if (reply instanceof EncodedList) return headerOf(reply, 2).length + reply.wire.length;
  const items = itemsOf(reply);
  if (items === null) return encodeReply(reply, 2).length;
  let bytes = headerBytes(items.length);
  for (let i = 0; i < items.length; i++) bytes += encodedBytes(items[i]!);
  return bytes;
}

function bulkBytes(text: string): number {
  return headerBytes(text.length) + text.length + 2;
}

function headerBytes(count: number): number {
  let bytes = 4;
  for (let bound = 10; bound <= count; bound *= 10) bytes++;
  return bytes;
}

/** Stops counting at `enough`. */
function roughBytesOf(reply: Reply, enough: number): number {
  if (typeof reply === 'string') return reply.length;
  if (reply instanceof EncodedList) return reply.wire.length;
  const items = itemsOf(reply);
  if (items === null) return 0;
  let bytes = items.length * (LONG_REPLY_BYTES / LONG_LIST_ITEMS);
  for (let i = 0; i < items.length && bytes < enough; i++)
    bytes += roughBytesOf(items[i]!, enough - bytes);
  return bytes;
}

function writeReply(wire: WireBuffer, reply: Reply, protocol: Protocol): void {
  if (typeof reply === 'string') {
    wire.writeBulk(reply);
  } else if (reply instanceof EncodedList) {
    wire.writeRaw(headerOf(reply, protocol));
    wire.writeAll(elementsOf(reply, protocol));
  } else if (protocol === 3 && reply instanceof ItemsReply) {
    writeResp3Aggregate(wire, reply);
  } else {
    const items = itemsOf(reply);
    if (items === null) wire.writeRaw(encodeReply(reply, protocol));
    else wire.writeArrayHeader(items.length);
    for (const item of items ?? []) writeReply(wire, item, protocol);
  }
}

function writeResp3Aggregate(wire: WireBuffer, reply: ItemsReply): void {
  const items = reply instanceof EntriesReply ? reply.flat : reply.items;
  const nestsPairs = reply instanceof PairsReply;
  if (reply instanceof SetReply) wire.writeRaw(`~${items.length}\r\n`);
  else if (reply instanceof PushReply) wire.writeRaw(`>${items.length}\r\n`);
  else wire.writeRaw(`${nestsPairs ? '*' : '%'}${items.length >> 1}\r\n`);
  for (let i = 0; i < items.length; i++) {
    if (nestsPairs && i % 2 === 0) wire.writeArrayHeader(2);
    writeReply(wire, items[i]!, 3);
  }
}

function writeItems(items: readonly Reply[], protocol: Protocol): WireBuffer {
  const wire = new WireBuffer();
  for (const item of items) {
    if (typeof item === 'string') wire.writeBulk(item);
    else wire.writeRaw(encodeReply(item, protocol));
  }
  return wire;
}
