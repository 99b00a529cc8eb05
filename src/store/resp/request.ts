// Commands in the log: RESP arrays of bulk strings that a RequestDecoder has accepted, or that
// Helios has written. Bytes that are not valid are damage that a checksum did not find: reading
// them fails an assertion.

import { assert } from '../../base/assert.js';
import { latin1, putLatin1 } from '../../base/latin1.js';

/** One command of a payload. */
export interface RequestView {
  /** Arguments as latin1, the name first. */
  readonly args: string[];
  /** Offset of what follows. */
  readonly end: number;
}

const STAR = 42;
const DOLLAR = 36;
const CR = 13;

/** Reads the command at `offset` of a payload of well-formed commands. */
export function nextCommand(payload: Buffer, offset: number): RequestView {
  assert(payload[offset] === STAR, 'a command starts with *');
  let at = offset + 1;
  let count = 0;
  for (let c = payload[at]!; c !== CR; c = payload[++at]!) count = count * 10 + (c - 48);
  assert(count > 0 && count <= payload.length, 'a command has arguments');
  at += 2;
  const args: string[] = new Array(count);
  for (let i = 0; i < count; i++) {
    assert(payload[at] === DOLLAR, 'an argument starts with $');
    at++;
    let length = 0;
    for (let c = payload[at]!; c !== CR; c = payload[++at]!) length = length * 10 + (c - 48);
    at += 2;
    assert(at + length + 2 <= payload.length, 'an argument lies within the payload');
    args[i] = latin1(payload, at, at + length);
    at += length + 2;
  }
  return { args, end: at };
}

/** A command as it is in the log. */
export function encodeCommand(args: readonly string[]): Buffer {
  let size = headerSize(args.length);
  for (const arg of args) size += headerSize(arg.length) + arg.length + 2;
  const bytes = Buffer.allocUnsafe(size);
  const end = writeCommand(bytes, 0, args);
  assert(end === size, 'the size of a command was computed right');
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
