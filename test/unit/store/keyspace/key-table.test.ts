// The slots of a database: fixed while a key exists, reused afterwards, and equal for the same
// history.

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { Rng } from '../../../../src/store/base/rng.js';
import { HashValue } from '../../../../src/store/keyspace/hash.js';
import { KeyTable } from '../../../../src/store/keyspace/key-table.js';
import { ListValue } from '../../../../src/store/keyspace/list.js';
import type { Value } from '../../../../src/store/keyspace/value.js';

describe('KeyTable', () => {
  it('keeps a key in its slot and reuses the slot freed last', () => {
    const table = new KeyTable();
    for (const key of ['a', 'b', 'c', 'd']) table.insert(key, key);
    const slotOfB = table.find('b');
    table.remove(table.find('a'));
    table.remove(table.find('c'));
    expect(table.find('b')).toBe(slotOfB);
    expect(table.find('a')).toBe(-1);
    expect(table.insert('e', 'e')).toBe(2);
    expect(table.insert('f', 'f')).toBe(0);
    expect(table.insert('g', 'g')).toBe(4);
    expect(table.size).toBe(5);
    expect(table.slotCount).toBe(5);
  });

  it('removes expiry and access stamp with the key', () => {
    const table = new KeyTable();
    const slot = table.insert('a', '1');
    table.setExpireAt(slot, 1234);
    table.setAccess(slot, 99);
    table.remove(slot);
    expect(table.insert('b', '2')).toBe(slot);
    expect(table.expireAt(slot)).toBe(0);
    expect(table.accessAt(slot)).toBe(0);
  });

  it('keeps the expiries of early slots when late ones are added', () => {
    const table = new KeyTable();
    for (let i = 0; i < 1000; i++) {
      const slot = table.insert(`k${i}`, i);
      if (i % 3 === 0) table.setExpireAt(slot, 1000 + i);
    }
    const expiries = Array.from({ length: 1000 }, (_, i) => table.expireAt(table.find(`k${i}`)));
    expect(expiries).toEqual(expiries.map((_, i) => (i % 3 === 0 ? 1000 + i : 0)));
  });

  it('preserves values of any size and type during compaction', () => {
    const rng = new Rng(1);
    const table = new KeyTable();
    const model = new Map<string, string>();
    const wrong = new Set<string>();
    for (let i = 0; i < 60_000; i++) {
      const key = `${'k'.repeat(rng.below(12))}${rng.below(4000)}`;
      const slot = table.find(key);
      if (slot >= 0 !== model.has(key)) wrong.add(key);
      if (slot >= 0 && rng.below(3) === 0) {
        table.remove(slot);
        model.delete(key);
      } else {
        const value = randomValue(rng);
        if (slot >= 0) table.setValue(slot, value);
        else table.insert(key, value);
        model.set(key, textOf(value));
      }
    }
    expect(table.size).toBe(model.size);
    for (const [key, text] of model) {
      const slot = table.find(key);
      if (table.keyAt(slot) !== key || textOf(table.valueAt(slot)!) !== text) wrong.add(key);
    }
    expect(wrong).toEqual(new Set());
    expect([...table.slots()].map((slot) => table.keyAt(slot)).sort()).toEqual(
      [...model.keys()].sort(),
    );
    for (const key of model.keys()) table.remove(table.find(key));
    expect([table.size, table.bytes]).toEqual([0, 0]);
  });

  it.each([10, 5000, 100_000])('grows beyond a size hint of %i keys', (expected) => {
    const table = new KeyTable();
    table.expect(expected);
    for (let i = 0; i < 20_000; i++) table.insert(`k${i}`, i);
    const found = Array.from({ length: 20_000 }, (_, i) => table.find(`k${i}`));
    expect(found.findIndex((slot, i) => slot !== i)).toBe(-1);
    expect(new Set(table.slots()).size).toBe(20_000);
  });

  it('stores binary keys of any length', () => {
    const table = new KeyTable();
    const keys = ['', '\0', '\0\0', 'a', 'a\0', '\xff', 'x'.repeat(5000), 'x'.repeat(5001)];
    keys.push('y'.repeat(3_000_000));
    expect(keys.map((key, i) => table.insert(key, i))).toEqual([...keys.keys()]);
    for (const [i, key] of keys.entries()) {
      expect([table.find(key), table.valueAt(i), table.keyAt(i) === key]).toEqual([i, i, true]);
    }
    expect(table.find('x'.repeat(4999))).toBe(-1);
  });

  it('orders slots by the bytes of their keys', () => {
    const table = new KeyTable();
    const keys = ['b', 'ab', 'a', '', '\xff', 'aa', 'abc'];
    for (const key of keys) table.insert(key, '');
    const sorted = keys.map((_, slot) => slot).sort((a, b) => (table.isBefore(a, b) ? -1 : 1));
    expect(sorted.map((slot) => table.keyAt(slot))).toEqual([...keys].sort());
  });

  it('keeps slots stable and assigns them deterministically under random operations', async () => {
    const step = fc.tuple(fc.boolean(), fc.integer({ min: 0, max: 20 }).map(String));
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 200 }), (steps) => {
        const tables = [new KeyTable(), new KeyTable()];
        const model = new Map<string, number>();
        for (const [adds, key] of steps) {
          for (const table of tables) apply(table, adds, key);
          const slot = tables[0]!.find(key);
          if (!adds) model.delete(key);
          else if (!model.has(key)) model.set(key, slot);
        }
        for (const table of tables) {
          expect(table.size).toBe(model.size);
          const found = [...model].map(([key, slot]) => [table.keyAt(slot), table.find(key)]);
          expect(found).toEqual([...model]);
        }
      }),
    );
  });
});

function randomValue(rng: Rng): Value {
  const kind = rng.below(12);
  if (kind === 0) return 'x'.repeat(rng.below(40_000));
  if (kind === 1) return rng.below(2 ** 40) - 2 ** 39;
  if (kind === 2) return ListValue.restore(['a', 'b'.repeat(rng.below(4000))], 'listpack');
  if (kind === 3) return HashValue.restore([['f', String(rng.below(10))]], 'hashtable');
  if (kind < 6) return HashValue.restore([['f', 'v'.repeat(rng.below(60))]], 'listpack');
  return 'v'.repeat(rng.below(100));
}

function textOf(value: Value): string {
  return typeof value === 'object' && value.type !== 'string'
    ? `${value.encoding} ${[...value].join()}`
    : String(value);
}

function apply(table: KeyTable, adds: boolean, key: string): void {
  const slot = table.find(key);
  if (adds && slot < 0) table.insert(key, key);
  if (!adds && slot >= 0) table.remove(slot);
}
