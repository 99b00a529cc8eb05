// WebAssembly opcodes that Helios emits, and a decoder that skips over existing instructions.

import { assert } from '../assert.js';
import type { WasmReader } from './encoding.js';

export const I32 = 0x7f;
export const I64 = 0x7e;
export const F64 = 0x7c;
export const V128 = 0x7b;
export const EXCEPTION = 0x69;
export const FUNCTION_TYPE = 0x60;
export const MUTABLE = 1;
/** The type of a block that leaves no value. */
export const NO_RESULT = 0x40;

export const OP = {
  unreachable: 0x00,
  block: 0x02,
  loop: 0x03,
  if: 0x04,
  throw: 0x08,
  throwAgain: 0x0a,
  end: 0x0b,
  branchIf: 0x0d,
  return: 0x0f,
  call: 0x10,
  callIndirect: 0x11,
  select: 0x1b,
  tryTable: 0x1f,
  localGet: 0x20,
  localSet: 0x21,
  localTee: 0x22,
  globalGet: 0x23,
  globalSet: 0x24,
  load: 0x28,
  load64: 0x29,
  loadByte: 0x2d,
  const: 0x41,
  const64: 0x42,
  isZero: 0x45,
  notEqual: 0x47,
  lessThan: 0x48,
  greaterThan: 0x4a,
  lessThan64: 0x53,
  countOnes: 0x69,
  add: 0x6a,
  subtract: 0x6b,
  multiply: 0x6c,
  and: 0x71,
  xor: 0x73,
  shiftLeft: 0x74,
  shiftRight: 0x76,
  countOnes64: 0x7b,
  add64: 0x7c,
  subtract64: 0x7d,
  multiply64: 0x7e,
  xor64: 0x85,
  shiftRight64: 0x88,
  wrap64: 0xa7,
  extend64: 0xac,
  truncateDouble64: 0xb0,
  toDouble64: 0xb9,
  nullReference: 0xd0,
} as const;

export const VECTOR_OP = {
  load: [0xfd, 0x00],
  store: [0xfd, 0x0b],
  const: [0xfd, 0x0c],
  swizzle: [0xfd, 0x0e],
  splatByte: [0xfd, 0x0f],
  equalBytes: [0xfd, 0x23],
  and: [0xfd, 0x4e],
  or: [0xfd, 0x50],
  xor: [0xfd, 0x51],
  bitmask: [0xfd, 0x64],
  maxBytes: [0xfd, 0x79],
  shiftLeft32: [0xfd, 0xab, 0x01],
} as const;

const IRREGULAR = -1;
/** By opcode, the number of integers that follow it (core specification, section 5.4). */
const INTEGER_COUNTS = new Int8Array(256);
/** By opcode, a function that skips IRREGULAR immediate arguments. */
const SKIPPERS = new Map<number, (reader: WasmReader) => void>();

function setIntegerCount(from: number, to: number, count: number): void {
  INTEGER_COUNTS.fill(count, from, to + 1);
}

function setSkipper(opcode: number, skip: (reader: WasmReader) => void): void {
  INTEGER_COUNTS[opcode] = IRREGULAR;
  SKIPPERS.set(opcode, skip);
}

function skipIntegers(reader: WasmReader, count: number): void {
  for (let left = count; left > 0; left--) reader.skipInteger();
}

setIntegerCount(0x02, 0x04, 1);
setIntegerCount(0x0c, 0x0d, 1);
setIntegerCount(0x10, 0x10, 1);
setIntegerCount(0x11, 0x11, 2);
setIntegerCount(0x20, 0x26, 1);
setIntegerCount(0x28, 0x3e, 2);
setIntegerCount(0x3f, 0x42, 1);
setIntegerCount(0xd0, 0xd0, 1);
setIntegerCount(0xd2, 0xd2, 1);
setSkipper(0x0e, (reader) => skipIntegers(reader, reader.u32() + 1));
setSkipper(0x1c, (reader) => skipIntegers(reader, reader.u32()));
setSkipper(0x43, (reader) => void reader.take(4));
setSkipper(0x44, (reader) => void reader.take(8));
setSkipper(0xfc, (reader) => {
  assert(reader.u32() < 8, 'the interpreter has no bulk memory instructions');
});
setSkipper(0xfd, () => assert(false, 'the interpreter has no vector instructions'));
setSkipper(0xfe, () => assert(false, 'the interpreter has no atomic instructions'));

/** The reader must be just past the opcode. */
export function skipImmediates(reader: WasmReader, opcode: number): void {
  const count = INTEGER_COUNTS[opcode]!;
  if (count === IRREGULAR) SKIPPERS.get(opcode)!(reader);
  else skipIntegers(reader, count);
}

/**
 * Returns a function that moves a reader to the next instruction that has one of `opcodes` or
 * irregular arguments, and returns false at the end of the code. It makes no calls, because it runs
 * before V8 has optimized it, while clients wait for the first script.
 */
export function scannerFor(opcodes: readonly number[]): (reader: WasmReader) => boolean {
  const counts = INTEGER_COUNTS.map((count, code) => (opcodes.includes(code) ? IRREGULAR : count));
  return (reader) => {
    const { bytes } = reader;
    const end = bytes.length;
    let { at } = reader;
    while (at < end) {
      let left = counts[bytes[at]!]!;
      if (left === IRREGULAR) break;
      for (at++; left > 0; left--) while (bytes[at++]! >= 0x80);
    }
    reader.at = at;
    return at < end;
  };
}
