// Encoding of subscriber counts.

import { expect, it } from 'vitest';
import { BODY_OFFSET } from '../../../../src/store/peer/frame.js';
import {
  decodeSubscribers,
  encodeSubscribers,
  type SubscriberUpdate,
} from '../../../../src/store/peer/subscribers-codec.js';

const COUNTS_MESSAGE: SubscriberUpdate = {
  fresh: true,
  counts: [
    { kind: 'channels', name: '', count: 0 },
    { kind: 'patterns', name: 'a*\xff\0', count: 3 },
    { kind: 'shardChannels', name: 'x'.repeat(70_000), count: 2 ** 32 - 1 },
  ],
};

it('subscriber counts round-trip through the codec', () => {
  for (const note of [COUNTS_MESSAGE, { fresh: false, counts: [] }]) {
    expect(decodeSubscribers(encodeSubscribers(note).subarray(BODY_OFFSET))).toEqual(note);
  }
});

it('rejects truncated or corrupt subscriber counts', () => {
  const counts = COUNTS_MESSAGE.counts.slice(0, 2);
  const valid = encodeSubscribers({ fresh: true, counts }).subarray(BODY_OFFSET);
  for (let end = 0; end < valid.length; end++) {
    expect(decodeSubscribers(valid.subarray(0, end))).toBeTypeOf('string');
  }
  for (let bit = 0; bit < 8 * valid.length; bit++) {
    const flipped = Buffer.from(valid);
    flipped[bit >> 3]! ^= 1 << (bit & 7);
    expect(decodeSubscribers(flipped)).toBeTypeOf('string');
  }
});
