// Files and DUMP payloads of the servers that have formats of their own: Redis 7.4 and 8.8, Valkey
// 9. The files were saved by these servers, with all types, small and large encodings, and fields
// of hashes that expired five seconds later.

import { writeFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { Part } from '../../../../../src/cli/import/part.js';
import { readInBatches } from '../../../../../src/cli/import/rdb-keys.js';
import { systemDisk } from '../../../../../src/platform/files/disk.js';
import { Keyspace } from '../../../../../src/store/keyspace/keyspace.js';
import { Crc64 } from '../../../../../src/store/storage/rdb/crc64.js';
import { loadRdbFile } from '../../../../../src/store/storage/rdb/reader.js';
import { UnsupportedData } from '../../../../../src/store/storage/rdb/unsupported.js';
import { temporaryDirectory } from '../../../../harness/temporary-directory.js';
import { dumpKeyspace } from './contents.js';

interface Server {
  readonly name: string;
  /** Base64. */
  readonly file: string;
  /** A file with hash fields that expire in 2100. The Redis 8.8 file also has unsupported types. */
  readonly expiring: string;
}

const SERVERS: readonly Server[] = [
  {
    name: 'Redis 7.4',
    file: [
      'UkVESVMwMDEy+glyZWRpcy12ZXIFNy40Ljf6CnJlZGlzLWJpdHPAQPoFY3RpbWXCeXIsa/oIdXNlZC1tZW3CUHoU',
      'APoIYW9mLWJhc2XAAP4A+xEBAAZwYWNrZWTDCkB4AmFiYeBqAQFhYhUGc3RyZWFtARAAAAAAAAAAAQAAAAAAAAAB',
      'OjoAAAAYAAIBAQEBAYFhAgABAgEAAQABAQEEAQEBAQEAAQIBgWECAgGBYgIDAQgBAgECAQABBAEEAf8CAwEBAQIB',
      'AwEHd29ya2VycwMBAwIAAAAAAAAAAQAAAAAAAAABGCefpaIBAAABAAAAAAAAAAMAAAAAAAAAAWonn6WiAQAAAQIF',
      'YWxpY2UYJ5+logEAABgnn6WiAQAAAQAAAAAAAAABAAAAAAAAAAEDYm9iaiefpaIBAABqJ5+logEAAAEAAAAAAAAA',
      'AwAAAAAAAAABEARoYXNoEREAAAAEAIFhAgEBgWICAgH/GQRrZXB0SGqupaIBAAAVFQAAAAYAgWICAgEAAYFhAgEB',
      'AAH/AAR0ZXh0BWhlbGxvGQRzb21lZzyfpaIBAAAdHQAAAAYAgWECAQH0ZzyfpaIBAAAJgWICAgEAAf8LCGludGVn',
      'ZXJzDgIAAAADAAAAAQACAAMAEgRsb25nAwINDQAAAAMAAQECAQMB/wINDQAAAAMABAEFAQYB/wILCwAAAAIABwEI',
      'Af/8ANjDLLsDAAAABXVudGlswTQIEgRsaXN0AQIPDwAAAAMAgWECgWICBwH/BAV0YWJsZQUBYcABAWTABAFiwAIB',
      'ZcAFAWPAAxQFd29yZHMNDQAAAAIAgXgCgXkC/xgEbW9yZTE9n6WiAQAABQEBYcABAAFkwAQAAWLAAgABZcAFAQFj',
      'wAMABm51bWJlcsE5MAUFcmFua3MGAWYAAAAAAADwfwFlAAAAAAAAFEABZAAAAAAAABBAAWMAAAAAAAAIQAFiAAAA',
      'AAAAAEABYQAAAAAAAPA/EQZzY29yZXMVFQAAAAQAgWIC3/4CgWECgzEuNQT/AgRtYW55BgFhAWYBZAFiAWUBY/4D',
      '+wEAAAVvdGhlcsAB//Ce2yj3mmqz',
    ].join(''),
    expiring: [
      'UkVESVMwMDEy+glyZWRpcy12ZXIFNy40Ljf6CnJlZGlzLWJpdHPAQPoFY3RpbWXCenIsa/oIdXNlZC1tZW3CgHsV',
      'APoIYW9mLWJhc2XAAP4A+wIAGQRjYXJ0ANjDLLsDAAAdHQAAAAYAgWECAQH0ANjDLLsDAAAJgWICAgEAAf8ABHRl',
      'eHTAAf4C+wEAGAZiYXNrZXQA2MMsuwMAAAUBAWHAAQABZMAEAAFiwAIAAWXABQABY8AD/0dmu6UXoJ/1',
    ].join(''),
  },
  {
    name: 'Redis 8.8',
    file: [
      'UkVESVMwMDE0+glyZWRpcy12ZXIFOC44LjD6CnJlZGlzLWJpdHPAQPoFY3RpbWXCfXIsa/oIdXNlZC1tZW3CAE0R',
      'APoIYW9mLWJhc2XAAP4A+xIBEQZzY29yZXMVFQAAAAQAgWIC3/4CgWECgzEuNQT/GwRvbmNlARAAAAGipZ85NQAA',
      'AAAAAAAAHBwAAAAKAAEBAAEBAYFhAgABAgEAAQABAQEEAf8BgQAAAaKlnzk1AIEAAAGipZ85NQAAAAEAQGRAZAEI',
      'cHJvZHVjZXIBB29yZGVyLTGBAAABoqWfOTUAAQASBGxpc3QBAg8PAAAAAwCBYQKBYgIHAf8UBXdvcmRzDQ0AAAAC',
      'AIF4AoF5Av8ABnBhY2tlZMMKQHgCYWJh4GoBAWFiAAZudW1iZXLBOTAFBXJhbmtzBgFmAAAAAAAA8H8BZQAAAAAA',
      'ABRAAWQAAAAAAAAQQAFjAAAAAAAACEABYgAAAAAAAABAAWEAAAAAAADwPxkEa2VwdMV7rqWiAQAAFRUAAAAGAIFi',
      'AgIBAAGBYQIBAQAB/wsIaW50ZWdlcnMOAgAAAAMAAAABAAIAAwASBGxvbmcDAg0NAAAAAwABAQIBAwH/Ag0NAAAA',
      'AwAEAQUBBgH/AgsLAAAAAgAHAQgB/wAEdGV4dAVoZWxsbwQFdGFibGUFAWXABQFkwAQBY8ADAWHAAQFiwAL8ANjD',
      'LLsDAAAABXVudGlswTQIEARoYXNoEREAAAAEAIFhAgEBgWICAgH/GARtb3JlIU6fpaIBAAAFAAFlwAUAAWTABAEB',
      'Y8ADAQFhwAEAAWLAAgIEbWFueQYBZQFkAWMBYQFmAWIbBnN0cmVhbQEQAAAAAAAAAAEAAAAAAAAAATo6AAAAGAAC',
      'AQEBAQGBYQIAAQIBAAEAAQEBBAEBAQEBAAECAYFhAgIBgWICAwEIAQIBAgEAAQQBBAH/AgMBAQECAQMBB3dvcmtl',
      'cnMDAQMCAAAAAAAAAAEAAAAAAAAAAfc3n6WiAQAAAQAAAAAAAAADAAAAAAAAAAEAAAAAAAAAAAECBWFsaWNl9zef',
      'paIBAAD3N5+logEAAAEAAAAAAAAAAQAAAAAAAAABA2JvYj84n6WiAQAAPzifpaIBAAAAAQAAAAAAAAADAAAAAAAA',
      'AAFAZEBkAAAAGQRzb21lck2fpaIBAAAdHQAAAAYAgWECAQH0ck2fpaIBAAAJgWICAgEAAf/+A/sBAAAFb3RoZXLA',
      'Af/JjYO+PNV4gQ==',
    ].join(''),
    expiring: [
      'UkVESVMwMDE0+glyZWRpcy12ZXIFOC44LjD6CnJlZGlzLWJpdHPAQPoFY3RpbWXCfnIsa/oIdXNlZC1tZW3CKAgT',
      'APoIYW9mLWJhc2XAAP4A+wMAAAR0ZXh0wAEZBGNhcnQA2MMsuwMAAB0dAAAABgCBYQIBAfQA2MMsuwMAAAmBYgIC',
      'AQAB/wcHdmVjdG9yc4G95y2iux60AAIDAgECUAECAAUEZWxlbQUDKlV/AgYCAQKAAQAAAAIAAiACAAKBP01BskBv',
      'd1EA/gL7AgAYBmJhc2tldADYwyy7AwAABQABZcAFAAFkwAQAAWPAAwEBYcABAAFiwAIcB251bWJlcnMDAAEDAWEC',
      'AwFiAwMBY/9Arf2iHTD99w==',
    ].join(''),
  },
  {
    name: 'Valkey 9',
    file: [
      'VkFMS0VZMDgw+gp2YWxrZXktdmVyBTkuMS4w+gpyZWRpcy1iaXRzwED6BWN0aW1lwoJyLGv6CHVzZWQtbWVtwhDY',
      'EwD6CGFvZi1iYXNlwAD+APsRAQAEdGV4dAVoZWxsb/wA2MMsuwMAAAAFdW50aWzBNAgSBGxvbmcDAg0NAAAAAwAB',
      'AQIBAwH/Ag0NAAAAAwAEAQUBBgH/AgsLAAAAAgAHAQgB/wsIaW50ZWdlcnMOAgAAAAMAAAABAAIAAwARBnNjb3Jl',
      'cxUVAAAABACBYgLf/gKBYQKDMS41BP8FBXJhbmtzBgFmAAAAAAAA8H8BZQAAAAAAABRAAWQAAAAAAAAQQAFjAAAA',
      'AAAACEABYgAAAAAAAABAAWEAAAAAAADwPxYEc29tZQIBYcABrmCfpaIBAAABYsAC//////////8CBG1hbnkGAWEB',
      'YgFjAWQBZQFmBAV0YWJsZQUBYcABAWLAAgFjwAMBZMAEAWXABRYEbW9yZQUBYcABhWGfpaIBAAABYsAC////////',
      '//8BY8ADhWGfpaIBAAABZMAE//////////8BZcAF//////////8UBXdvcmRzDQ0AAAACAIF4AoF5Av8SBGxpc3QB',
      'Ag8PAAAAAwCBYQKBYgIHAf8EBGtlcHQCAWHAAQFiwAIABm51bWJlcsE5MAAGcGFja2VkwwpAeAJhYmHgagEBYWIQ',
      'BGhhc2gREQAAAAQAgWECAQGBYgICAf8VBnN0cmVhbQEQAAAAAAAAAAEAAAAAAAAAATo6AAAAGAACAQEBAQGBYQIA',
      'AQIBAAEAAQEBBAEBAQEBAAECAYFhAgIBgWICAwEIAQIBAgEAAQQBBAH/AgMBAQECAQMBB3dvcmtlcnMDAQMCAAAA',
      'AAAAAAEAAAAAAAAAAetKn6WiAQAAAQAAAAAAAAADAAAAAAAAAAFJS5+logEAAAECBWFsaWNl60qfpaIBAADrSp+l',
      'ogEAAAEAAAAAAAAAAQAAAAAAAAABA2JvYklLn6WiAQAASUufpaIBAAABAAAAAAAAAAMAAAAAAAAAAf4D+wEAAAVv',
      'dGhlcsAB/8SKVqwYK7CV',
    ].join(''),
    expiring: [
      'VkFMS0VZMDgw+gp2YWxrZXktdmVyBTkuMS4w+gpyZWRpcy1iaXRzwED6BWN0aW1lwoNyLGv6CHVzZWQtbWVtwpj/',
      'FAD6CGFvZi1iYXNlwAD+APsCABYEY2FydAIBYcABANjDLLsDAAABYsAC//////////8ABHRleHTAAf4C+wEAFgZi',
      'YXNrZXQFAWHAAQDYwyy7AwAAAWLAAv//////////AWPAA///////////AWTABP//////////AWXABf//////////',
      '/3L4fFthC+O2',
    ].join(''),
  },
];

const YEAR_2100 = Date.UTC(2100, 0);

async function load(file: string | Buffer, now: number): Promise<Keyspace> {
  const path = `${temporaryDirectory()}/dump.rdb`;
  writeFileSync(path, typeof file === 'string' ? Buffer.from(file, 'base64') : file);
  const keyspace = new Keyspace();
  await loadRdbFile(systemDisk, path, keyspace, now);
  return keyspace;
}

const UNOWNED_PENDING_ENTRY = '["3-1","",0,1]';

it.each(SERVERS)('loads an RDB file from $name', async ({ name, file }) => {
  const keyspace = await load(file, YEAR_2100 - 1);
  const isNewest = name === 'Redis 8.8';
  const contents = [...dumpKeyspace(keyspace, 0)].map(([key, text]) => [
    key,
    text.replaceAll(/\b179[0-9]{10}\b/g, 'TIME'),
  ]);
  const pending = isNewest ? UNOWNED_PENDING_ENTRY : '["3-1","bob",TIME,1]';
  const consumers = isNewest ? '"","alice","bob"' : '"alice","bob"';
  expect(Object.fromEntries(contents)).toEqual({
    text: 'string 0 hello',
    number: 'string 0 12345',
    packed: `string 0 ${'ab'.repeat(60)}`,
    until: `string ${YEAR_2100} 2100`,
    list: 'list 0 ["a","b","7"]',
    long: 'list 0 ["1","2","3","4","5","6","7","8"]',
    integers: 'set 0 ["1","2","3"]',
    words: 'set 0 ["x","y"]',
    many: 'set 0 ["a","b","c","d","e","f"]',
    hash: 'hash 0 [["a","1"],["b","2"]]',
    table: 'hash 0 [["a","1"],["b","2"],["c","3"],["d","4"],["e","5"]]',
    scores: 'zset 0 ["b","-2","a","1.5"]',
    ranks: 'zset 0 ["a","1","b","2","c","3","d","4","e","5","f","inf"]',
    stream:
      'stream 0 [[["1-1",["a","1"]],["3-1",["a","4"]]],3,"3-1","2-1","1-1",' +
      `[["workers","3-1",3,[["1-1","alice",TIME,1],${pending}],[${consumers}]]]]`,
    ...(isNewest ? { once: 'stream 0 [[["TIME-0",["a","1"]]],1,"TIME-0","0-0","TIME-0",[]]' } : {}),
    // HPERSIST removed this field's TTL before it expired.
    kept: 'hash 0 [["a","1"],["b","2"]]',
    // Some fields of these have expired.
    some: 'hash 0 [["b","2"]]',
    more: 'hash 0 [["b","2"],["d","4"],["e","5"]]',
  });
  expect([...dumpKeyspace(keyspace, 3)]).toEqual([['other', 'string 0 1']]);
});

const [REDIS_8] = SERVERS.filter(({ name }) => name === 'Redis 8.8');

it.each(SERVERS.filter((server) => server !== REDIS_8))(
  'preserves hash field TTLs in a file from $name',
  async ({ expiring }) => {
    const keyspace = await load(expiring, YEAR_2100 - 1);
    expect(dumpKeyspace(keyspace, 0).get('cart')).toBe(
      `hash 0 [["a","1"],["b","2"]] {"a":${YEAR_2100}}`,
    );
    expect(dumpKeyspace(keyspace, 2).get('basket')).toMatch(`] {"a":${YEAR_2100}}`);
    expect(keyspace.nextDeadline()).toBe(YEAR_2100);
  },
);

it('rejects a file with unsupported types and names each key', async () => {
  await expect(load(REDIS_8!.expiring, YEAR_2100 - 1)).rejects.toMatchObject({
    code: 'E_UNSUPPORTED',
    message: expect.stringMatching(
      'dump.rdb contains .*: "vectors" in database 0 is a value of the module "vectorset"; ' +
        '"numbers" .* array\\. Change or delete',
    ),
  });
});

it('reports the unsupported values of selected keys only, and those that it cannot skip', async () => {
  const path = `${temporaryDirectory()}/dump.rdb`;
  writeFileSync(path, Buffer.from(REDIS_8!.expiring, 'base64'));
  const examplesWith = async (prefix: string): Promise<string[]> => {
    const unsupported = new UnsupportedData();
    await readInBatches(path, new Part(0, 1, [prefix]), unsupported, () => {});
    return unsupported.kinds.map(({ example }) => example.split(' ')[0]!);
  };
  expect(await examplesWith('vec')).toEqual(['"vectors"', '"numbers"']);
  expect(await examplesWith('cart')).toEqual(['"numbers"']);
});

/** A file with the key `a` between two records of the search module, each with these items. */
function fileWithSearchRecords(items: string): Buffer {
  const record = (when: string): string =>
    `\xf7\x81\xb1\xc7\x6d\xca\x97\xb4\xd0\x01\x02${when}${items}\0`;
  const body = `REDIS0010${record('\x01')}\xfe\0\0\x01a\x01b${record('\x02')}\xff`;
  return Buffer.concat([Buffer.from(body, 'latin1'), Buffer.alloc(8)]);
}

it("skips a module's record only if it is empty", async () => {
  const keyspace = await load(fileWithSearchRecords('\x02\0\x02\0'), 0);
  expect([...dumpKeyspace(keyspace, 0)]).toEqual([['a', 'string 0 b']]);
  for (const items of ['\x02\x01', '\x02\0\x05\x03idx']) {
    await expect(load(fileWithSearchRecords(items), 0)).rejects.toThrow('module "scdtype00"');
  }
});

/** A file whose only record begins with `byte` and the key `later`. */
function fileWith(magic: string, byte: number): Buffer {
  const body = Buffer.from(`${magic}\xfe\0${String.fromCharCode(byte)}\x05laterdata\xff`, 'latin1');
  const crc = new Crc64();
  crc.update(body);
  return Buffer.concat([body, crc.digest()]);
}

it.each([
  ['REDIS0015', 35, '"later" in database 0 has the unknown type 35 of RDB version 15'],
  ['VALKEY081', 23, '"later" in database 0 has the unknown type 23 of RDB version 81'],
  ['REDIS0015', 241, 'a record with the unknown opcode 241 of RDB version 15'],
])(
  'calls a file of %s with the byte %i unsupported, unless it is damaged',
  async (magic, byte, text) => {
    const file = fileWith(magic, byte);
    await expect(load(file, 0)).rejects.toMatchObject({
      code: 'E_UNSUPPORTED',
      message: expect.stringContaining(text),
    });
    file[file.length - 10]! ^= 1;
    await expect(load(file, 0)).rejects.toMatchObject({ code: 'E_RDB' });
    await expect(load(fileWith('REDIS0011', byte), 0)).rejects.toMatchObject({ code: 'E_RDB' });
  },
);

it.each(SERVERS)(
  'reports a damaged file from $name as corrupt rather than unsupported',
  async (server) => {
    const bytes = Buffer.from(server.expiring, 'base64');
    for (const at of [bytes.length - 12, bytes.length - 1]) {
      const damaged = Buffer.from(bytes);
      damaged[at]! ^= 1;
      await expect(load(damaged, YEAR_2100 - 1)).rejects.toMatchObject({ code: 'E_RDB' });
    }
  },
);
