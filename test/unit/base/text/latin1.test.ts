// Text and integers as bytes.

import { expect, it } from 'vitest';
import { latin1, putInteger } from '../../../../src/base/text/latin1.js';

it('writes the digits of any integer', () => {
  const bytes = Buffer.alloc(30);
  const powers = Array.from({ length: 16 }, (_, i) => 10 ** i);
  const edges = [0, 7, 2 ** 31, 2 ** 53 - 1, ...powers].flatMap((n) => [n - 1, n, n + 1, -n]);
  for (const value of [...edges, 2n ** 63n - 1n, -(2n ** 63n)]) {
    expect(latin1(bytes, 3, putInteger(bytes, 3, value))).toBe(String(value));
  }
});

it('writes the integers around multiples of a billion exactly', () => {
  const bytes = Buffer.alloc(20);
  for (const billions of [0, 1, 2, 10, 1800, 2 ** 23, 2 ** 23 + 1, 9_007_199]) {
    for (const offset of [-1, 0, 1, 1000, 254_740_991]) {
      for (const sign of [1, -1]) {
        const value = sign * (billions * 1e9 + offset);
        expect(latin1(bytes, 0, putInteger(bytes, 0, value))).toBe(String(value));
      }
    }
  }
});
