// What the databases share: recorded changes to whole databases, and expiry across databases.

import { describe, expect, it } from 'vitest';
import { Keyspace } from '../../../../src/store/keyspace/keyspace.js';

function touched(keyspace: Keyspace, db: number, key: string): boolean {
  return !keyspace.touches.admit(db, [key], 1, 2);
}

describe('Keyspace', () => {
  it('records the flush of a small database as a change to each of its keys', () => {
    const keyspace = new Keyspace();
    keyspace.beginEntry(1);
    keyspace.database(3).set('a', '1');
    keyspace.beginEntry(2);
    keyspace.flush([keyspace.database(3)]);
    keyspace.flush([keyspace.database(4)]);
    expect(touched(keyspace, 3, 'a')).toBe(true);
    expect(touched(keyspace, 3, 'b')).toBe(false);
    expect(touched(keyspace, 4, 'a')).toBe(false);
  });

  it('records the flush of a large database as a change to every key', () => {
    const keyspace = new Keyspace();
    keyspace.beginEntry(1);
    for (let i = 0; i < 2000; i++) keyspace.database(0).set(`k${i}`, '');
    keyspace.beginEntry(2);
    const before = keyspace.dirty;
    keyspace.flush([keyspace.database(0)]);
    expect(keyspace.dirty).toBe(before + 2000);
    expect(keyspace.bytes).toBe(0);
    expect(touched(keyspace, 0, 'never there')).toBe(true);
  });

  it('after a database swap, marks the keys of either database as changed in both databases', () => {
    const keyspace = new Keyspace();
    keyspace.beginEntry(1);
    keyspace.database(0).set('a', '1');
    keyspace.database(1).set('b', '1');
    keyspace.beginEntry(2);
    keyspace.swap(keyspace.database(0), keyspace.database(1));
    for (const db of [0, 1]) {
      expect(touched(keyspace, db, 'a')).toBe(true);
      expect(touched(keyspace, db, 'b')).toBe(true);
      expect(touched(keyspace, db, 'c')).toBe(false);
    }
    expect(touched(keyspace, 2, 'a')).toBe(false);
  });

  it('finds the next expiry and deletes expired keys across databases, up to a limit', () => {
    const keyspace = new Keyspace();
    for (const [db, at] of [
      [5, 30],
      [2, 10],
      [9, 20],
    ] as const) {
      keyspace.database(db).set('a', '1');
      keyspace.database(db).setExpireAt('a', at);
    }
    expect(keyspace.nextDeadline()).toBe(10);
    expect(keyspace.deleteExpired(25, 1)).toBe(1);
    expect(keyspace.nextDeadline()).toBe(20);
    expect(keyspace.deleteExpired(25, 5)).toBe(1);
    expect(keyspace.size).toBe(1);
  });
});
