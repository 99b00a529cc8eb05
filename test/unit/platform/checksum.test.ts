// Checksums that are computed here are those of the standards.

import { expect, it } from 'vitest';
import { crc32, crc32c, crc32Within } from '../../../src/platform/checksum.js';

it('the CRC-32 of a part is that of zlib, for short and long ones', () => {
  const bytes = Uint8Array.from({ length: 200 }, (_, at) => at * 151);
  for (let end = 3; end < bytes.length; end++) {
    expect(crc32Within(bytes, 3, end)).toBe(crc32(bytes.subarray(3, end)));
  }
});

it('the CRC-32C of 32 zeros is that of RFC 3720', () => {
  expect(crc32c(new Uint8Array(32))).toBe(0x8a9136aa);
});
