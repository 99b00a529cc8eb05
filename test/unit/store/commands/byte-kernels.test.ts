// The SIMD loops and the plain loops agree with a bit-by-bit model, across vector and window ends.

import { describe, expect, test } from 'vitest';
import { Rng } from '../../../../src/store/base/rng.js';
import { findBit } from '../../../../src/store/commands/bitmaps/bits.js';
import {
  combineInto,
  countOnes,
  histogramOf,
  kernelsFor,
  mergeSixBitArray,
} from '../../../../src/store/commands/byte-kernels.js';

const LENGTHS = [3, 127, 128, 133, 16_384, 16_385, 40_001];
const rng = new Rng(1);
const random = (length: number, below = 256) =>
  Buffer.from(Array.from({ length }, () => rng.below(below)));
const bitsOf = (bytes: Buffer) =>
  [...bytes].flatMap((byte) => Array.from({ length: 8 }, (_, i) => (byte >> i) & 1));

test('long inputs use WebAssembly', () => {
  expect(kernelsFor(16_384)).not.toBeNull();
});

describe.each([
  ['bytes', (bytes: Buffer) => bytes],
  ['a string', (bytes: Buffer) => bytes.toString('latin1')],
])('from %s', (_name, sourceOf) => {
  test.each(LENGTHS)('counts and combines %i bytes', (length) => {
    const bytes = random(length);
    const ones = bitsOf(bytes.subarray(1, -1)).filter(Boolean).length;
    expect(countOnes(sourceOf(bytes), 1, length - 1)).toBe(ones);
    for (const operation of ['and', 'or', 'xor'] as const) {
      const target = random(length + 5);
      const expected = target.map((a, i) => {
        const b = bytes[i];
        return b === undefined ? a : { and: a & b, or: a | b, xor: a ^ b }[operation];
      });
      combineInto(target, sourceOf(bytes), operation);
      expect(target.equals(expected), operation).toBe(true);
    }
  });

  test.each([0, 1])('finds a single bit %i only within the range', (bit) => {
    for (const at of [3, 32_767, 32_768, 65_535, 65_536, 200_001, 319_999]) {
      const bytes = Buffer.alloc(40_000, bit === 1 ? 0 : 255);
      bytes[at >> 3]! ^= 0x80 >> (at % 8);
      const find = (first: number, last: number) => findBit(sourceOf(bytes), bit, first, last);
      expect([find(1, 319_999), find(0, at - 1), find(at + 1, 319_999)]).toEqual([at, -1, -1]);
    }
  });

  test.each([64, 16_384])('merges and counts %i six-bit values', (count) => {
    const packed = random(16 + (count * 6) / 8);
    const bits = bitsOf(packed.subarray(16));
    const values = random(count, 64);
    const expected = [...values].map((value, i) =>
      Math.max(
        value,
        Number.parseInt(
          bits
            .slice(6 * i, 6 * i + 6)
            .reverse()
            .join(''),
          2,
        ),
      ),
    );
    mergeSixBitArray(values, sourceOf(packed), 16);
    expect([...values]).toEqual(expected);
    expect(histogramOf(values)).toEqual(
      Array.from({ length: 64 }, (_, value) => expected.filter((each) => each === value).length),
    );
  });
});
