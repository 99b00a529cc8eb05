// Parses bit offsets, and counts and finds bits in a range, a byte at a time where possible.

import { STRING_BYTES_MAX } from '../../../base/latin1.js';
import { parseSafeInteger } from '../../../base/numbers.js';
import { countBytes } from '../../keyspace/work.js';
import { ErrorReply } from '../../resp/reply.js';

const BAD_OFFSET = new ErrorReply('ERR bit offset is not an integer or out of range');

/**
 * A position in bits. With `fieldBits` > 0 (BITFIELD) `#n` means the nth field of that width.
 * Throws for a position that no string can have.
 */
export function bitOffset(text: string, fieldBits = 0): number {
  const isIndex = fieldBits > 0 && text.startsWith('#');
  const value = parseSafeInteger(isIndex ? text.slice(1) : text);
  if (value === null || value < 0) throw BAD_OFFSET;
  const offset = isIndex ? value * fieldBits : value;
  if (Math.floor(offset / 8) >= STRING_BYTES_MAX) throw BAD_OFFSET;
  return offset;
}

/** The number of bits set in each byte value. */
const POPCOUNT = Uint8Array.from({ length: 256 }, (_, byte) => {
  let count = 0;
  for (let rest = byte; rest > 0; rest >>= 1) count += rest & 1;
  return count;
});

/** Counts the bits set from `first` to `last`, both included and inside the bytes. */
export function countBits(bytes: Uint8Array, first: number, last: number): number {
  if (first > last) return 0;
  const from = Math.floor(first / 8);
  const to = Math.floor(last / 8);
  countBytes(to - from);
  let count = 0;
  for (let i = from; i <= to; i++) count += POPCOUNT[bytes[i]!]!;
  const before = bytes[from]! & ~(0xff >> (first % 8));
  const after = bytes[to]! & ((1 << (7 - (last % 8))) - 1);
  return count - POPCOUNT[before & 0xff]! - POPCOUNT[after]!;
}

/** The first position from `first` to `last` whose bit is `bit`, or -1. */
export function findBit(bytes: Uint8Array, bit: number, first: number, last: number): number {
  const skippableByte = bit === 1 ? 0x00 : 0xff;
  let at = first;
  while (at <= last) {
    const byte = bytes[Math.floor(at / 8)]!;
    if (at % 8 === 0 && byte === skippableByte) {
      at += 8;
    } else {
      if (((byte >> (7 - (at % 8))) & 1) === bit) return at;
      at++;
    }
  }
  return -1;
}
