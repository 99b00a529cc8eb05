// The checksum implementations match their standards.

import { crc32 as zlibCrc32 } from 'node:zlib';
import { expect, it } from 'vitest';
import { crcFolder, FOLDED_BYTES_MIN } from '../../../../src/base/wasm/crc-folding.js';
import { crc32, crc32c, crc32Within } from '../../../../src/platform/crypto/checksum.js';
import { Rng } from '../../../../src/store/base/rng.js';

it('the CRC-32 of a byte range matches zlib for short and long ranges', () => {
  const bytes = Uint8Array.from({ length: 200 }, (_, at) => at * 151);
  for (let end = 3; end < bytes.length; end++) {
    expect(crc32Within(bytes, 3, end)).toBe(crc32(bytes.subarray(3, end)));
  }
});

it('the folded CRC-32 matches zlib for any offset, length and seed', () => {
  const rng = new Rng(1);
  const bytes = Uint8Array.from({ length: 100_000 }, () => rng.below(256));
  // Without a folder, crc32() would be zlib itself.
  expect(crcFolder([2, 1, 0])).not.toBeNull();
  // A step below 16 reaches the first partial word after each refill of the window.
  for (let length = FOLDED_BYTES_MIN; length < 70_000; length += 7) {
    const part = bytes.subarray(rng.below(64)).subarray(0, length);
    const seed = length % 2 === 0 ? 0 : rng.uint32();
    expect(crc32(part, seed)).toBe(zlibCrc32(part, seed));
  }
  expect(crc32(bytes, 5)).toBe(zlibCrc32(bytes, 5));
});

it('the CRC-32C of 32 zero bytes matches RFC 3720', () => {
  expect(crc32c(new Uint8Array(32))).toBe(0x8a9136aa);
});
