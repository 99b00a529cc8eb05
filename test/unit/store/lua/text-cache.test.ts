// The cache returns the text in memory, whatever it held before and whatever follows the text.

import { expect, it } from 'vitest';
import { Rng } from '../../../../src/store/base/rng.js';
import { TextCache } from '../../../../src/store/lua/text-cache.js';

it('tells apart texts with the same hash that differ in one byte or in length', () => {
  const rng = new Rng(1);
  const words = new Int32Array(20);
  const bytes = Buffer.from(words.buffer);
  const cache = new TextCache();
  let length = 0;
  for (let round = 0; round < 5000; round++) {
    if (round % 8 === 7) length = rng.below(70);
    bytes[4 + rng.below(length + 3)] = [0, 1, 255][rng.below(3)]!;
    const text = cache.textAt({ bytes, words }, 4, length, rng.below(2));
    expect(text).toBe(bytes.latin1Slice(4, 4 + length));
  }
});
