// The digest of a data set: equal for equal contents, whatever their history, and different for any
// difference that commands can see.

import { describe, expect, it } from 'vitest';
import { Rng } from '../../../../src/store/base/rng.js';
import { Digest, isDigest } from '../../../../src/store/keyspace/digest.js';
import { HashValue } from '../../../../src/store/keyspace/hash.js';
import { ListValue } from '../../../../src/store/keyspace/list.js';
import { RawString } from '../../../../src/store/keyspace/raw-string.js';
import { SetValue } from '../../../../src/store/keyspace/set.js';
import { SortedSetValue } from '../../../../src/store/keyspace/sorted-set.js';
import { isLarge, type Value } from '../../../../src/store/keyspace/value.js';

function digestOf(value: Value, key = 'k', db = 0, expireAt = 0): string {
  const digest = new Digest();
  digest.add(db, key, value, expireAt);
  return digest.toString();
}

function list(...items: string[]): ListValue {
  return ListValue.restore(items, 'listpack');
}

function set(...members: string[]): SetValue {
  const result = new SetValue();
  for (const member of members) result.add(member);
  return result;
}

function hash(...pairs: [string, string][]): HashValue {
  return HashValue.restore(pairs, 'listpack');
}

function zset(...pairs: [string, number][]): SortedSetValue {
  return SortedSetValue.restore(pairs, 'listpack');
}

const LENGTHS = [
  0, 1, 3, 4, 7, 8, 9, 23, 24, 25, 31, 32, 33, 1000, 65_535, 65_536, 65_537, 200_001,
];

describe('equal contents', () => {
  it('have the same digest in any order of keys', () => {
    const ascending = new Digest();
    const descending = new Digest();
    for (let i = 0; i < 100; i++) {
      ascending.add(i % 3, `key${i}`, `value${i}`, i);
      descending.add((99 - i) % 3, `key${99 - i}`, `value${99 - i}`, 99 - i);
    }
    expect(descending.toString()).toBe(ascending.toString());
    expect(isDigest(ascending.toString())).toBe(true);
    expect(ascending.keys).toBe(100);
  });

  it('have the same digest in any encoding and after any history', () => {
    for (const length of LENGTHS) {
      const text = Array.from({ length }, (_, i) => String.fromCharCode((i * 7) & 255)).join('');
      expect(digestOf(new RawString(text))).toBe(digestOf(text));
    }
    expect(digestOf(12345)).toBe(digestOf('12345'));
    expect(digestOf(new RawString('-7'))).toBe(digestOf(-7));
    expect(digestOf(set('3', '1', '2'))).toBe(
      digestOf(SetValue.restore(['2', '1', '3'], 'hashtable')),
    );
    const grown = set('1', 'x', '2');
    grown.delete('x');
    expect(digestOf(grown)).toBe(digestOf(set('2', '1')));
    expect(digestOf(hash(['a', '1'], ['b', '2']))).toBe(
      digestOf(
        HashValue.restore(
          [
            ['b', '2'],
            ['a', '1'],
          ] as const,
          'hashtable',
        ),
      ),
    );
    expect(digestOf(zset(['a', 1], ['b', 2]))).toBe(
      digestOf(
        SortedSetValue.restore(
          [
            ['b', 2],
            ['a', 1],
          ] as const,
          'skiplist',
        ),
      ),
    );
    expect(digestOf(zset(['a', 0]))).toBe(
      digestOf(SortedSetValue.restore([['a', -0]] as const, 'skiplist')),
    );
    expect(digestOf(list('a', 'b'))).toBe(digestOf(ListValue.restore(['a', 'b'], 'quicklist')));
  });

  it('have the same digest as text and as bytes at any offset', () => {
    const span = (text: string, start: number) => {
      const bytes = Buffer.from('#'.repeat(start) + text + '#'.repeat(9), 'latin1');
      return { bytes, start, end: start + text.length };
    };
    for (const [i, length] of LENGTHS.entries()) {
      const text = Array.from({ length }, (_, at) => String.fromCharCode((at * 11) & 255)).join('');
      const digest = new Digest();
      digest.addString(2, span(`key${text.slice(0, 40)}`, i), span(text, 19 - i), length);
      expect(digest.toString()).toBe(digestOf(text, `key${text.slice(0, 40)}`, 2, length));
      expect(digest.keys).toBe(1);
    }
  });

  it('have a fixed digest, because it is stored in files and sent to other members', () => {
    const digest = new Digest();
    digest.add(0, 'key', 'value', 0);
    digest.add(3, 'a longer key, beyond what is read by characters', 42, 1_700_000_000_123);
    digest.add(0, 'l', list('a', 'b'), 0);
    digest.add(0, 'z', zset(['m', 1.5]), 0);
    digest.addText('helios-time', '17');
    expect(digest.toString()).toBe('f58958da5b8fb68a');
  });
});

describe('different contents', () => {
  it('have different digests', () => {
    const variants = [
      digestOf('a'),
      digestOf('a', 'l'),
      digestOf('a', 'k', 1),
      digestOf('a', 'k', 0, 1),
      digestOf('a', 'k', 0, 2 ** 32),
      digestOf('a', 'k', 0, 2 ** 32 + 1),
      digestOf('b'),
      digestOf(''),
      digestOf('\0'),
      digestOf('\0\0'),
      digestOf(list('a')),
      digestOf(list('a', 'b')),
      digestOf(list('b', 'a')),
      digestOf(list('ab')),
      digestOf(list('', 'ab')),
      digestOf(set('a')),
      digestOf(set('a', 'b')),
      digestOf(hash(['a', ''])),
      digestOf(hash(['a', 'b'])),
      digestOf(hash(['b', 'a'])),
      digestOf(hash(['a', '1'], ['b', '2'])),
      digestOf(hash(['a', '2'], ['b', '1'])),
      digestOf(zset(['a', 1])),
      digestOf(zset(['a', 2])),
      digestOf(zset(['a', 1 + 2 ** -52])),
      digestOf(zset(['a', 1], ['b', 2])),
      digestOf(zset(['a', 2], ['b', 1])),
      digestOf('b', 'ka'),
      digestOf('ab', 'k'),
    ];
    expect(new Set(variants).size).toBe(variants.length);
  });

  it('have different digests when any single bit of a string is flipped', () => {
    for (const length of LENGTHS.filter((each) => each > 0 && each < 100)) {
      const bytes = Buffer.alloc(length, 'q');
      const seen = new Set([digestOf(bytes.latin1Slice())]);
      for (let bit = 0; bit < 8 * length; bit++) {
        const flipped = Buffer.from(bytes);
        flipped[bit >> 3] = flipped[bit >> 3]! ^ (1 << (bit & 7));
        seen.add(digestOf(flipped.latin1Slice()));
      }
      expect(seen.size).toBe(8 * length + 1);
    }
  });

  it('rarely collide in either half of the digest for similar keys', () => {
    const rng = new Rng(1);
    const low = new Set<string>();
    const high = new Set<string>();
    const count = 20_000;
    for (let i = 0; i < count; i++) {
      const text = digestOf(String(rng.below(2 ** 40)), `user:${i}`);
      high.add(text.slice(0, 8));
      low.add(text.slice(8));
    }
    // Among random 32-bit values, 0.05 collisions are expected.
    expect(low.size).toBeGreaterThan(count - 3);
    expect(high.size).toBeGreaterThan(count - 3);
  });
});

it('a long text has the digest that 0.3.0 computes', () => {
  const text = ''.padEnd(70_003, 'long \xff text');
  for (const value of [text, new RawString(text)]) {
    const digest = new Digest();
    digest.add(0, 'key', value, 0);
    expect(digest.toString()).toBe('e6de760b050defdc');
  }
});

it('yields at the same places in a large value, whatever it hashed before', () => {
  const value = ListValue.restore(['a', 'b'], 'quicklist');
  if (!isLarge(value)) throw new Error('the list is packed');
  const yields = [0, 5000].map((length) => {
    const digest = new Digest();
    digest.add(0, 'before', 'x'.repeat(length), 0);
    return [...digest.addLarge(0, 'k', value, 0)].length;
  });
  expect(yields).toEqual([0, 0]);
});
