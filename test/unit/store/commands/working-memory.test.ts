// The working memory of commands, and the algorithms that keep it small.

import { expect, test, vi } from 'vitest';
import { SPARE_MEMORY_LEVEL, WORKING_MEMORY_LEVEL } from '../../../../src/base/feature-levels.js';
import { Rng } from '../../../../src/store/base/rng.js';
import type { FieldTable } from '../../../../src/store/keyspace/field-table.js';
import { HashValue } from '../../../../src/store/keyspace/hash.js';
import { RowBlock } from '../../../../src/store/keyspace/row-block.js';
import { encodeReply } from '../../../../src/store/resp/encoder.js';
import type { Reply } from '../../../../src/store/resp/reply.js';
import { LoneMachine } from '../../../harness/lone-machine.js';
import { plain } from '../../../harness/plain-reply.js';
import { IS_SAMPLING } from '../../../harness/scale.js';
import { uncoveredCommands } from '../../../tools/memory-sweep/calls.js';
import { removeTemporaryDirectories, temporaryDirectory } from '../storage/store-fixture.js';

const MB = 2 ** 20;
const REFUSED = { text: expect.stringMatching(/^OOM/) };

/** Its commands have 49 MB of working memory. */
function smallMember(level = WORKING_MEMORY_LEVEL): LoneMachine {
  const member = new LoneMachine();
  member.raise(level);
  member.memoryLimits = { refuseAbove: 1000 * MB, hard: MB };
  return member;
}

function range(length: number, from = 0): string[] {
  return Array.from({ length }, (_, i) => String(from + i));
}

function longTexts(count: number, bytes: number, from = 0): string[] {
  return range(count, from).map((text) => text.padEnd(bytes, 'x'));
}

test('the memory sweep covers every command that can touch many elements', () => {
  expect(uncoveredCommands()).toEqual([]);
});

test.each([
  [WORKING_MEMORY_LEVEL, 1000],
  [WORKING_MEMORY_LEVEL - 1, REFUSED],
])('at level %i, the last of many intersections in a transaction gives %j', (level, last) => {
  const member = smallMember(level);
  member.write('SADD', 'a', ...longTexts(1000, 1000));
  const replies = member.transaction(Array(60).fill(['SINTERSTORE', 'b', 'a'])) as Reply[];
  expect(replies.slice(-1)).toMatchObject([last]);
});

test('replies add up over a transaction, and a pop that does not fit removes nothing', () => {
  const member = smallMember();
  member.write('RPUSH', 'k', ...longTexts(20, MB));
  const commands = ['LRANGE k 0 -1', 'LPOP k 20', 'LLEN k'].map((line) => line.split(' '));
  expect(member.transaction(commands)).toMatchObject([{ count: 20 }, REFUSED, 20]);
});

test.skipIf(IS_SAMPLING)('a union of packed sets counts its result', () => {
  const member = smallMember();
  const keys = range(4000);
  for (const key of keys) member.write('SADD', key, ...longTexts(100, 64, 100 * Number(key)));
  for (const [count, reply] of [
    [10, 1000],
    [4000, REFUSED],
  ] as const) {
    const args = ['ZUNIONSTORE', 'all', String(count), ...keys.slice(0, count)];
    expect([member.write(...args)]).toMatchObject([reply]);
  }
  expect(member.read('ZCARD', 'all')).toBe(1000);
});

/** A member with a hard limit of 16 MB. Counting 48 copies of `large` in a script takes 72 MB. */
function lendingMember(level: number): LoneMachine {
  const member = smallMember(level);
  member.memoryLimits = { refuseAbove: 16 * MB, hard: 16 * MB };
  member.write('SET', 'large', 'x'.repeat(MB));
  return member;
}

const COUNT_COPIES = [
  'EVAL',
  "return #redis.call('MGET', unpack(ARGV))",
  '0',
  ...Array<string>(48).fill('large'),
];

test.each([
  [SPARE_MEMORY_LEVEL, 48],
  [SPARE_MEMORY_LEVEL - 1, REFUSED],
])('at level %i, a script that needs the unused capacity gives %j', (level, reply) => {
  expect([lendingMember(level).write(...COUNT_COPIES)]).toMatchObject([reply]);
});

test.skipIf(IS_SAMPLING).each([
  ['XRANGE k - +', 60_000, (n: string) => ['XADD', 'k', '*', 'n', n]],
  ['ZRANGE k 0 -1', 200_000, (n: string) => ['ZADD', 'k', n, n]],
  ['GEORADIUS_RO k 0 0 1 km', 90_000, (n: string) => ['GEOADD', 'k', '0', '0', n]],
])('from level 8, a script in a full store may count %s of %i elements', (read, size, add) => {
  const member = smallMember();
  member.pipeline(range(size).map(add));
  const count = ['EVAL', 'return #redis.call(unpack(ARGV))', '0', ...read.split(' ')];
  expect(member.write(...count)).toMatchObject(REFUSED);
  member.raise(SPARE_MEMORY_LEVEL);
  expect(member.write(...count)).toBe(size);
});

test('a command cannot borrow the capacity that the data uses', () => {
  const member = lendingMember(SPARE_MEMORY_LEVEL);
  member.write('SET', 'other', 'x'.repeat(12 * MB));
  expect(member.write(...COUNT_COPIES)).toMatchObject(REFUSED);
});

test('unused capacity does not allow a reply that maxmemory-clients would disconnect', () => {
  const member = lendingMember(SPARE_MEMORY_LEVEL);
  member.write('RPUSH', 'list', 'x'.repeat(10_000), 'y'.repeat(10_000));
  const lastOf = (reads: number) =>
    (member.transaction(Array(reads).fill(['LRANGE', 'list', '0', '-1'])) as Reply[]).at(-1);
  expect(lastOf(3300)).toHaveLength(2);
  expect(lastOf(3400)).toMatchObject(REFUSED);
});

test('a union keeps combining scores after it has left the heap', () => {
  const member = smallMember();
  const members = longTexts(3000, 3000);
  member.write('ZADD', 'a', ...members.flatMap((name, i) => [String(i), name]));
  member.write(...'ZUNIONSTORE b 2 a a WEIGHTS 1 -3'.split(' '));
  const expected = members.map((name, i) => [name, String(-2 * i)]).reverse();
  const actual = member.machine.keyspace.database(0).peek('b', 0) as Iterable<unknown[]>;
  expect(Array.from(actual, (pair) => pair.map(String))).toEqual(expected);
});

test('a refused HGETEX sets no expiry', () => {
  const member = smallMember();
  member.write('HSET', 'k', 'f', 'x'.repeat(MB));
  expect(
    member.write('HGETEX', 'k', 'EX', '9', 'FIELDS', '60', ...Array(60).fill('f')),
  ).toMatchObject(REFUSED);
  expect(member.read('HTTL', 'k', 'FIELDS', '1', 'f')).toEqual([-1]);
});

test('RESTORE refuses a compressed value that does not fit', () => {
  const length = (value: number) =>
    `\x80${Buffer.from(value.toString(16).padStart(8, '0'), 'hex').toString('latin1')}`;
  // In LZF, one literal byte and then references that repeat it 264 times each.
  const payload = (references: number) =>
    `\0\xc3${length(2 + 3 * references)}${length(1 + 264 * references)}\0x${'\xe0\xff\0'.repeat(references)}\x09${'\0'.repeat(9)}`;
  const member = smallMember();
  member.write('RESTORE', 'small', '0', payload(2));
  expect(member.read('STRLEN', 'small')).toBe(529);
  expect(member.write('RESTORE', 'large', '0', payload(MB))).toMatchObject({
    text: expect.stringMatching(/^OOM the request/),
  });
});

test.each([
  'ASC',
  'DESC',
  'ALPHA',
  'ALPHA DESC',
  'BY w*',
  'BY w* ALPHA',
  'BY nosort',
  'BY nosort DESC',
])('SORT %s with LIMIT gives a slice of the whole result', (options) => {
  const member = smallMember();
  const rng = new Rng(1);
  member.write('RPUSH', 'k', ...range(5000).map(() => String(rng.below(900))));
  member.write('MSET', ...range(800).flatMap((n) => [`w${n}`, String(rng.below(50))]));
  const sort = (...limit: string[]) =>
    plain(member.write('SORT', 'k', ...options.split(' '), ...limit)) as string[];
  const all = sort();
  for (const [offset, count] of [
    [0, 0],
    [0, 1],
    [70, 300],
    [4990, 20],
    [6000, 1],
  ] as const) {
    expect(sort('LIMIT', String(offset), String(count))).toEqual(all.slice(offset, offset + count));
  }
});

test('SORT with LIMIT holds only its result, and BY nosort reads only that', () => {
  const member = smallMember();
  member.write('RPUSH', 'k', ...longTexts(15_000, 4000));
  expect(member.write('SORT', 'k', 'ALPHA')).toMatchObject(REFUSED);
  expect(member.write(...'SORT k ALPHA LIMIT 0 1'.split(' '))).toEqual(longTexts(1, 4000));
  const reads = vi.spyOn(RowBlock.prototype, 'text');
  member.write(...'SORT k BY nosort LIMIT 900 2'.split(' '));
  expect(reads).toHaveBeenCalledTimes(2);
  reads.mockRestore();
});

test('while its fields expire, a hash is copied once, and reads see what a new copy shows', () => {
  const hash = new HashValue();
  const rng = new Rng(2);
  for (const field of range(2000)) {
    hash.set(field, '');
    hash.setExpireAt(field, rng.below(100));
  }
  const original = hash.copy();
  const copies = vi.spyOn(hash.rows as FieldTable, 'copy');
  for (let now = 50; now < 100; now++) {
    hash.deleteExpired(now, 10);
    expect(hash.liveAt(now).fields()).toEqual(original.copy().liveAt(now).fields());
  }
  expect(copies).toHaveBeenCalledTimes(1);
  expect(hash.liveAt(60).fields()).toEqual(original.liveAt(60).fields());
  hash.deleteExpired(100);
  expect(hash.hasUnexpiredCopy).toBe(false);
});

test.each(['GET k', 'GETRANGE k 0 -1', 'GETDEL k', 'SET k x GET'])(
  '%s replies with all of a huge bitmap',
  (line) => {
    const member = smallMember();
    member.write('SETRANGE', 'k', String(20 * MB), 'x');
    const expected = encodeReply('x'.padStart(20 * MB + 1, '\0'), 3);
    expect(encodeReply(member.write(...line.split(' ')), 3) === expected).toBe(true);
  },
);

test('BITOP reuses its destination without changing a copy or a running snapshot', () => {
  const member = smallMember();
  member.write('MSET', ...range(2000));
  member.write('MSET', 'a', 'a'.repeat(50_000), 'b', 'b'.repeat(20_000));
  member.write('BITOP', 'OR', 'result', 'a', 'b');
  member.write('COPY', 'result', 'copy');
  const { stateDigest } = member;
  const finishSnapshot = member.beginSnapshot();
  member.write('BITOP', 'AND', 'result', 'a', 'b');
  expect(finishSnapshot().digest).toBe(stateDigest);
  expect(member.read('GET', 'result')).toBe('`'.repeat(20_000).padEnd(50_000, '\0'));
  expect(member.read('GET', 'copy')).toBe('c'.repeat(20_000).padEnd(50_000, 'a'));
});

test('a snapshot with long strings loads', async () => {
  const member = smallMember();
  member.write('MSET', ...longTexts(2, 9 * MB).flatMap((text, i) => [`k${i}`, text]), 'last', '1');
  const { digest } = member;
  await member.reload(`${temporaryDirectory()}/dump.rdb`);
  removeTemporaryDirectories();
  expect(member.digest).toEqual(digest);
});
