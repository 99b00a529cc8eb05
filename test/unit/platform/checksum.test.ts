// The checksum implementations match their standards.

import { crc32 as zlibCrc32 } from 'node:zlib';
import { expect, it } from 'vitest';
import { Rng } from '../../../src/base/rng.js';
import { crc32, crc32c, crc32Within } from '../../../src/platform/checksum.js';
import { FOLDED_BYTES_MIN, foldingCrc32 } from '../../../src/platform/crc32-folding.js';

it('the CRC-32 of a byte range matches zlib for short and long ranges', () => {
  const bytes = Uint8Array.from({ length: 200 }, (_, at) => at * 151);
  for (let end = 3; end < bytes.length; end++) {
    expect(crc32Within(bytes, 3, end)).toBe(crc32(bytes.subarray(3, end)));
  }
});

it('the folded CRC-32 matches zlib for any offset, length and seed', () => {
  const rng = new Rng(1);
  const bytes = Uint8Array.from({ length: 100_000 }, () => rng.below(256));
  const folded = foldingCrc32();
  // A step below 16 reaches the first partial word after each refill of the window.
  for (let length = FOLDED_BYTES_MIN; length < 70_000; length += 7) {
    const part = bytes.subarray(rng.below(64)).subarray(0, length);
    const seed = length % 2 === 0 ? 0 : rng.uint32();
    expect(folded(part, seed)).toBe(zlibCrc32(part, seed));
  }
  expect(crc32(bytes, 5)).toBe(zlibCrc32(bytes, 5));
});

it('the CRC-32C of 32 zero bytes matches RFC 3720', () => {
  expect(crc32c(new Uint8Array(32))).toBe(0x8a9136aa);
});
