// Reads and writes commands in the log, as RESP arrays of bulk strings. They were validated before
// they were logged, so invalid bytes mean undetected corruption and fail an assertion.

import { assert } from '../../base/assert.js';
import { latin1, putLatin1 } from '../../base/text/latin1.js';

/** One command of a payload. */
export interface RequestView {
  /** Arguments as latin1, the name first. */
  readonly args: string[];
  /** Offset of the next command. */
  readonly end: number;
}

const STAR = 42;
const DOLLAR = 36;
const CR = 13;
/** Limits on the arguments that are compared with those of the previous command. */
const SHARED_ARGUMENTS_MAX = 32;
const SHARED_BYTES_MAX = 64;
/** Bounds the time that `hasArgumentOf` spends on a pipeline of small commands. */
const SEARCHED_HEADERS_MAX = 1024;

/** Reads the command at `offset` of a payload of well-formed commands. */
export function nextCommand(payload: Buffer, offset: number): RequestView {
  const reader = new CommandReader(payload);
  reader.at = offset;
  return { args: reader.next(), end: reader.at };
}

/** True if one of the first arguments in a payload has at least `bytes` bytes. */
export function hasArgumentOf(payload: Uint8Array, bytes: number): boolean {
  let at = 0;
  for (let left = SEARCHED_HEADERS_MAX; left > 0 && at + bytes < payload.length; left--) {
    const isArgument = payload[at] === DOLLAR;
    let length = 0;
    while (++at < payload.length && payload[at] !== CR) length = length * 10 + (payload[at]! - 48);
    if (isArgument && length >= bytes) return true;
    at += isArgument ? length + 4 : 2;
  }
  return false;
}

/**
 * Reads the commands of one payload. Adjacent commands often repeat arguments: the name, a script's
 * SHA1, a key, fields and options. They then share those strings, which also speeds up lookups.
 */
export class CommandReader {
  readonly payload: Buffer;
  /** The offset of the next command. */
  at = 0;
  #previous: readonly string[] = [];
  /** The offsets of the previous command's arguments. */
  readonly #starts: number[] = [];

  constructor(bytes: Uint8Array) {
    this.payload = Buffer.isBuffer(bytes)
      ? bytes
      : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  }

  next(): string[] {
    const { payload } = this;
    let { at } = this;
    assert(payload[at] === STAR, 'a command starts with *');
    let count = 0;
    for (let c = payload[++at]!; c !== CR; c = payload[++at]!) count = count * 10 + (c - 48);
    assert(count > 0 && count <= payload.length, 'a command has arguments');
    at += 2;
    const args: string[] = new Array(count);
    for (let i = 0; i < count; i++) {
      assert(payload[at] === DOLLAR, 'an argument starts with $');
      let length = 0;
      for (let c = payload[++at]!; c !== CR; c = payload[++at]!) length = length * 10 + (c - 48);
      at += 2;
      assert(at + length + 2 <= payload.length, 'an argument lies within the payload');
      args[i] = this.#repeats(i, at, length)
        ? this.#previous[i]!
        : latin1(payload, at, at + length);
      if (i < SHARED_ARGUMENTS_MAX) this.#starts[i] = at;
      at += length + 2;
    }
    this.#previous = args;
    this.at = at;
    return args;
  }

  /** Whether the bytes at `start` equal argument `i` of the previous command. */
  #repeats(i: number, start: number, length: number): boolean {
    const previous = this.#previous;
    if (i >= previous.length || i >= SHARED_ARGUMENTS_MAX) return false;
    if (length > SHARED_BYTES_MAX || length !== previous[i]!.length) return false;
    const { payload } = this;
    const other = this.#starts[i]!;
    // Keys tend to differ at their end.
    let left = length - 1;
    while (left >= 0 && payload[start + left] === payload[other + left]) left--;
    return left < 0;
  }
}

/** Encodes a command as a RESP array of bulk strings. */
export function encodeCommand(args: readonly string[]): Buffer {
  let size = headerSize(args.length);
  for (const arg of args) size += headerSize(arg.length) + arg.length + 2;
  const bytes = Buffer.allocUnsafe(size);
  let at = bytes.latin1Write(`*${args.length}\r\n`, 0);
  for (const arg of args) {
    const header = `$${arg.length}\r\n`;
    putLatin1(bytes, at, header);
    at += header.length;
    putLatin1(bytes, at, arg);
    at += arg.length;
    bytes[at++] = CR;
    bytes[at++] = 10;
  }
  assert(at === size, 'encoded command must match its computed size');
  return bytes;
}

/** Bytes of `*n\r\n` or `$n\r\n`. */
function headerSize(n: number): number {
  let digits = 1;
  for (let bound = 10; n >= bound; bound *= 10) digits++;
  return digits + 3;
}
