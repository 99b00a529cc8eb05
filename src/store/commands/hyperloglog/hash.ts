// MurmurHash64A, computed in two 32-bit halves because bigint would be ten times slower.

/** The multiplier, 0xc6a4a7935bd1e995. */
const MULTIPLIER_HIGH = 0xc6a4a793;
const MULTIPLIER_LOW = 0x5bd1e995;
const MULTIPLIER_BITS_0_15 = MULTIPLIER_LOW & 0xffff;
const MULTIPLIER_BITS_16_31 = MULTIPLIER_LOW >>> 16;
const SEED = 0xadc83b19;

/** The hash that `elementHash` has computed, as signed words. */
export let hashHigh = 0;
export let hashLow = 0;

/** The product of the last `multiply`. */
let high = 0;
let low = 0;

/** Multiplies a number of 64 bits by the multiplier. */
function multiply(h: number, l: number): void {
  const l0 = l & 0xffff;
  const l1 = l >>> 16;
  // Each partial sum fits 32 bits, so V8 needs no floating-point arithmetic.
  const first = Math.imul(l0, MULTIPLIER_BITS_0_15);
  const second = (Math.imul(l1, MULTIPLIER_BITS_0_15) + (first >>> 16)) | 0;
  const third = (Math.imul(l0, MULTIPLIER_BITS_16_31) + (second & 0xffff)) | 0;
  const carried = Math.imul(l1, MULTIPLIER_BITS_16_31) + (second >>> 16) + (third >>> 16);
  low = Math.imul(l, MULTIPLIER_LOW);
  high = (carried + Math.imul(l, MULTIPLIER_HIGH) + Math.imul(h, MULTIPLIER_LOW)) | 0;
}

/** Reads four bytes as a little-endian word, padding with zeros past the end. */
function readWord(text: string, at: number): number {
  const { length } = text;
  let result = 0;
  for (let i = 0; i < 4 && at + i < length; i++) result |= text.charCodeAt(at + i) << (8 * i);
  return result;
}

function xorShift47(h: number, l: number): number {
  return l ^ (h >>> 15);
}

export function elementHash(text: string): void {
  const { length } = text;
  multiply(0, length | 0);
  let h = high;
  let l = low ^ SEED;
  let at = 0;
  for (; at + 8 <= length; at += 8) {
    multiply(readWord(text, at + 4), readWord(text, at));
    multiply(high, xorShift47(high, low));
    multiply(h ^ high, l ^ low);
    h = high;
    l = low;
  }
  if (at < length) {
    multiply(h ^ readWord(text, at + 4), l ^ readWord(text, at));
    h = high;
    l = low;
  }
  multiply(h, xorShift47(h, l));
  hashHigh = high;
  hashLow = xorShift47(high, low);
}
