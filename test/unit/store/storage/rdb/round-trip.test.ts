// Writes keyspaces to RDB files and reads them again, even while they change.

import { writeFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type Disk, systemDisk } from '../../../../../src/platform/files/disk.js';
import { systemClock } from '../../../../../src/platform/time/clock.js';
import { Rng } from '../../../../../src/store/base/rng.js';
import { Digest } from '../../../../../src/store/keyspace/digest.js';
import { HashValue } from '../../../../../src/store/keyspace/hash.js';
import { Keyspace } from '../../../../../src/store/keyspace/keyspace.js';
import { ListValue } from '../../../../../src/store/keyspace/list.js';
import { DEFAULT_LIMITS } from '../../../../../src/store/keyspace/packing-limits.js';
import { SetValue } from '../../../../../src/store/keyspace/set.js';
import { SortedSetValue } from '../../../../../src/store/keyspace/sorted-set.js';
import { StreamValue } from '../../../../../src/store/keyspace/stream.js';
import { ID_MIN, idAfter } from '../../../../../src/store/keyspace/stream-id.js';
import type { CollectionValue, Value } from '../../../../../src/store/keyspace/value.js';
import { Pacer } from '../../../../../src/store/platform/pacer.js';
import { dumpValue, restoreValue } from '../../../../../src/store/storage/rdb/dump.js';
import type { AuxFields } from '../../../../../src/store/storage/rdb/format.js';
import {
  ArrivingValue,
  migrationParts,
} from '../../../../../src/store/storage/rdb/migrated-value.js';
import { loadRdb, verifyRdb } from '../../../../../src/store/storage/rdb/reader.js';
import { IS_SAMPLING, tries } from '../../../../harness/scale.js';
import { removeTemporaryDirectories, temporaryDirectory } from '../store-fixture.js';
import { AUX, dumpExactly, fillKeyspace, randomValue, writeRdb } from './contents.js';

let directory = '';
beforeAll(() => {
  directory = temporaryDirectory();
});
afterAll(removeTemporaryDirectories);

async function load(bytes: Buffer): Promise<{ keyspace: Keyspace; aux: AuxFields }> {
  const path = `${directory}/load.rdb`;
  writeFileSync(path, bytes);
  const keyspace = new Keyspace();
  const buffers: Buffer[] = [];
  const open: Disk['open'] = async (...args) => {
    const file = await systemDisk.open(...args);
    const read = file.read.bind(file);
    file.read = (position, room) => {
      buffers.push(room);
      return read(position, room);
    };
    return file;
  };
  const { aux } = await loadRdb({ ...systemDisk, open }, path, keyspace);
  // A larger file would reuse the read buffers, so no value may still point into them.
  for (const buffer of buffers) buffer.fill(0xff);
  return { keyspace, aux };
}

const dbs = [0, 5];

function latin1Time(ms: number): string {
  const bytes = Buffer.alloc(8);
  bytes.writeBigInt64LE(BigInt(ms));
  return bytes.latin1Slice();
}

describe('a snapshot', () => {
  it('is loaded with the same order and encodings', async () => {
    const keyspace = new Keyspace();
    fillKeyspace(keyspace, new Rng(1), 150);
    const shrunk = new SetValue();
    for (let i = 0; i < 200; i++) shrunk.add(`m${i}`);
    for (let i = 0; i < 190; i++) shrunk.delete(`m${i}`);
    keyspace.database(0).set('shrunk', shrunk);
    const overfull = new ListValue();
    overfull.pushAll(new Array(1500).fill('abcd'), 0, 'tail');
    expect(overfull.encoding).toBe('listpack');
    keyspace.database(0).set('overfull', overfull);
    const loaded = await load(writeRdb(keyspace));
    const { 'helios-digest': digest, ...aux } = Object.fromEntries(loaded.aux);
    expect(aux).toEqual({ 'helios-checksum': 'crc32', ...Object.fromEntries(AUX) });
    expect(digest).toMatch(/^[0-9a-f]{16} 152 [0-9a-f]{8}$/);
    for (const db of dbs)
      expect(dumpExactly(loaded.keyspace, db)).toEqual(dumpExactly(keyspace, db));
    expect(loaded.keyspace.bytes).toBeGreaterThan(0);
  });

  it('contains the state at its start, whatever changes between the steps', async () => {
    // Loading also verifies the digest of the snapshot.
    for (let seed = 1; seed <= tries(12); seed++) {
      const rng = new Rng(seed);
      const keyspace = new Keyspace();
      fillKeyspace(keyspace, rng, 150);
      for (let i = 0; i < 30; i++) keyspace.database(0).delete(`key:${rng.below(150)}`);
      const before = dbs.map((db) => dumpExactly(keyspace, db));
      const bytes = writeRdb(keyspace, () => mutate(keyspace, rng));
      const loaded = await load(bytes);
      expect(dbs.map((db) => dumpExactly(loaded.keyspace, db))).toEqual(before);
    }
  });

  it("uses Valkey's encoding of field TTLs when written for Valkey", async () => {
    const keyspace = new Keyspace();
    const hash = new HashValue();
    for (const field of ['a', 'b']) hash.set(field, `value of ${field}`);
    hash.setExpireAt('b', 2 ** 41 + 7);
    keyspace.database(0).set('hash', hash);
    const bytes = writeRdb(keyspace, undefined, true);
    expect(bytes.latin1Slice(0, 9)).toBe('VALKEY080');
    const b = `\x01b\x0avalue of b${latin1Time(2 ** 41 + 7)}`;
    const a = `\x01a\x0avalue of a${'\xff'.repeat(8)}`;
    expect(bytes.latin1Slice()).toContain(`\x16\x04hash\x02${a}${b}`);
    const { keyspace: loaded } = await load(bytes);
    expect(dumpExactly(loaded, 0)).toEqual(dumpExactly(keyspace, 0));
  });

  it.skipIf(IS_SAMPLING)(
    'has the same digest when verified and when loaded, even with values larger than a window',
    async () => {
      const keyspace = new Keyspace();
      fillKeyspace(keyspace, new Rng(21), 500);
      const database = keyspace.database(0);
      for (let i = 0; i < 20; i++)
        database.set(`long${i}`, String.fromCharCode(i).repeat(i * 7919));
      database.set('longest', 'x'.repeat(700_000));
      const bytes = writeRdb(keyspace);
      expect(bytes.length).toBeGreaterThan(2_000_000);
      const path = `${directory}/verify.rdb`;
      const verify = () => verifyRdb(systemDisk, path, new Pacer(systemClock, 1));
      writeFileSync(path, bytes);
      const report = await verify();
      const loaded = new Digest();
      for (const db of dbs) {
        const { table } = keyspace.database(db);
        for (let slot = 0; slot < table.slotCount; slot++) {
          const value = table.valueAt(slot);
          if (value !== undefined) loaded.add(db, table.keyAt(slot)!, value, table.expireAt(slot));
        }
      }
      expect(`${report.digest} ${report.keys}`).toBe(`${loaded} ${loaded.keys}`);
      const rng = new Rng(22);
      for (let i = 0; i < 3; i++) {
        const damaged = Buffer.from(bytes);
        damaged[rng.below(damaged.length)]! ^= 1 << rng.below(8);
        writeFileSync(path, damaged);
        await expect(verify()).rejects.toMatchObject({ code: 'E_RDB' });
      }
    },
  );

  it.skipIf(IS_SAMPLING)('is loaded without buffering a whole collection', async () => {
    const keyspace = new Keyspace();
    const database = keyspace.database(0);
    const items = Array.from({ length: 4000 }, (_, i) => `${i}`.padEnd(1000, '.'));
    const hash = new HashValue();
    const sortedSet = new SortedSetValue();
    const stream = new StreamValue();
    items.forEach((item, i) => {
      hash.set(item, item);
      sortedSet.set(item, i);
      stream.append({ ms: i + 1, seq: 0 }, ['field', item], 0);
    });
    const group = stream.addGroup('group', ID_MIN, 0);
    const consumer = group.addConsumer('consumer', 1);
    for (let ms = 1; ms <= 60_000; ms++) {
      group.load({ ms, seq: 0 }, 1, 1);
      group.own({ ms, seq: 0 }, consumer);
    }
    database.set('list', ListValue.restore(items, 'quicklist'));
    database.set('set', SetValue.restore(items, 'hashtable'));
    database.set('hash', hash);
    database.set('sorted set', sortedSet);
    database.set('stream', stream);
    const path = `${directory}/large.rdb`;
    writeFileSync(path, writeRdb(keyspace));
    let longest = 0;
    const disk: Disk = Object.assign(Object.create(systemDisk), {
      async open(...args: Parameters<Disk['open']>) {
        const file = await systemDisk.open(...args);
        const read = (position: number, room: Buffer) => {
          longest = Math.max(longest, room.length);
          return file.read(position, room);
        };
        return { size: file.size, read, close: () => file.close() };
      },
    });
    const loaded = new Keyspace();
    await loadRdb(disk, path, loaded);
    await verifyRdb(disk, path, new Pacer(systemClock, 1));
    expect(dumpExactly(loaded, 0)).toEqual(dumpExactly(keyspace, 0));
    expect(longest).toBeLessThanOrEqual(2 ** 20);
  });

  it('is rejected without a checksum, since corrupt values would go undetected', async () => {
    const keyspace = new Keyspace();
    keyspace.database(0).set('key', 'value');
    const bytes = writeRdb(keyspace);
    bytes.write('VALUE', bytes.indexOf('value'));
    bytes.fill(0, bytes.length - 8);
    await expect(load(bytes)).rejects.toMatchObject({ code: 'E_RDB' });
  });

  it('restores the key table layout, so later writes give the same key order and random choices', async () => {
    const keyspace = new Keyspace();
    fillKeyspace(keyspace, new Rng(6), 120);
    const rng = new Rng(7);
    for (let i = 0; i < 60; i++) keyspace.database(0).delete(`key:${rng.below(120)}`);
    for (const key of ['a', 'b', 'c']) keyspace.database(9).set(key, key);
    for (const key of ['a', 'c', 'b']) keyspace.database(9).delete(key);
    const { keyspace: loaded } = await load(writeRdb(keyspace));
    for (const each of [keyspace, loaded]) {
      const later = new Rng(8);
      for (let i = 0; i < 90; i++) {
        const key = `key:${later.below(150)}`;
        if (later.below(3) === 0) each.database(0).delete(key);
        else each.database(0).set(key, String(i));
        each.database(9).set(key, '');
      }
    }
    const order = (each: Keyspace) =>
      [0, 9].map((db) => {
        const { table } = each.database(db);
        return Array.from({ length: table.slotCount }, (_, slot) => table.keyAt(slot));
      });
    expect(order(loaded)).toEqual(order(keyspace));
    expect(loaded.database(0).table.slotCount).toBe(keyspace.database(0).table.slotCount);
    const choices = (each: Keyspace) => {
      const random = new Rng(9);
      return Array.from({ length: 50 }, () => each.database(0).randomKey(random, 0));
    };
    expect(choices(loaded)).toEqual(choices(keyspace));
  });

  it.skipIf(IS_SAMPLING)(
    'is loaded even if a database has more table slots than a V8 Set can hold',
    async () => {
      const keyspace = new Keyspace();
      const { table } = keyspace.database(0);
      table.setLayout(
        2 ** 24 + 2,
        new Uint32Array(2 ** 24 + 1).map((_, i) => i),
      );
      keyspace.database(0).set('key', 'value');
      const { keyspace: loaded } = await load(writeRdb(keyspace));
      expect(loaded.database(0).table.find('key')).toBe(2 ** 24 + 1);
      expect(loaded.database(0).table.freeSlots.length).toBe(2 ** 24 + 1);
    },
  );

  it('has the same bytes for the same history, whatever changes between the steps', () => {
    const filledKeyspace = (): Keyspace => {
      const keyspace = new Keyspace();
      fillKeyspace(keyspace, new Rng(9), 150);
      return keyspace;
    };
    const quiet = writeRdb(filledKeyspace());
    const busy = filledKeyspace();
    const rng = new Rng(10);
    expect(writeRdb(busy, () => mutate(busy, rng)).equals(quiet)).toBe(true);
  });

  it('unpacks an oversized listpack from another server into a quicklist', () => {
    const long = ListValue.restore(new Array(10_000).fill('element'), 'listpack');
    const restored = restoreValue(dumpValue(long)!) as ListValue;
    expect([restored.encoding, restored.length]).toEqual(['quicklist', 10_000]);
  });

  it('has the same values as DUMP and RESTORE', () => {
    const rng = new Rng(3);
    for (let i = 0; i < 200; i++) {
      const payload = dumpValue(randomValue(rng))!;
      expect(dumpValue(restoreValue(payload)!)).toBe(payload);
      const at = rng.below(payload.length);
      const flipped = String.fromCharCode(payload.charCodeAt(at) ^ (1 << rng.below(8)));
      expect(restoreValue(payload.slice(0, at) + flipped + payload.slice(at + 1))).toBeNull();
      expect(restoreValue(payload.slice(0, at))).toBeNull();
    }
  });
});

function mutate(keyspace: Keyspace, rng: Rng): void {
  for (let i = 0; i < 6; i++) {
    const database = keyspace.database(rng.below(2) * 5);
    const key = `key:${rng.below(200)}`;
    const kind = rng.below(40);
    if (kind === 0) keyspace.flush([database]);
    else if (kind === 1) keyspace.swap(keyspace.database(0), keyspace.database(5));
    else if (kind < 12) database.delete(key);
    else if (kind < 20) database.set(key, randomValue(rng));
    else if (kind < 26 && database.has(key, 0)) database.setExpireAt(key, 5e12);
    else if (kind < 30) database.persist(key);
    else {
      const value = database.lookupWrite(key, 0);
      if (value === undefined) continue;
      for (let edits = rng.below(40); edits > 0; edits--) edit(value, rng);
      if (typeof value !== 'object' || value.type === 'string' || size(value) > 0) {
        database.update(key, value, 'set');
      } else {
        database.delete(key);
      }
    }
  }
}

function size(value: CollectionValue): number {
  return value instanceof ListValue ? value.length : value.size;
}

/** Changes one element of a collection, or a few. */
function edit(value: Value, rng: Rng): void {
  if (typeof value !== 'object' || value.type === 'string') return;
  const at = rng.below(size(value) + 1);
  const adds = at === size(value) || rng.below(2) === 0;
  const text = `extra${rng.below(1e6)}`;
  if (value instanceof SetValue) {
    if (adds) value.add(text);
    else value.delete(value.at(at));
  } else if (value instanceof HashValue) {
    const field = at < value.size ? value.at(at)[0] : text;
    if (adds) value.set(field, text);
    else if (rng.below(3) > 0) value.delete(field);
    else value.setExpireAt(field, 5e12 * rng.below(2));
  } else if (value instanceof SortedSetValue) {
    if (adds) value.set(text, at);
    else if (rng.below(9) === 0) value.take(at, at + 300, [], []);
    else value.delete(value.at(at)![0]);
  } else if (value instanceof StreamValue) {
    editStream(value, adds, rng);
  } else {
    editList(value, at, adds, rng);
  }
}

function editList(list: ListValue, at: number, adds: boolean, rng: Rng): void {
  const kind = rng.below(5);
  if (adds) list.insertAt([0, list.length, at][kind] ?? 0, `extra${at}`);
  else if (kind === 0) list.set(at, 'changed');
  else if (kind === 1) list.removeEqual(list.get(at)!, 2, true);
  else if (kind === 2 && rng.below(9) === 0) list.keep(at, list.length);
  else list.removeAt([0, list.length - 1][kind - 3] ?? at);
}

function editStream(stream: StreamValue, adds: boolean, rng: Rng): void {
  const ids = [...stream].map(({ id }) => id);
  const id = ids[rng.below(ids.length)];
  if (adds || id === undefined) {
    const next = idAfter(stream.lastId)!;
    stream.append(next, ['id', '1'], 0);
    for (const group of stream.groups) group.assign(next, group.consumers[0]!);
  } else if (rng.below(9) === 0) {
    stream.trim({ length: null, first: id, approximate: false, limit: 1000 });
  } else {
    stream.delete([id]);
    for (const group of stream.groups) {
      const place = group.pending.find(id);
      if (place >= 0) group.setDelivery(place, 5, 5);
      group.release(ids[0]!);
    }
  }
}

it('a migrating value can arrive in chunks of any size', () => {
  const rng = new Rng(5);
  for (let run = 0; run < 25; run++) {
    const keyspaces = [new Keyspace(), new Keyspace()] as const;
    keyspaces[0].database(0).set('key', randomValue(rng));
    const parts = [...partsOf(keyspaces[0].database(0).peek('key', 0)!)];
    const text = parts.join('');
    let arriving = new ArrivingValue(DEFAULT_LIMITS);
    let at = 0;
    for (let next = 0; next < text.length; at = next) {
      next = at + 1 + rng.below(text.length);
      if (next >= text.length) break;
      arriving.add(text.slice(at, next));
      // Simulates a reload from a snapshot.
      if (rng.below(3) === 0) arriving = new ArrivingValue(DEFAULT_LIMITS, arriving.text);
    }
    keyspaces[1].database(0).set('key', arriving.end(text.slice(at))!);
    const [sent, arrived] = keyspaces.map((keyspace) => dumpExactly(keyspace, 0));
    expect(arrived).toEqual(sent);
  }
});

function* partsOf(value: Value): Generator<string> {
  const parts = migrationParts(value, 0);
  for (;;) {
    const { done, value: part } = parts.next();
    if (part !== null) yield part;
    if (done === true) return;
  }
}
