// Reads and writes commands in the log, as RESP arrays of bulk strings. They were validated before
// they were logged, so invalid bytes mean undetected corruption and fail an assertion.

import { assert } from '../../base/assert.js';
import { latin1, putLatin1 } from '../../base/latin1.js';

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
const SHA1_DIGITS = 40;

/** Reads the command at `offset` of a payload of well-formed commands. */
export function nextCommand(payload: Buffer, offset: number): RequestView {
  assert(payload[offset] === STAR, 'a command starts with *');
  let at = offset + 1;
  let count = 0;
  for (let c = payload[at]!; c !== CR; c = payload[++at]!) count = count * 10 + (c - 48);
  assert(count > 0 && count <= payload.length, 'a command has arguments');
  const args: string[] = new Array(count);
  return { args, end: readArguments(payload, at + 2, args, 0) };
}

/** Fills `args` starting at index `first`, and returns the offset of the next command. */
function readArguments(payload: Buffer, offset: number, args: string[], first: number): number {
  let at = offset;
  for (let i = first; i < args.length; i++) {
    assert(payload[at] === DOLLAR, 'an argument starts with $');
    at++;
    let length = 0;
    for (let c = payload[at]!; c !== CR; c = payload[++at]!) length = length * 10 + (c - 48);
    at += 2;
    assert(at + length + 2 <= payload.length, 'an argument lies within the payload');
    args[i] = latin1(payload, at, at + length);
    at += length + 2;
  }
  return at;
}

/**
 * Reads the commands of one payload. Adjacent commands often have the same prefix: argument count,
 * name and script SHA1. They then share its strings, which also speeds up lookups.
 */
export class CommandReader {
  readonly payload: Buffer;
  /** The offset of the next command. */
  at = 0;
  readonly #view: DataView;
  /** The last fully parsed command, whose prefix later commands may reuse. */
  #cachedArgs: readonly string[] = [];
  #prefixArgs = 0;
  #prefixStart = 0;
  #prefixBytes = 0;

  constructor({ buffer, byteOffset, byteLength }: Uint8Array) {
    this.payload = Buffer.from(buffer, byteOffset, byteLength);
    this.#view = new DataView(buffer, byteOffset, byteLength);
  }

  next(): readonly string[] {
    if (!this.#hasSamePrefix()) return this.#parseAndCache();
    const model = this.#cachedArgs;
    const args: string[] = new Array(model.length);
    for (let i = 0; i < this.#prefixArgs; i++) args[i] = model[i]!;
    this.at = readArguments(this.payload, this.at + this.#prefixBytes, args, this.#prefixArgs);
    return args;
  }

  #hasSamePrefix(): boolean {
    const { at } = this;
    const view = this.#view;
    const start = this.#prefixStart;
    const last = this.#prefixBytes - 4;
    if (last < 0 || at + last + 4 > this.payload.length) return false;
    for (let i = 0; i < last; i += 4) {
      if (view.getInt32(at + i, true) !== view.getInt32(start + i, true)) return false;
    }
    return view.getInt32(at + last, true) === view.getInt32(start + last, true);
  }

  #parseAndCache(): readonly string[] {
    const { payload, at } = this;
    const { args, end } = nextCommand(payload, at);
    const count = args.length > 1 && args[1]!.length === SHA1_DIGITS ? 2 : 1;
    let headEnd = afterLine(payload, at);
    for (let i = 0; i < count; i++) headEnd = afterLine(payload, headEnd) + args[i]!.length + 2;
    this.#cachedArgs = args;
    this.#prefixArgs = count;
    this.#prefixStart = at;
    this.#prefixBytes = headEnd - at;
    this.at = end;
    return args;
  }
}

function afterLine(payload: Buffer, start: number): number {
  let at = start;
  while (payload[at] !== CR) at++;
  return at + 2;
}

/** Encodes a command as a RESP array of bulk strings. */
export function encodeCommand(args: readonly string[]): Buffer {
  let size = headerSize(args.length);
  for (const arg of args) size += headerSize(arg.length) + arg.length + 2;
  const bytes = Buffer.allocUnsafe(size);
  const end = writeCommand(bytes, 0, args);
  assert(end === size, 'encoded command must match its computed size');
  return bytes;
}

function writeCommand(bytes: Buffer, from: number, args: readonly string[]): number {
  let at = from + bytes.latin1Write(`*${args.length}\r\n`, from);
  for (const arg of args) {
    const header = `$${arg.length}\r\n`;
    putLatin1(bytes, at, header);
    at += header.length;
    putLatin1(bytes, at, arg);
    at += arg.length;
    bytes[at++] = CR;
    bytes[at++] = 10;
  }
  return at;
}

/** Bytes of `*n\r\n` or `$n\r\n`. */
function headerSize(n: number): number {
  let digits = 1;
  for (let bound = 10; n >= bound; bound *= 10) digits++;
  return digits + 3;
}
