// Compares SetValue with a Set: three encodings, random access, memory usage and restoring.

import { describe, expect, it } from 'vitest';
import { Rng } from '../../../../src/store/base/rng.js';
import { SetValue } from '../../../../src/store/keyspace/set.js';
import { expectIdentical } from '../../../harness/same.js';

type MakeMember = (n: number) => string;

const integers: MakeMember = (n) => String(n - 50);
const names: MakeMember = (n) => `member-${n}`;
const mixed: MakeMember = (n) => (n % 3 === 0 ? `x${n}` : String(n * 1_000_003));

/** Does one random edit, lookup or pop and returns its results as text. */
function randomOperation(set: SetValue, rng: Rng, makeMember: MakeMember, range: number): string {
  const member = makeMember(rng.below(range));
  const action = rng.below(10);
  if (action < 6) return String(set.add(member));
  if (action < 8) return String(set.delete(member));
  if (set.size === 0) return String(set.has(member));
  const popped = set.at(rng.below(set.size));
  set.delete(popped);
  return popped;
}

describe('SetValue', () => {
  it('behaves like a Set at every size and encoding', () => {
    const rng = new Rng(1);
    for (const make of [integers, names, mixed]) {
      for (const range of [5, 127, 130, 512, 520, 900]) {
        const set = new SetValue();
        const model = new Set<string>();
        for (let i = 0; i < 3000; i++) {
          const member = make(rng.below(range));
          if (rng.below(3) > 0) {
            expectIdentical(set.add(member), !model.has(member));
            model.add(member);
          } else {
            expectIdentical(set.delete(member), model.delete(member));
          }
          expectIdentical(set.size, model.size);
        }
        expect(new Set(set)).toEqual(model);
        for (let n = 0; n < range; n++) expectIdentical(set.has(make(n)), model.has(make(n)));
      }
    }
  });

  it('iterates integers in numeric order, even above 2^53', () => {
    const set = new SetValue();
    const members = ['9223372036854775807', '5', '-9223372036854775808', '9007199254740993', '-7'];
    for (const member of members) set.add(member);
    expect(set.encoding).toBe('intset');
    expect([...set]).toEqual([
      '-9223372036854775808',
      '-7',
      '5',
      '9007199254740993',
      '9223372036854775807',
    ]);
    expect(set.has('9007199254740993')).toBe(true);
    expect(set.has('9007199254740992')).toBe(false);
    expect(set.has('05')).toBe(false);
    expect(set.delete('9223372036854775807')).toBe(true);
    expect(set.size).toBe(4);
  });

  it.each([
    ['512 integers', Array.from({ length: 512 }, (_, i) => String(i)), 'intset'],
    ['513 integers', Array.from({ length: 513 }, (_, i) => String(i)), 'hashtable'],
    ['127 integers and a name', [...Array(127).keys()].map(String).concat('x'), 'listpack'],
    ['128 integers and a name', [...Array(128).keys()].map(String).concat('x'), 'hashtable'],
    ['128 names', Array.from({ length: 128 }, (_, i) => `m${i}`), 'listpack'],
    ['129 names', Array.from({ length: 129 }, (_, i) => `m${i}`), 'hashtable'],
    ['a name of 64 bytes', ['x'.repeat(64)], 'listpack'],
    ['a name of 65 bytes', ['x'.repeat(65)], 'hashtable'],
    ['an integer and a long name', ['1', 'x'.repeat(65)], 'hashtable'],
  ])('has the encoding of Redis 7.2 for %s', (_, members, encoding) => {
    const set = new SetValue();
    for (const member of members) set.add(member);
    expect(set.encoding).toBe(encoding);
    for (const member of members.slice(1)) set.delete(member);
    expect(set.encoding).toBe(encoding);
  });

  it('behaves the same after restoring', () => {
    for (const make of [integers, names, mixed]) {
      for (const range of [10, 128, 400, 900]) {
        const history = new Rng(range);
        const original = new SetValue();
        for (let i = 0; i < 2000; i++) randomOperation(original, history, make, range);
        const restored = SetValue.restore([...original], original.encoding);
        expect(restored.encoding).toBe(original.encoding);
        expect(restored.bytes).toBe(original.bytes);
        const a = new Rng(7);
        const b = new Rng(7);
        for (let i = 0; i < 2000; i++) {
          expectIdentical(
            randomOperation(restored, b, make, range),
            randomOperation(original, a, make, range),
          );
        }
        expect([...restored]).toEqual([...original]);
        expect(restored.bytes).toBe(original.bytes);
      }
    }
  });

  it('releases the memory of deleted members', () => {
    for (const encoding of ['intset', 'listpack', 'hashtable'] as const) {
      const set = SetValue.restore([], encoding);
      const empty = set.bytes;
      for (let i = 0; i < 100; i++) set.add(String(i));
      expect(set.bytes).toBeGreaterThan(empty + 100);
      for (let i = 0; i < 100; i++) set.delete(String(i));
      expect(set.bytes).toBe(empty);
    }
  });
});
