// WebAssembly opcodes that Helios emits, and a decoder that skips over existing instructions.

import { assert } from '../assert.js';
import type { WasmReader } from './encoding.js';

export const I32 = 0x7f;
export const V128 = 0x7b;
export const FUNCTION_TYPE = 0x60;
export const MUTABLE = 1;
/** The type of a block that leaves no value. */
export const NO_RESULT = 0x40;

export const OP = {
  unreachable: 0x00,
  block: 0x02,
  loop: 0x03,
  if: 0x04,
  end: 0x0b,
  branchIf: 0x0d,
  return: 0x0f,
  call: 0x10,
  callIndirect: 0x11,
  localGet: 0x20,
  localSet: 0x21,
  localTee: 0x22,
  globalGet: 0x23,
  globalSet: 0x24,
  load64: 0x29,
  loadByte: 0x2d,
  const: 0x41,
  isZero: 0x45,
  lessThan: 0x48,
  greaterThan: 0x4a,
  countOnes: 0x69,
  add: 0x6a,
  subtract: 0x6b,
  multiply: 0x6c,
  and: 0x71,
  shiftRight: 0x76,
  countOnes64: 0x7b,
  wrap64: 0xa7,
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

/** By opcode, a function that skips the immediate arguments (core specification, section 5.4). */
const IMMEDIATE_SKIPPERS = new Map<number, (reader: WasmReader) => void>();

function setSkipper(from: number, to: number, skip: (reader: WasmReader) => void): void {
  for (let opcode = from; opcode <= to; opcode++) IMMEDIATE_SKIPPERS.set(opcode, skip);
}

const skipOneInteger = (reader: WasmReader): void => reader.skipInteger();
const skipTwoIntegers = (reader: WasmReader): void => {
  reader.skipInteger();
  reader.skipInteger();
};
const skipIntegerVector = (reader: WasmReader): void => {
  for (let left = reader.u32(); left > 0; left--) reader.skipInteger();
};

setSkipper(0x02, 0x04, skipOneInteger);
setSkipper(0x0c, 0x0d, skipOneInteger);
setSkipper(0x0e, 0x0e, (reader) => {
  skipIntegerVector(reader);
  reader.skipInteger();
});
setSkipper(0x10, 0x10, skipOneInteger);
setSkipper(0x11, 0x11, skipTwoIntegers);
setSkipper(0x1c, 0x1c, skipIntegerVector);
setSkipper(0x20, 0x26, skipOneInteger);
setSkipper(0x28, 0x3e, skipTwoIntegers);
setSkipper(0x3f, 0x42, skipOneInteger);
setSkipper(0x43, 0x43, (reader) => void reader.take(4));
setSkipper(0x44, 0x44, (reader) => void reader.take(8));
setSkipper(0xd0, 0xd0, skipOneInteger);
setSkipper(0xd2, 0xd2, skipOneInteger);
setSkipper(0xfc, 0xfc, (reader) => {
  assert(reader.u32() < 8, 'the interpreter has no bulk memory instructions');
});
setSkipper(0xfd, 0xfe, () => assert(false, 'the interpreter has no vector or atomic instructions'));

/** The reader must be just past the opcode. */
export function skipImmediates(reader: WasmReader, opcode: number): void {
  IMMEDIATE_SKIPPERS.get(opcode)?.(reader);
}
