// Hash field expiry: deletion order, visibility and snapshots.

import { writeFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { systemDisk } from '../../../../src/platform/files/disk.js';
import { HashValue } from '../../../../src/store/keyspace/hash.js';
import { Keyspace } from '../../../../src/store/keyspace/keyspace.js';
import { loadRdb } from '../../../../src/store/storage/rdb/reader.js';
import { LoneMachine } from '../../../harness/lone-machine.js';
import { temporaryDirectory } from '../../../harness/temporary-directory.js';
import { dumpExactly, writeRdb } from '../storage/rdb/contents.js';

function hashOf(size: number, expireAt: (i: number) => number): HashValue {
  const hash = new HashValue();
  for (let i = 0; i < size; i++) {
    hash.set(`f${i}`, `${i}`);
    hash.setExpireAt(`f${i}`, expireAt(i));
  }
  return hash;
}

it('a hash frees its TTL memory when the last field TTL is removed', () => {
  const plain = hashOf(600, () => 0);
  const hash = hashOf(600, (i) => 1000 + i);
  expect(hash.bytes).toBeGreaterThan(plain.bytes);
  for (const field of hash.fields()) hash.setExpireAt(field, 0);
  expect(hash.bytes).toBe(plain.bytes);
  expect(hash.nextExpiry).toBe(Number.POSITIVE_INFINITY);
});

it('fields are deleted in the order of their expiry, a few at a time', () => {
  const keyspace = new Keyspace();
  const events: string[] = [];
  const keyChanged = (_: number, key: string, event: string) => events.push(`${event} ${key}`);
  keyspace.database(0).set(
    'h',
    hashOf(9, (i) => (i === 8 ? 0 : 100 - (i % 4))),
  );
  keyspace.database(3).set(
    'all',
    hashOf(3, () => 99),
  );
  keyspace.addListener({ keyChanged, databaseChanged: () => {} });
  expect(keyspace.nextDeadline()).toBe(97);
  expect(keyspace.deleteExpired(98, 3)).toBe(3);
  const fields = () => (keyspace.database(0).peek('h', 0) as HashValue).fields().sort();
  expect(fields()).toEqual(['f0', 'f1', 'f4', 'f5', 'f6', 'f8']);
  expect(keyspace.deleteExpired(99, 100)).toBe(6);
  expect(fields()).toEqual(['f0', 'f4', 'f8']);
  expect(keyspace.database(3).size).toBe(0);
  expect(events).toEqual(['hexpired h', 'hexpired h', 'hexpired all', 'del all']);
  expect(keyspace.nextDeadline()).toBe(100);
  keyspace.database(0).set('h', 'text');
  expect(keyspace.nextDeadline()).toBe(Number.POSITIVE_INFINITY);
});

it('commands do not see fields that have expired but are not deleted yet', () => {
  const member = new LoneMachine();
  const fields = Array.from({ length: 1000 }, (_, i) => [`f${i}`, 'v']).flat();
  member.write('HSETEX', 'h', 'PX', '50', 'FIELDS', '1000', ...fields);
  member.write('HSET', 'h', 'kept', '1');
  member.time += 50;
  member.write('SET', 'other', '1');
  expect(member.machine.keyspace.database(0).nextDeadline()).toBe(member.time);
  expect(member.read('HLEN', 'h')).toBe(1);
  expect(member.read('HGET', 'h', 'f999')).toBeNull();
  expect(member.read('HKEYS', 'h')).toEqual(['kept']);
  expect(member.write('HSETNX', 'h', 'f999', 'new')).toBe(1);
  expect(member.read('HPTTL', 'h', 'FIELDS', '1', 'f999')).toEqual([-1]);
});

it('a snapshot preserves field TTLs, even during concurrent changes', async () => {
  const keyspace = new Keyspace();
  const database = keyspace.database(0);
  for (let i = 0; i < 40; i++) {
    database.set(
      `h${i}`,
      hashOf(1 + 20 * i, (n) => (n % 3 === 0 ? 0 : 1e12 + n * 2 ** i)),
    );
  }
  const before = dumpExactly(keyspace, 0);
  const path = `${temporaryDirectory()}/dump.rdb`;
  writeFileSync(
    path,
    writeRdb(keyspace, () => keyspace.deleteExpired(1e12 + 2 ** 20, 50)),
  );
  const loaded = new Keyspace();
  await loadRdb(systemDisk, path, loaded);
  expect(dumpExactly(loaded, 0)).toEqual(before);
  expect(loaded.nextDeadline()).toBe(1e12 + 2);
});
