// Collects RESP bytes. All instances write into one scratch buffer, which stays in the CPU cache,
// so a reply of ordinary size allocates nothing but its final string. An instance that starts to
// write first saves the bytes of the previous one, so instances can be nested or interleaved.

import { type ByteSpan, copyBytes, putInteger, putLatin1, viewOf } from '../../base/text/latin1.js';

export const WIRE_CHUNK_BYTES = 64 * 1024;
/** A longer string becomes a chunk of its own. */
const COPIED_BYTES_MAX = 16 * 1024;
/** Room for a header with an int64, and for a line end. */
const FRAMING_BYTES = 32;
/** Above this size a native copy is faster than copying 32-bit words. */
const WORD_COPY_BYTES_MAX = 192;
/** A smaller source is not worth a view, and `source` must not keep a larger one alive. */
const SOURCE_BYTES_MIN = 128;
const SOURCE_BYTES_MAX = 2 * 1024 * 1024;
/** Sources of this size, such as key pages, are few enough to cache their views. */
const CACHED_SOURCE_BYTES_MIN = 128 * 1024;

export const NIL_BULK = '$-1\r\n';
const DOLLAR = 36;
const STAR = 42;
const COLON = 58;
const MINUS = 45;
const CR = 13;
const CRLF = 0x0a0d;

interface WireChunk {
  data: string | Buffer;
}

const scratch = Buffer.allocUnsafeSlow(WIRE_CHUNK_BYTES);
const scratchView = viewOf(scratch);
/** The chunk whose data is still in `scratch`, and the length of that data. */
const open: { chunk: WireChunk | null; end: number } = { chunk: null, end: 0 };
/** The buffer that was last copied from. */
const source: { bytes: Buffer; view: DataView } = { bytes: scratch, view: scratchView };
const NO_CHUNK: WireChunk = { data: '' };

export class WireBuffer {
  #chunks: WireChunk[] = [];
  #lastOpened = NO_CHUNK;

  get length(): number {
    let length = open.chunk === this.#lastOpened ? open.end : 0;
    for (const { data } of this.#chunks) length += data.length;
    return length;
  }

  /** Throws a RangeError if the text would exceed V8's longest string. */
  toText(): string {
    this.#finishChunk();
    let text = '';
    for (const { data } of this.#chunks)
      text += typeof data === 'string' ? data : data.latin1Slice();
    return text;
  }

  /** Empties this buffer into the target, which must have room for all bytes. */
  moveTo(target: Buffer, start: number): void {
    let at = start;
    for (const chunk of this.#chunks) {
      const { data } = chunk;
      if (chunk === open.chunk) at += scratch.copy(target, at, 0, open.end);
      else at += typeof data === 'string' ? target.latin1Write(data, at) : data.copy(target, at);
    }
    if (open.chunk === this.#lastOpened) open.chunk = null;
    this.#chunks = [];
  }

  toBuffers(): Buffer[] {
    this.#finishChunk();
    return this.#chunks.map(({ data }) =>
      typeof data === 'string' ? Buffer.from(data, 'latin1') : data,
    );
  }

  /** For a flat list of bulk strings: its bytes, in parts that split no bulk string. */
  *wholeBulks(): IterableIterator<Buffer> {
    const parts = this.toBuffers();
    let from = 0;
    for (let to = 1; to <= parts.length; to++) {
      // A long bulk string is a chunk of its own, and the next chunk starts with its line end.
      if (parts[to]?.[0] === CR || parts[to + 1]?.[0] === CR) continue;
      yield to - from === 1 ? parts[from]! : Buffer.concat(parts.slice(from, to));
      from = to;
    }
  }

  /** Appends the bytes of another buffer, and shares its large chunks. */
  writeAll(other: WireBuffer): void {
    other.#finishChunk();
    for (const { data } of other.#chunks) {
      if (typeof data === 'string') this.writeRaw(data);
      else this.#addChunk(data);
    }
  }

  /** Writes text that is already encoded. */
  writeRaw(text: string): void {
    if (text.length > COPIED_BYTES_MAX) {
      this.#addChunk(text);
      return;
    }
    const at = this.#reserve(text.length);
    putLatin1(scratch, at, text);
    open.end = at + text.length;
  }

  /** Writes a line of a type marker and a few bytes. */
  writeLine(marker: number, { bytes, start, end }: ByteSpan): void {
    const at = this.#reserve(end - start);
    scratch[at] = marker;
    copyBytes(bytes, start, end, scratch, at + 1);
    open.end = endLine(at + 1 + end - start);
  }

  writeArrayHeader(count: number): void {
    open.end = putHeader(this.#reserve(0), STAR, count);
  }

  writeInteger(value: number): void {
    open.end = putHeader(this.#reserve(0), COLON, value);
  }

  writeBulk(cell: string | ByteSpan): void {
    if (typeof cell === 'string') this.#writeBulkText(cell);
    else this.writeBulkBytes(cell.bytes, cell.start, cell.end);
  }

  writeBulkBytes(bytes: Buffer, start: number, end: number): void {
    const length = end - start;
    if (length > COPIED_BYTES_MAX) {
      this.#writeLongBulk(Buffer.from(bytes.subarray(start, end)));
      return;
    }
    const at = putHeader(this.#reserve(length), DOLLAR, length);
    if (
      length >= 4 &&
      length <= WORD_COPY_BYTES_MAX &&
      (bytes === source.bytes || useSource(bytes))
    ) {
      copyWords(start, length, at);
    } else {
      copyBytes(bytes, start, end, scratch, at);
    }
    open.end = endLine(at + length);
  }

  #writeBulkText(text: string): void {
    const { length } = text;
    if (length > COPIED_BYTES_MAX) {
      this.#writeLongBulk(text);
      return;
    }
    const at = putHeader(this.#reserve(length), DOLLAR, length);
    putLatin1(scratch, at, text);
    open.end = endLine(at + length);
  }

  #writeLongBulk(data: string | Buffer): void {
    this.writeRaw(`$${data.length}\r\n`);
    this.#addChunk(data);
    this.writeRaw('\r\n');
  }

  #addChunk(data: string | Buffer): void {
    this.#finishChunk();
    this.#chunks.push({ data });
  }

  /** Returns the offset in `scratch` at which this many bytes and their framing fit. */
  #reserve(bytes: number): number {
    if (open.chunk !== this.#lastOpened || open.end + bytes > WIRE_CHUNK_BYTES - FRAMING_BYTES) {
      this.#openChunk();
    }
    return open.end;
  }

  #finishChunk(): void {
    if (open.chunk === this.#lastOpened) closeChunk();
  }

  #openChunk(): void {
    // Full chunks stay off the heap, where the garbage collector would copy them.
    if (open.chunk === this.#lastOpened)
      open.chunk.data = Buffer.from(scratch.subarray(0, open.end));
    else closeChunk();
    this.#lastOpened = { data: '' };
    this.#chunks.push(this.#lastOpened);
    open.chunk = this.#lastOpened;
    open.end = 0;
  }
}

/** Visits consecutive RESP2 bulk strings. The span is null for a nil, and is reused. */
export function visitBulks(
  bytes: Buffer,
  visit: (bulk: ByteSpan | null, index: number) => void,
): void {
  const span = { bytes, start: 0, end: 0 };
  for (let index = 0, at = 0; at < bytes.length; index++) {
    if (bytes[at + 1] === MINUS) {
      at += NIL_BULK.length;
      visit(null, index);
      continue;
    }
    let length = 0;
    while (bytes[++at] !== CR) length = 10 * length + bytes[at]! - 48;
    span.start = at + 2;
    span.end = span.start + length;
    at = span.end + 2;
    visit(span, index);
  }
}

function closeChunk(): void {
  if (open.chunk === null) return;
  open.chunk.data = scratch.latin1Slice(0, open.end);
  open.chunk = null;
}

/** Makes `bytes` the source of `copyWords`, unless its size is unsuitable. */
function useSource(bytes: Buffer): boolean {
  const { length } = bytes;
  if (length < SOURCE_BYTES_MIN || length > SOURCE_BYTES_MAX) return false;
  source.bytes = bytes;
  source.view =
    length < CACHED_SOURCE_BYTES_MIN
      ? new DataView(bytes.buffer, bytes.byteOffset, length)
      : viewOf(bytes);
  return true;
}

/** Copies at least four bytes. The last word may overlap the one before it. */
function copyWords(start: number, length: number, at: number): void {
  const { view } = source;
  const last = length - 4;
  for (let i = 0; i < last; i += 4)
    scratchView.setInt32(at + i, view.getInt32(start + i, true), true);
  scratchView.setInt32(at + last, view.getInt32(start + last, true), true);
}

/** Writes a line of a type marker and an integer. Returns its end. */
function putHeader(at: number, marker: number, value: number): number {
  scratch[at] = marker;
  if (value < 0 || value > 99) return endLine(putInteger(scratch, at + 1, value));
  if (value < 10) {
    scratch[at + 1] = 48 + value;
    return endLine(at + 2);
  }
  const tens = (value / 10) | 0;
  scratch[at + 1] = 48 + tens;
  scratch[at + 2] = 48 + value - 10 * tens;
  return endLine(at + 3);
}

function endLine(at: number): number {
  scratchView.setUint16(at, CRLF, true);
  return at + 2;
}
