// Replaces the string hash in luaS_newlstr. Stock Lua 5.1 hashes at most 31 bytes of a string, so
// similar strings, such as the JSON texts of a queue's jobs, collide and make a script quadratic.
//
// The replacement hashes every byte. Short strings get the same hash as in Redis, so `pairs` visits
// them in the same order. Long strings are hashed eight bytes at a time, which is several times
// faster. The hash's loops have no meters: it charges its fuel in advance, and never more than the
// stock hash. Its caller pays for a long string when it copies or compares the bytes.

import { assert } from '../../base/assert.js';
import { u32 } from '../../base/wasm/encoding.js';
import { I32, I64, NO_RESULT, OP } from '../../base/wasm/instructions.js';

/** Longer strings are hashed by words. */
const SHORT_BYTES_MAX = 128;
const WORD_BYTES = 8;
/** The stock hash costs a unit per byte below 32 bytes, and 16 to 31 units from there on. */
const BYTES_PER_FUEL_LOG2 = 3;
const FUEL_MAX = 16;
/** 2^64 divided by the golden ratio, as a signed LEB128 integer. */
const MULTIPLIER = [0x95, 0xf8, 0xa9, 0xfa, 0x97, 0xb7, 0xde, 0x9b, 0x9e, 0x7f];

// The parameters and local variables of luaS_newlstr. The replacement adds WIDE_HASH.
const TEXT = 1;
const LENGTH = 2;
const REST = 3;
const CANDIDATE = 3;
const HASH = 4;
const WIDE_HASH = 8;
const STOCK_LOCALS = [1, 5, I32];
const LOCALS = [2, 5, I32, 1, I64];

// Byte offsets in TString.
const STRING_HASH = 8;
const STRING_LENGTH = 12;
const ALIGNED = 2;
const UNALIGNED = 0;

const read = (local: number): number[] => [OP.localGet, local];
const write = (local: number): number[] => [OP.localSet, local];
/** For values below 8,192. The encoding is signed, so values from 64 on need a second byte. */
const constant = (value: number): number[] =>
  value < 64 ? [OP.const, value] : [OP.const, (value & 0x7f) | 0x80, value >> 7];

/** The start of luaS_newlstr: `h = l`, then the test of `l` against `l >> 5`. */
const STOCK_START = Buffer.from([
  ...STOCK_LOCALS,
  ...[read(LENGTH), write(HASH), read(LENGTH), read(LENGTH), constant(5), OP.shiftRight].flat(),
]);
/** The last branch of the stock hash's loop, and the ends of the loop and of its `if`. */
const STOCK_END = Buffer.from([OP.branchIf, 0, OP.end, OP.end]);

/** Skips a string in the hash chain if the field at `offset` differs from `local`. */
function skipUnlessEqual(offset: number, local: number): number[] {
  const field = [...read(CANDIDATE), OP.load, ALIGNED, offset];
  return [...field, ...read(local), OP.notEqual, OP.branchIf, 0];
}

export interface PatchedFunction {
  /** The local variables and the first instructions, which must not get meters. */
  readonly head: readonly number[];
  readonly rest: Uint8Array;
}

/** Null unless `body` is luaS_newlstr. `fuel` is the index of the fuel global. */
export function withFullHash(body: Uint8Array, fuel: number): PatchedFunction | null {
  const bytes = Buffer.from(body.buffer, body.byteOffset, body.length);
  if (!bytes.subarray(0, STOCK_START.length).equals(STOCK_START)) return null;
  const lookup = bytes.subarray(bytes.indexOf(STOCK_END) + STOCK_END.length);
  const lengthTest = lookup.indexOf(Buffer.from(skipUnlessEqual(STRING_LENGTH, LENGTH)));
  assert(lengthTest >= 0, 'luaS_newlstr compares lengths');
  const start = [read(LENGTH), write(HASH), read(LENGTH), write(REST)].flat();
  return {
    head: [...LOCALS, ...charge(fuel), ...start, ...hashWords(), ...hashBytes()],
    // Comparing the hashes first avoids reading the long prefix that similar strings share.
    rest: Buffer.concat([
      lookup.subarray(0, lengthTest),
      Buffer.from(skipUnlessEqual(STRING_HASH, HASH)),
      lookup.subarray(lengthTest),
    ]),
  };
}

/** `fuel -= min(length >> 3, 16)`. The next metered loop traps if the fuel is negative. */
function charge(fuel: number): number[] {
  const units = [read(LENGTH), constant(BYTES_PER_FUEL_LOG2), OP.shiftRight].flat();
  const isBelowMax = [units, constant(FUEL_MAX), OP.lessThan].flat();
  const amount = [units, constant(FUEL_MAX), isBelowMax, OP.select].flat();
  const rest = [OP.globalGet, u32(fuel), amount, OP.extend64, OP.subtract64].flat();
  return [rest, OP.globalSet, u32(fuel)].flat();
}

/** `rest -= bytes`, leaving the address `text + rest` on the stack. */
function stepBack(bytes: number): number[] {
  return [read(REST), constant(bytes), OP.subtract, OP.localTee, REST, read(TEXT), OP.add].flat();
}

/** For a long string: `wide = (wide ^ word) * MULTIPLIER; wide ^= wide >> 32` for each word. */
function hashWords(): number[] {
  return [
    [read(LENGTH), constant(SHORT_BYTES_MAX), OP.greaterThan, OP.if, NO_RESULT],
    [OP.loop, NO_RESULT],
    [stepBack(WORD_BYTES), OP.load64, UNALIGNED, 0, read(WIDE_HASH), OP.xor64],
    [OP.const64, MULTIPLIER, OP.multiply64, OP.localTee, WIDE_HASH],
    [read(WIDE_HASH), OP.const64, 32, OP.shiftRight64, OP.xor64, write(WIDE_HASH)],
    [read(REST), constant(WORD_BYTES - 1), OP.greaterThan, OP.branchIf, 0],
    [OP.end],
    // Only the upper half of a product depends on all bits of the last word.
    [read(WIDE_HASH), OP.const64, MULTIPLIER, OP.multiply64, OP.const64, 32, OP.shiftRight64],
    [OP.wrap64, read(HASH), OP.xor, write(HASH)],
    [OP.end],
  ].flat(2);
}

/** `hash ^= (hash << 5) + (hash >> 2) + byte` for each remaining byte, from the last one. */
function hashBytes(): number[] {
  return [
    [read(REST), OP.if, NO_RESULT],
    [OP.loop, NO_RESULT],
    [stepBack(1), OP.loadByte, UNALIGNED, 0],
    [read(HASH), constant(5), OP.shiftLeft, OP.add],
    [read(HASH), constant(2), OP.shiftRight, OP.add],
    [read(HASH), OP.xor, write(HASH)],
    [read(REST), OP.branchIf, 0],
    [OP.end],
    [OP.end],
  ].flat(2);
}
