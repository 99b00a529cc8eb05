// Parses bit offsets, and counts and finds bits in a range.

import { STRING_BYTES_MAX } from '../../../base/text/latin1.js';
import { parseSafeInteger } from '../../../base/text/numbers.js';
import { countBytes } from '../../keyspace/work.js';
import { ErrorReply } from '../../resp/reply.js';
import { type ByteSource, byteOf, countOnes, onesIn } from '../byte-kernels.js';

/** A search skips blocks of this size by counting their bits. */
const BLOCK_BITS = 8 * 4096;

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

/** Counts the bits set from `first` to `last`, both included and inside the bytes. */
export function countBits(bytes: ByteSource, first: number, last: number): number {
  if (first > last) return 0;
  const from = Math.floor(first / 8);
  const to = Math.floor(last / 8);
  countBytes(to - from);
  const before = byteOf(bytes, from) & ~(0xff >> (first % 8));
  const after = byteOf(bytes, to) & ((1 << (7 - (last % 8))) - 1);
  return countOnes(bytes, from, to + 1) - onesIn(before) - onesIn(after);
}

/** The first position from `first` to `last` whose bit is `bit`, or -1. */
export function findBit(bytes: ByteSource, bit: number, first: number, last: number): number {
  const skippableOnes = bit === 1 ? 0 : BLOCK_BITS;
  for (let block = first - (first % BLOCK_BITS); block <= last; block += BLOCK_BITS) {
    const end = block + BLOCK_BITS;
    const isInner = block > first && end <= last;
    if (isInner && countOnes(bytes, block / 8, end / 8) === skippableOnes) continue;
    const found = findBitInBlock(bytes, bit, Math.max(first, block), Math.min(last, end - 1));
    if (found >= 0) return found;
  }
  return -1;
}

function findBitInBlock(bytes: ByteSource, bit: number, first: number, last: number): number {
  const skippableByte = bit === 1 ? 0x00 : 0xff;
  let at = first;
  while (at <= last) {
    const byte = byteOf(bytes, Math.floor(at / 8));
    if (at % 8 === 0 && byte === skippableByte) {
      at += 8;
    } else {
      if (((byte >> (7 - (at % 8))) & 1) === bit) return at;
      at++;
    }
  }
  return -1;
}
