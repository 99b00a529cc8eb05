// Latin1 text as bytes. Short texts are copied in JavaScript, since a call into C++ costs more.

/** The longest string that JavaScript can hold: 24 bytes less than the 512 MB of Redis. */
export const STRING_BYTES_MAX = 2 ** 29 - 24;

/** The bytes [start, end) of an existing buffer. */
export interface ByteSpan {
  bytes: Buffer;
  start: number;
  end: number;
}

/** Texts up to this length are copied in JavaScript. */
const LOOP_WRITE_MAX = 24;

/** Up to this length, fromCharCode is twice as fast as a native call. */
const UNROLLED_DECODE_MAX = 16;
const { fromCharCode } = String;

/** Bytes [start, end) as text. */
export function latin1(bytes: Buffer, start: number, end: number): string {
  const length = end - start;
  if (length > UNROLLED_DECODE_MAX) return bytes.latin1Slice(start, end);
  return length === 0 ? '' : decodeUnrolled(bytes, start, length);
}

/** Unrolled, because building an array of codes would take twice as long. */
function decodeUnrolled(bytes: Buffer, at: number, length: number): string {
  const a = bytes[at]!;
  if (length === 1) return fromCharCode(a);
  const b = bytes[at + 1]!;
  if (length === 2) return fromCharCode(a, b);
  const c = bytes[at + 2]!;
  if (length === 3) return fromCharCode(a, b, c);
  const d = bytes[at + 3]!;
  if (length === 4) return fromCharCode(a, b, c, d);
  const e = bytes[at + 4]!;
  if (length === 5) return fromCharCode(a, b, c, d, e);
  const f = bytes[at + 5]!;
  if (length === 6) return fromCharCode(a, b, c, d, e, f);
  const g = bytes[at + 6]!;
  if (length === 7) return fromCharCode(a, b, c, d, e, f, g);
  const h = bytes[at + 7]!;
  if (length === 8) return fromCharCode(a, b, c, d, e, f, g, h);
  const i = bytes[at + 8]!;
  if (length === 9) return fromCharCode(a, b, c, d, e, f, g, h, i);
  const j = bytes[at + 9]!;
  if (length === 10) return fromCharCode(a, b, c, d, e, f, g, h, i, j);
  const k = bytes[at + 10]!;
  if (length === 11) return fromCharCode(a, b, c, d, e, f, g, h, i, j, k);
  const l = bytes[at + 11]!;
  if (length === 12) return fromCharCode(a, b, c, d, e, f, g, h, i, j, k, l);
  const m = bytes[at + 12]!;
  if (length === 13) return fromCharCode(a, b, c, d, e, f, g, h, i, j, k, l, m);
  const n = bytes[at + 13]!;
  if (length === 14) return fromCharCode(a, b, c, d, e, f, g, h, i, j, k, l, m, n);
  const o = bytes[at + 14]!;
  if (length === 15) return fromCharCode(a, b, c, d, e, f, g, h, i, j, k, l, m, n, o);
  const p = bytes[at + 15]!;
  return fromCharCode(a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p);
}

/** Writes text at an offset. There must be room for all of it. */
export function putLatin1(bytes: Buffer, at: number, text: string): void {
  const { length } = text;
  if (length > LOOP_WRITE_MAX) bytes.latin1Write(text, at, length);
  else for (let i = 0; i < length; i++) bytes[at + i] = text.charCodeAt(i);
}

/** Larger integers are written in two parts, each of which fits 32 bits. */
const LOW_DIGITS = 9;
const LOW_LIMIT = 10 ** LOW_DIGITS;

/** The length of a safe integer in decimal. */
export function integerLength(value: number): number {
  const size = Math.abs(value);
  let length = value < 0 ? 2 : 1;
  for (let bound = 10; size >= bound; bound *= 10) length++;
  return length;
}

/** Writes an int64 in decimal, which takes up to 20 bytes. Returns the end offset. */
export function putInteger(bytes: Buffer, at: number, value: number | bigint): number {
  if (typeof value === 'bigint') return at + bytes.latin1Write(String(value), at);
  if (value < 0) bytes[at] = 45;
  const start = value < 0 ? at + 1 : at;
  const size = Math.abs(value);
  if (size < LOW_LIMIT) return putDigits(bytes, start, size | 0, 1);
  const high = Math.floor(size / LOW_LIMIT);
  const middle = putDigits(bytes, start, high | 0, 1);
  return putDigits(bytes, middle, (size - high * LOW_LIMIT) | 0, LOW_DIGITS);
}

/** Writes a value below 10^9, padded with zeros to `width` digits. */
export function putDigits(bytes: Buffer, at: number, value: number, width: number): number {
  let count = 1;
  for (let bound = 10; value >= bound; bound *= 10) count++;
  const end = at + Math.max(count, width);
  for (let place = end - 1, rest = value; place >= at; place--, rest = (rest / 10) | 0) {
    bytes[place] = 48 + (rest % 10);
  }
  return end;
}

/** Up to this size a loop beats the native copy, which first allocates a view. */
const LOOP_COPY_MAX = 64;

/** Copies from[start, end) to an offset. The two must not overlap unless they are the same. */
export function copyBytes(from: Buffer, start: number, end: number, to: Buffer, at: number): void {
  const length = end - start;
  if (length > LOOP_COPY_MAX) from.copy(to, at, start, end);
  else for (let i = 0; i < length; i++) to[at + i] = from[start + i]!;
}

const dataViewCache = new WeakMap<Buffer, DataView>();

/** A cached view. Use it only for a few long-lived buffers. */
export function viewOf(bytes: Buffer): DataView {
  let view = dataViewCache.get(bytes);
  if (view === undefined) {
    view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    dataViewCache.set(bytes, view);
  }
  return view;
}

/** Above this size a native copy is faster. */
const DATA_VIEW_COPY_MAX = 256;

/** Like copyBytes, but optimized for many small copies between the same two buffers. */
export function copyPiece(from: Buffer, start: number, end: number, to: Buffer, at: number): void {
  if (end - start > DATA_VIEW_COPY_MAX) {
    from.copy(to, at, start, end);
    return;
  }
  const source = viewOf(from);
  const target = viewOf(to);
  const shift = at - start;
  let i = start;
  for (; i + 4 <= end; i += 4) target.setInt32(i + shift, source.getInt32(i));
  for (; i < end; i++) to[i + shift] = from[i]!;
}

/** Compares two short ranges of one buffer without allocating. */
export function rangesEqual(bytes: Buffer, one: number, other: number, length: number): boolean {
  const view = viewOf(bytes);
  let i = 0;
  while (i + 4 <= length && view.getInt32(one + i, true) === view.getInt32(other + i, true)) i += 4;
  while (i < length && bytes[one + i] === bytes[other + i]) i++;
  return i === length;
}
