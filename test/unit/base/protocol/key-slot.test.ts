// The optimized hash slot functions match the Redis Cluster specification.

import { expect, it } from 'vitest';
import { KeySpan, keySlot, SLOTS, SlotsInBytes } from '../../../../src/base/protocol/key-slot.js';
import { Rng } from '../../../../src/store/base/rng.js';

function referenceSlot(key: string): number {
  const tag = /^[^{]*\{([^}]*)\}/.exec(key)?.[1] || key;
  let crc = 0;
  for (const byte of Buffer.from(tag, 'latin1')) {
    crc ^= byte << 8;
    for (let bit = 0; bit < 8; bit++)
      crc = crc & 0x8000 ? ((crc << 1) ^ 0x1021) & 0xffff : crc << 1;
  }
  return crc % SLOTS;
}

/** Lists of keys with a common prefix and braces at random positions. */
function* keyLists(): Generator<readonly string[]> {
  const rng = new Rng(35);
  const text = (longest: number): string =>
    Array.from({ length: rng.below(longest + 1) }, () => '{}{}ab~\xff'[rng.below(8)]).join('');
  for (let list = 0; list < 5000; list++) {
    const start = text(10);
    yield Array.from({ length: 4 }, () => start.slice(0, 3 + rng.below(16)) + text(3));
  }
}

it('computes the specified slot from a string or from a buffer range', () => {
  for (const keys of keyLists()) {
    const slots = new SlotsInBytes(Buffer.from(keys.join(''), 'latin1'));
    let end = 0;
    const inBytes = keys.map(({ length }) => {
      end += length;
      return slots.slotOf(end - length, end);
    });
    const expected = keys.map(referenceSlot);
    expect([inBytes, keys.map(keySlot)], keys.join(' ')).toEqual([expected, expected]);
  }
});

it('a KeySpan built from keys of one hash slot contains those keys and no key of another slot', () => {
  const span = new KeySpan();
  let between = 0;
  for (const keys of keyLists()) {
    const slot = span.setTo(keys, [0, 1, 2]);
    if (slot < 0) continue;
    const contained = keys.filter((key) => span.has(key));
    expect(contained.slice(0, 3)).toEqual(keys.slice(0, 3));
    expect(contained.map(referenceSlot)).toEqual(contained.map(() => slot));
    between += contained.length - 3;
    span.clear();
    expect([...keys, '', '~'].some((key) => span.has(key))).toBe(false);
  }
  expect(between).toBeGreaterThan(100);
});
