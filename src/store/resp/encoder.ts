// Encodes replies for RESP2 or RESP3 (https://redis.io/docs/reference/protocol-spec). The result is
// a latin1 string: the caller joins the replies of a turn and writes them to the socket at once.
// Throws only a RangeError, when the text would exceed V8's longest string.

import { formatDouble } from '../../base/numbers.js';
import {
  AttributedReply,
  BigNumberReply,
  DoubleReply,
  EncodedList,
  EntriesReply,
  ErrorReply,
  ItemsReply,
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

export type Protocol = 2 | 3;

/**
 * Up to this many elements are appended with `+`. More are written as bytes, since V8 would keep a
 * string object for each of them, which takes several times as long.
 */
const CONCAT_ITEMS_MAX = 16;
/** Lists with at least this many elements are encoded as buffers instead of one string. */
const LONG_LIST_ITEMS = 10_000;
/** Size of the scratch buffer for encoding long lists. */
const SCRATCH_BYTES = 64 * 1024;
const scratch = Buffer.allocUnsafeSlow(SCRATCH_BYTES);
/** Longer elements bypass the scratch buffer. */
const SCRATCH_ITEM_BYTES_MAX = 4096;
/** Shorter texts are copied in JavaScript, since a call into C++ costs more. */
const JS_COPY_LENGTH_MAX = 48;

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
  if (reply instanceof EncodedList) {
    return headerOf(reply, protocol) + reply.encoded.map((part) => part.latin1Slice()).join('');
  }
  return encodeReply(reply, protocol);
}

function headerOf({ type, count }: EncodedList, protocol: Protocol): string {
  if (protocol === 2 || type === 'array') return `*${count}\r\n`;
  return type === 'map' ? `%${count >> 1}\r\n` : `~${count}\r\n`;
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
  return encodeMany(items, protocol);
}

function encodeMany(items: readonly Reply[], protocol: Protocol): string {
  const parts: string[] = [];
  writeItems(items, protocol, (part) => {
    parts.push(typeof part === 'string' ? part : part.latin1Slice());
  });
  return parts.join('');
}

/**
 * Encodes a long list as buffers, because joining it into a string would double the time. Returns
 * null for other replies; use encodeReply() for those.
 */
export function encodeLongList(reply: Reply, protocol: Protocol): Buffer[] | null {
  if (reply instanceof EncodedList) {
    if (reply.count < LONG_LIST_ITEMS) return null;
    return [Buffer.from(headerOf(reply, protocol)), ...reply.encoded];
  }
  // In RESP2 these are flat lists too.
  const items = reply instanceof ItemsReply && protocol === 2 ? reply.items : reply;
  if (!Array.isArray(items) || items.length < LONG_LIST_ITEMS) return null;
  const parts: Buffer[] = [Buffer.from(`*${items.length}\r\n`)];
  writeItems(items, protocol, (part) => {
    parts.push(typeof part === 'string' ? Buffer.from(part, 'latin1') : Buffer.from(part));
  });
  return parts;
}

/**
 * Passes each encoded part to `take`; a Buffer is valid only during the call. The scratch buffer is
 * flushed before a nested list, which may need it too.
 */
function writeItems(
  items: readonly Reply[],
  protocol: Protocol,
  take: (part: string | Buffer) => void,
): void {
  let at = 0;
  for (let i = 0; i < items.length; i++) {
    const item = items[i]!;
    const isCopied = fitsScratch(item);
    if (at > 0 && (!isCopied || at > SCRATCH_BYTES - SCRATCH_ITEM_BYTES_MAX - 16)) {
      take(scratch.subarray(0, at));
      at = 0;
    }
    if (!isCopied) {
      take(encodeReply(item, protocol));
    } else if (typeof item === 'string') {
      at = putText(item, putBulkHeader(item.length, at));
      scratch[at++] = 13;
      scratch[at++] = 10;
    } else {
      at = putText(encodeReply(item, protocol), at);
    }
  }
  take(scratch.subarray(0, at));
}

/** True for a scalar reply that is short enough to copy into the scratch buffer. */
function fitsScratch(item: Reply): boolean {
  if (typeof item === 'string') return item.length <= SCRATCH_ITEM_BYTES_MAX;
  if (typeof item !== 'object' || item === null) return true;
  // The reply to EXEC may contain a million simple strings.
  return item instanceof SimpleString && item.text.length <= SCRATCH_ITEM_BYTES_MAX;
}

/** Returns where the header ends. */
function putBulkHeader(length: number, at: number): number {
  if (length > 99) return putText(BULK_HEADERS[length] ?? `$${length}\r\n`, at);
  let end = at;
  scratch[end++] = 36;
  if (length > 9) scratch[end++] = 48 + Math.floor(length / 10);
  scratch[end++] = 48 + (length % 10);
  scratch[end++] = 13;
  scratch[end++] = 10;
  return end;
}

/** Returns where the text ends. */
function putText(text: string, at: number): number {
  const length = text.length;
  if (length > JS_COPY_LENGTH_MAX) return at + scratch.latin1Write(text, at);
  for (let i = 0; i < length; i++) scratch[at + i] = text.charCodeAt(i);
  return at + length;
}
