// Old compact formats, encoded by hand from their descriptions, because no available server writes
// them.

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { HashValue } from '../../../../../src/store/keyspace/hash.js';
import type { ListValue } from '../../../../../src/store/keyspace/list.js';
import { Listpack } from '../../../../../src/store/keyspace/listpack.js';
import { DEFAULT_LIMITS } from '../../../../../src/store/keyspace/packing-limits.js';
import type { SortedSetValue } from '../../../../../src/store/keyspace/sorted-set.js';
import { TYPE } from '../../../../../src/store/storage/rdb/format.js';
import { RdbInput } from '../../../../../src/store/storage/rdb/input.js';
import {
  expandLzf,
  PackedError,
  readZiplist,
  readZipmap,
} from '../../../../../src/store/storage/rdb/packed.js';
import { readListpack } from '../../../../../src/store/storage/rdb/packed-input.js';
import { readValue } from '../../../../../src/store/storage/rdb/value-reader.js';

/** A ziplist of strings up to 63 bytes and small integers. */
function ziplist(entries: (string | Buffer)[]): Buffer {
  const parts: Buffer[] = [];
  let previous = 0;
  for (const entry of entries) {
    const body =
      typeof entry === 'string'
        ? Buffer.concat([Buffer.from([entry.length]), Buffer.from(entry, 'latin1')])
        : entry;
    const head =
      previous < 254
        ? Buffer.from([previous])
        : Buffer.from([254, previous & 255, previous >> 8, 0, 0]);
    parts.push(head, body);
    previous = head.length + body.length;
  }
  const bytes = Buffer.concat([Buffer.alloc(10), ...parts, Buffer.from([255])]);
  bytes.writeUInt32LE(bytes.length, 0);
  bytes.writeUInt32LE(bytes.length - 1 - previous, 4);
  bytes.writeUInt16LE(entries.length, 8);
  return bytes;
}

function decodeValue(type: number, ...blobs: Buffer[]): unknown {
  const parts = blobs.map((blob) => {
    const length = Buffer.from([0x80, 0, 0, blob.length >> 8, blob.length & 255]);
    return Buffer.concat([length, blob]);
  });
  const bytes = Buffer.concat(parts);
  const origin = { hint: '', isOwn: false, limits: DEFAULT_LIMITS, now: 0 };
  return readValue(new RdbInput(bytes.length, bytes), type, origin).next().value;
}

const INTEGERS: [Buffer, string][] = [
  [Buffer.from([0xf1]), '0'],
  [Buffer.from([0xfd]), '12'],
  [Buffer.from([0xfe, 0x80]), '-128'],
  [Buffer.from([0xc0, 0x00, 0x80]), '-32768'],
  [Buffer.from([0xf0, 0xff, 0xff, 0x7f]), '8388607'],
  [Buffer.from([0xd0, 0, 0, 0, 0x80]), '-2147483648'],
  [Buffer.from([0xe0, 255, 255, 255, 255, 255, 255, 255, 0x7f]), '9223372036854775807'],
];

describe('ziplist', () => {
  it('reads strings of every length encoding and integers of every size', () => {
    const middle = Buffer.concat([Buffer.from([0x41, 0x2c]), Buffer.alloc(300, 'm')]);
    const long = Buffer.concat([Buffer.from([0x80, 0, 0, 0x4e, 0x20]), Buffer.alloc(20000, 'l')]);
    const integers = INTEGERS.map(([bytes]) => bytes);
    expect(readZiplist(ziplist(['', 'ab', middle, long, 'z', ...integers]))).toEqual([
      '',
      'ab',
      'm'.repeat(300),
      'l'.repeat(20000),
      'z',
      ...INTEGERS.map(([, text]) => text),
    ]);
  });

  it('is read as a list, hash or sorted set', () => {
    const entries = ziplist(['b', '1', 'a', '2.5']);
    const list = decodeValue(TYPE.listZiplist, entries) as ListValue;
    expect([[...list], list.encoding]).toEqual([['b', '1', 'a', '2.5'], 'listpack']);
    const hash = decodeValue(TYPE.hashZiplist, entries) as HashValue;
    expect([...hash]).toEqual([
      ['b', '1'],
      ['a', '2.5'],
    ]);
    const zset = decodeValue(TYPE.zsetZiplist, entries) as SortedSetValue;
    expect([...zset]).toEqual([
      ['b', 1],
      ['a', 2.5],
    ]);
    expect(() => decodeValue(TYPE.hashZiplist, ziplist(['odd']))).toThrow(/is odd/);
    expect(() => decodeValue(TYPE.zsetZiplist, ziplist(['a', 'x']))).toThrow(/not a number/);
  });
});

describe('zipmap', () => {
  it('is read as a hash, without the free bytes after a value', () => {
    const parts = [2, 1, 97, 2, 1, 49, 50, 0, 1, 98, 253, 1, 0, 0, 0, 0, 51, 255];
    const map = Buffer.from(parts);
    expect(readZipmap(map)).toEqual(['a', '12', 'b', '3']);
    expect([...(decodeValue(TYPE.hashZipmap, map) as HashValue)]).toEqual([
      ['a', '12'],
      ['b', '3'],
    ]);
  });
});

describe('LZF', () => {
  it('decompresses literals and short, long and overlapping references', () => {
    const long = Buffer.from([1, 97, 98, 0xe0, 5, 1]);
    expect(expandLzf(long, 16).latin1Slice()).toBe('ab'.repeat(8));
    expect(expandLzf(Buffer.from([0, 97, 0x20, 0]), 4).latin1Slice()).toBe('aaaa');
  });
});

function listpackOf(texts: readonly string[]): Buffer {
  const listpack = new Listpack();
  for (const text of texts) listpack.push(text);
  return Buffer.from(listpack.view());
}

describe('damage', () => {
  it.each([
    ['ziplist', readZiplist, ziplist(['abc', 'd', '12', ...INTEGERS.map(([bytes]) => bytes)])],
    ['zipmap', readZipmap, Buffer.from([2, 1, 97, 2, 0, 49, 50, 1, 98, 1, 0, 51, 255])],
    ['LZF', (bytes: Buffer) => [expandLzf(bytes, 16)], Buffer.from([1, 97, 98, 0xe0, 5, 1])],
    ['listpack', readListpack, listpackOf(['abc', '5', '-4000', '70000', 'x'.repeat(70)])],
  ])(
    'to %s data never makes the decoder throw anything but PackedError',
    async (_, read, valid) => {
      const edit = fc.tuple(fc.nat(valid.length - 1), fc.nat(255));
      await fc.assert(
        fc.property(fc.array(edit, { maxLength: 4 }), fc.nat(valid.length), (edits, length) => {
          const bytes = Buffer.from(valid);
          for (const [at, byte] of edits) bytes[at] = byte;
          for (const damaged of [bytes, bytes.subarray(0, length)]) {
            try {
              read(damaged);
            } catch (error) {
              expect(error).toBeInstanceOf(PackedError);
            }
          }
        }),
        { numRuns: 2000 },
      );
    },
  );
});
