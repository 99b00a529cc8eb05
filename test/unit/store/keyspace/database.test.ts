// Expiry, deletion order, notifications and memory usage of a database.

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { Rng } from '../../../../src/store/base/rng.js';
import { copyOf } from '../../../../src/store/commands/keys/keys.js';
import type { Database } from '../../../../src/store/keyspace/database.js';
import { Keyspace } from '../../../../src/store/keyspace/keyspace.js';
import { keyBytes } from '../../../../src/store/keyspace/memory.js';
import { RawString } from '../../../../src/store/keyspace/raw-string.js';
import { SetValue } from '../../../../src/store/keyspace/set.js';
import { valueBytes } from '../../../../src/store/keyspace/value.js';
import { spanOf } from '../../../harness/span.js';

function emptyDatabase(): { keyspace: Keyspace; db: Database } {
  const keyspace = new Keyspace();
  return { keyspace, db: keyspace.database(0) };
}

function recount(db: Database): number {
  let bytes = 0;
  for (let slot = 0; slot < db.table.slotCount; slot++) {
    const key = db.table.keyAt(slot);
    if (key !== undefined) bytes += keyBytes(key) + valueBytes(db.table.valueAt(slot)!);
  }
  return bytes;
}

function volatileKeys(db: Database): number {
  let count = 0;
  for (let slot = 0; slot < db.table.slotCount; slot++) if (db.table.expireAt(slot) !== 0) count++;
  return count;
}

describe('Database', () => {
  it('hides an expired key from every lookup and deletes it on a write', () => {
    const { keyspace, db } = emptyDatabase();
    db.set('a', '1');
    db.setExpireAt('a', 100);
    expect(db.lookup('a', 99)).toBe('1');
    expect(db.lookup('a', 100)).toBeUndefined();
    expect(db.has('a', 100)).toBe(false);
    expect([...db.unorderedKeys(100)]).toEqual([]);
    expect(db.size).toBe(1);
    expect(db.lookupWrite('a', 100)).toBeUndefined();
    expect(db.size).toBe(0);
    expect(keyspace.stats).toMatchObject({ hits: 1, misses: 1, expired: 1 });
  });

  it('removes the expiry on set and keeps it on update', () => {
    const { db } = emptyDatabase();
    db.set('a', '1');
    db.setExpireAt('a', 100);
    db.update('a', '2', 'set');
    expect(db.expireAt('a')).toBe(100);
    db.set('a', '3');
    expect(db.expireAt('a')).toBe(0);
    expect(db.volatileSize).toBe(0);
    expect(db.nextDeadline()).toBe(Number.POSITIVE_INFINITY);
  });

  it('deletes expired keys by expiry, then by key, whatever their order of insertion', () => {
    const keys = ['d', 'a', 'c', 'b', 'e'];
    const deadlines = [30, 10, 20, 10, 20];
    const removals: string[] = [];
    for (const order of [
      [0, 1, 2, 3, 4],
      [4, 2, 0, 3, 1],
    ]) {
      const { keyspace, db } = emptyDatabase();
      for (const i of order) {
        db.set(keys[i]!, '');
        db.setExpireAt(keys[i]!, 999);
        db.setExpireAt(keys[i]!, deadlines[i]!);
      }
      const gone: string[] = [];
      keyspace.addListener({
        keyChanged: (_db, key, event) => gone.push(`${key} ${event}`),
        databaseChanged: () => {},
      });
      expect(db.deleteExpired(25, 1)).toBe(1);
      expect(db.deleteExpired(25, 100)).toBe(3);
      expect(db.nextDeadline()).toBe(30);
      removals.push(gone.join());
    }
    const expected = 'a expired,b expired,c expired,e expired';
    expect(removals).toEqual([expected, expected]);
  });

  it('does not grow when expiries are set repeatedly', () => {
    const { db } = emptyDatabase();
    db.set('a', '1');
    for (let i = 1; i <= 100_000; i++) db.setExpireAt('a', i + 1_000_000);
    expect(db.nextDeadline()).toBe(1_100_000);
    expect(db.deleteExpired(2_000_000, 10)).toBe(1);
  });

  it('calls the observer before a slot changes and after a key is inserted', () => {
    const { keyspace, db } = emptyDatabase();
    db.set('a', '1');
    const seen: string[] = [];
    keyspace.observer = {
      savedBytes: 0,
      beforeChange: (table, slot) => seen.push(`${table.keyAt(slot)}=${table.valueAt(slot)}`),
      afterRenumbering: () => {},
      afterInsert: (table, slot) => seen.push(`+${table.keyAt(slot)}`),
    };
    db.set('a', '2');
    db.set('b', '1');
    db.setExpireAt('a', 50);
    db.persist('a');
    db.lookupWrite('a', 0);
    db.delete('a');
    expect(seen).toEqual(['a=1', '+b', 'a=2', 'a=2', 'a=2', 'a=2']);
  });

  it('records changes for WATCH', () => {
    const { keyspace, db } = emptyDatabase();
    keyspace.beginEntry(5);
    db.set('a', '1');
    keyspace.beginEntry(6);
    db.delete('absent');
    expect(keyspace.touches.admit(0, ['a'], 4, 6)).toBe(false);
    expect(keyspace.touches.admit(0, ['a'], 5, 6)).toBe(true);
    expect(keyspace.touches.admit(0, ['absent'], 4, 6)).toBe(true);
  });

  it('swaps keys, expiries and counters with another database', () => {
    const { keyspace, db } = emptyDatabase();
    const other = keyspace.database(1);
    db.set('a', '1');
    db.setExpireAt('a', 100);
    const { bytes } = db;
    keyspace.swap(db, other);
    expect([db.size, db.bytes, db.volatileSize]).toEqual([0, 0, 0]);
    expect([other.size, other.bytes, other.volatileSize]).toEqual([1, bytes, 1]);
    expect(other.nextDeadline()).toBe(100);
  });

  it('finds a random key among expired ones', () => {
    const { db } = emptyDatabase();
    for (let i = 0; i < 2000; i++) {
      db.set(`k${i}`, '');
      if (i !== 1234) db.setExpireAt(`k${i}`, 10);
    }
    expect(db.randomKey(new Rng(1), 10)).toBe('k1234');
    expect(emptyDatabase().db.randomKey(new Rng(1), 10)).toBeUndefined();
  });

  it('tracks the same size as a full recount, after any changes and after a load', async () => {
    const key = fc.constantFrom('a', 'bb', 'c'.repeat(30));
    const kind = fc.constantFrom(
      ...([
        'set',
        'number',
        'raw',
        'grow',
        'collection',
        'add',
        'move',
        'delete',
        'expire',
      ] as const),
    );
    const step = fc.tuple(kind, key, fc.nat(200));
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 120 }), (steps) => {
        const { db } = emptyDatabase();
        steps.forEach(([name, target, size], now) => {
          change(db, name, target, size, now);
          expect(db.bytes).toBe(recount(db));
          expect(db.volatileSize).toBe(volatileKeys(db));
        });
        const copy = emptyDatabase().db;
        const names = [...db.unorderedKeys(0)];
        const visited: string[] = [];
        db.visitKeys(0, ({ bytes, start, end }) => visited.push(bytes.latin1Slice(start, end)));
        expect(visited.sort()).toEqual(names.toSorted());
        for (const name of names)
          copy.load(spanOf(name), copyOf(db.peek(name, 0)!), db.expireAt(name));
        expect(copy.bytes).toBe(recount(copy));
        for (const name of names) copy.delete(name);
        expect(copy.bytes).toBe(0);
      }),
    );
  });
});

function change(db: Database, kind: string, key: string, size: number, now: number): void {
  const value = db.lookupWrite(key, now);
  if (kind === 'set') db.set(key, 'x'.repeat(size));
  else if (kind === 'number') db.update(key, size, 'incrby');
  else if (kind === 'raw') db.set(key, new RawString('x'.repeat(size)));
  else if (kind === 'collection') db.set(key, new SetValue());
  else if (kind === 'delete') db.delete(key);
  else if (value === undefined) return;
  else if (kind === 'expire') db.setExpireAt(key, now + size);
  else if (kind === 'move') {
    db.delete(key);
    db.set('moved', value);
  } else if (kind === 'grow' && value instanceof RawString) {
    value.append('y'.repeat(size));
    db.update(key, value, 'append');
  } else if (kind === 'add' && value instanceof SetValue) {
    value.add(String(size));
    db.update(key, value, 'sadd');
  }
}
