// RDB files go both ways: redis-server loads ours, and we load those of redis-server.

import { execFileSync } from 'node:child_process';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { systemDisk } from '../../src/platform/files/disk.js';
import { Rng } from '../../src/store/base/rng.js';
import { HashValue } from '../../src/store/keyspace/hash.js';
import { Keyspace } from '../../src/store/keyspace/keyspace.js';
import { dumpValue, restoreValue } from '../../src/store/storage/rdb/dump.js';
import { loadRdb } from '../../src/store/storage/rdb/reader.js';
import { databaseContents } from '../harness/database-contents.js';
import {
  checkerOf,
  HAS_FIELD_TIMES,
  HAS_REDIS,
  IS_VALKEY,
  RedisServer,
} from '../harness/redis-server.js';
import { temporaryDirectory } from '../harness/temporary-directory.js';
import { dumpKeyspace, fillKeyspace, writeRdb } from '../unit/store/storage/rdb/contents.js';

const dbs = [0, 5];
let directory = '';
beforeAll(() => {
  directory = temporaryDirectory();
});
afterAll(() => rmSync(directory, { recursive: true }));

/** Compares key by key, so that a failure prints one key and not all the data. */
function expectSame(found: Map<string, string>, expected: Map<string, string>): void {
  expect([...found.keys()].sort()).toEqual([...expected.keys()].sort());
  for (const [key, text] of expected) {
    if (found.get(key) === text) continue;
    expect(JSON.stringify([key, found.get(key)]).slice(0, 300)).toBe(
      JSON.stringify([key, text]).slice(0, 300),
    );
    throw new Error(`${JSON.stringify(key)} differs after the first 300 characters`);
  }
}

describe.skipIf(!HAS_REDIS)('with a real Redis', () => {
  it('our snapshots are accepted by redis-check-rdb and loaded by redis-server', async () => {
    const keyspace = new Keyspace();
    fillKeyspace(keyspace, new Rng(2), 300);
    const hash = new HashValue();
    for (const field of ['a', 'b']) hash.set(field, 'x');
    if (HAS_FIELD_TIMES) hash.setExpireAt('b', 4e12);
    keyspace.database(0).set('expiring', hash);
    const path = `${directory}/ours.rdb`;
    writeFileSync(path, writeRdb(keyspace, undefined, IS_VALKEY && HAS_FIELD_TIMES));
    const checked = execFileSync(checkerOf('rdb'), [path], { encoding: 'latin1' });
    expect(checked).toMatch(/RDB looks OK/);
    const oracle = await RedisServer.start(directory, '--dbfilename', 'ours.rdb');
    try {
      for (const db of dbs) {
        expectSame(await databaseContents(oracle.client, db), dumpKeyspace(keyspace, db));
      }
    } finally {
      await oracle.kill();
    }
  });

  it.each([
    ['default encodings', []],
    [
      'no compact encodings, no compression',
      ['--rdbcompression', 'no', ...compactEncodingFlags('0')],
    ],
    ['only compact encodings', compactEncodingFlags('100000')],
    ['no checksum', ['--rdbchecksum', 'no']],
  ])('snapshots of redis-server are loaded: %s', async (_, options) => {
    const oracle = await RedisServer.start(directory, '--dbfilename', 'theirs.rdb', ...options);
    try {
      await fillOracle(oracle);
      await oracle.client.save();
      const keyspace = new Keyspace();
      await loadRdb(systemDisk, `${directory}/theirs.rdb`, keyspace);
      for (const db of dbs) {
        expectSame(dumpKeyspace(keyspace, db), await databaseContents(oracle.client, db));
      }
      const payload = (await oracle.client.dumpBuffer('l:a:700'))!.latin1Slice();
      expect(restoreValue(payload)).not.toBeNull();
      const ours = Buffer.from(dumpValue(restoreValue(payload)!)!, 'latin1');
      await oracle.client.restore('again', 0, ours);
      expect(await oracle.client.lrange('again', 0, -1)).toEqual(
        await oracle.client.lrange('l:a:700', 0, -1),
      );
    } finally {
      await oracle.kill();
    }
  });

  it('randomly truncated and corrupted dumps are rejected with E_RDB', async () => {
    const bytes = readFileSync(`${directory}/theirs.rdb`).subarray(0, 40_000);
    const rng = new Rng(4);
    for (let i = 0; i < 150; i++) {
      const damaged = Buffer.from(bytes.subarray(0, 10 + rng.below(bytes.length - 10)));
      for (let n = rng.below(3); n > 0; n--)
        damaged[9 + rng.below(damaged.length - 9)] = rng.below(256);
      writeFileSync(`${directory}/load.rdb`, damaged);
      const loading = loadRdb(systemDisk, `${directory}/load.rdb`, new Keyspace());
      await expect(loading).rejects.toMatchObject({ code: 'E_RDB' });
    }
  });
});

function compactEncodingFlags(limit: string): string[] {
  const names = ['hash-max-listpack', 'zset-max-listpack'];
  const both = names.flatMap((name) => [`--${name}-entries`, limit, `--${name}-value`, limit]);
  return [...both, '--set-max-intset-entries', limit];
}

async function fillOracle({ client }: RedisServer): Promise<void> {
  const texts: Record<string, (i: number) => string> = {
    a: (i) => `item ${i}`,
    b: (i) => String(i * i * i * 1009 - 5e8),
    c: (i) => `${'compressible '.repeat(i % 9)}${i}`,
    d: (i) => String(-i),
  };
  for (const db of dbs) {
    await client.select(db);
    const batch = client.pipeline();
    for (const [name, text] of Object.entries(texts)) {
      for (const size of [1, 5, 200, 700]) {
        const items = Array.from({ length: size }, (_, i) => text(i));
        const key = `${name}:${size}`;
        batch.set(`s:${key}`, items.join(' '), 'PXAT', 4e12 + size);
        batch.set(`n:${key}`, text(size));
        batch.rpush(`l:${key}`, ...items);
        batch.sadd(`t:${key}`, ...items);
        batch.hset(`h:${key}`, ...items.flatMap((item) => [item, `${item}!`]));
        for (const item of items) batch.xadd(`x:${key}`, '*', 'id', item, 'data', `${item}!`);
        batch.zadd(`z:${key}`, ...items.flatMap((item, i) => [String(i * 0.25 - 3), item]));
      }
    }
    for (const key of HAS_FIELD_TIMES ? ['h:a:5', 'h:a:700'] : []) {
      batch.call('HPEXPIREAT', key, 4e12, 'FIELDS', 2, 'item 1', 'item 3');
    }
    batch.zadd('z:inf', '+inf', 'a', '-inf', 'b', '1e300', 'c');
    batch.rpush('l:large', 'x'.repeat(100_000), 'y', 'z'.repeat(9000));
    batch.xgroup('CREATE', 'x:a:700', 'workers', '0');
    batch.xreadgroup('GROUP', 'workers', 'a', 'COUNT', 300, 'STREAMS', 'x:a:700', '>');
    batch.xreadgroup('GROUP', 'workers', 'b', 'COUNT', 300, 'STREAMS', 'x:a:700', '>');
    batch.xtrim('x:a:700', 'MAXLEN', 350);
    batch.xadd('x:mixed', '18446744073709551615-1', 'a', '1');
    batch.xadd('x:mixed', '18446744073709551615-18446744073709551615', 'b', '2', 'a', '3');
    await batch.exec();
  }
  await client.select(0);
}
