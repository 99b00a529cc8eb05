// A Map whose removed keys may keep their entries.

import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { EntryMap } from '../../../../src/store/keyspace/entry-map.js';
import { expectIdentical } from '../../../harness/same.js';

const key = fc.oneof(fc.constantFrom('', 'lock', 'a'), fc.nat(300).map(String));
const step = fc.record({ key, adds: fc.boolean() });

describe('an entry map', () => {
  it('behaves like a Map under random operations', () => {
    fc.assert(
      fc.property(fc.array(step, { maxLength: 400, size: 'max' }), (steps) => {
        const map = new EntryMap<number>();
        const model = new Map<string, number>();
        for (const [at, { key, adds }] of steps.entries()) {
          for (const each of [map, model]) {
            if (adds) each.set(key, at);
            else each.delete(key);
          }
          expectIdentical(map.get(key), model.get(key));
        }
        for (const { key } of steps) expectIdentical(map.get(key), model.get(key));
        expect(map.size - model.size).toBeLessThanOrEqual(64);
      }),
    );
  });

  it('reuses the entry of a key that is repeatedly removed and added', () => {
    const map = new EntryMap<number>();
    for (let i = 0; i < 3; i++) {
      map.set('lock', i);
      map.delete('lock');
    }
    expect([map.size, map.get('lock')]).toEqual([1, undefined]);
    for (let i = 0; i < 300; i++) {
      map.set(`other:${i}`, i);
      map.delete(`other:${i}`);
    }
    expect(map.size).toBe(0);
  });

  it('keeps all entries when it splits, even for keys with a common prefix or suffix', () => {
    const map = new EntryMap<number>();
    const keyOf = (i: number) => (i % 2 === 0 ? `key:${i}` : `${i}${'.'.repeat(32)}`);
    for (let i = 0; i < 80_000; i++) map.set(keyOf(i), i);
    for (let i = 0; i < 80_000; i += 3) map.delete(keyOf(i));
    for (let i = 0; i < 80_000; i++)
      expectIdentical(map.get(keyOf(i)), i % 3 === 0 ? undefined : i);
    expect(map.size).toBe(53_333);
  });
});
