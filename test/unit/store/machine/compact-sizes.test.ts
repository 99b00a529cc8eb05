// What changes at COMPACT_SIZES_LEVEL: the estimates of collections, and the limit on bulk reads.

import { afterAll, describe, expect, it } from 'vitest';
import { COMPACT_SIZES_LEVEL } from '../../../../src/base/feature-levels.js';
import { Rng } from '../../../../src/store/base/rng.js';
import type { HashValue } from '../../../../src/store/keyspace/hash.js';
import { randomCollectionCommand } from '../../../harness/collection-commands.js';
import { liveMemory } from '../../../harness/live-memory.js';
import { LoneMachine } from '../../../harness/lone-machine.js';
import { plain } from '../../../harness/plain-reply.js';
import { removeTemporaryDirectories, temporaryDirectory } from '../storage/store-fixture.js';

const MB = 2 ** 20;

function memberAt(level: number): LoneMachine {
  const member = new LoneMachine();
  member.raise(level);
  return member;
}

function keySizes({ machine }: LoneMachine): number[] {
  return machine.keyspace.databases.flatMap(({ table }) =>
    [...table.walk()].filter((slot) => table.isUsed(slot)).map((slot) => table.bytesAt(slot)),
  );
}

afterAll(removeTemporaryDirectories);

describe('the estimates', () => {
  it('fall at one entry, alike on members that ran, restarted or received a snapshot', async () => {
    const path = `${temporaryDirectory()}/dump.rdb`;
    const running = memberAt(COMPACT_SIZES_LEVEL - 1);
    const restarted = memberAt(COMPACT_SIZES_LEVEL - 1);
    const rng = new Rng(1);
    const write = (): void => {
      for (let i = 0; i < 500; i++) {
        const args = randomCollectionCommand(rng, 150);
        for (const member of [running, restarted]) member.write(...args);
        expect(restarted.machine.keyspace.bytes).toBe(running.machine.keyspace.bytes);
      }
    };
    write();
    await restarted.reload(path);
    const before = keySizes(running);
    for (const member of [running, restarted]) member.raise(COMPACT_SIZES_LEVEL);
    const changes = keySizes(running).map((bytes, i) => bytes - before[i]!);
    expect(Math.max(...changes)).toBe(0);
    expect(Math.min(...changes)).toBeLessThan(-1000);
    write();
    await restarted.reload(path);
    write();

    const lagging = memberAt(COMPACT_SIZES_LEVEL - 1);
    lagging.write('HSET', 'old', 'field', 'x'.repeat(100));
    lagging.machine.keyspace.adopt(restarted.machine.keyspace);
    lagging.machine.loadState(restarted.machine.dumpState());
    const total = keySizes(running).reduce((sum, bytes) => sum + bytes);
    expect([running, lagging].map(({ machine }) => machine.keyspace.bytes)).toEqual([total, total]);
  });

  it('let a million job hashes fit into the capacity of a 1 GB node', () => {
    const member = memberAt(COMPACT_SIZES_LEVEL);
    const fields = 'name send opts {"attempts":3} timestamp 1700000000000 delay 0 priority 0';
    member.write('HSET', 'job:999999', ...fields.split(' '), 'data', 'x'.repeat(100));
    expect(member.read('MEMORY', 'USAGE', 'job:999999')).toBe(member.machine.keyspace.bytes);
    expect(1e6 * member.machine.keyspace.bytes).toBeLessThan(384 * MB);
  });
});

it('the view of a hash without its expired fields follows writes and counts no work', () => {
  const member = memberAt(COMPACT_SIZES_LEVEL);
  const fields = Array.from({ length: 900 }, (_, i) => `f${i}`);
  member.write('HSET', 'h', 'stays', '1', ...fields.flatMap((field) => [field, '1']));
  member.write('HPEXPIRE', 'h', '5', 'FIELDS', '900', ...fields);
  const hash = member.machine.keyspace.database(0).peek('h', 0) as HashValue;
  expect(hash.liveAt(member.time + 10).values()).toEqual(['1']);
  member.write('HSET', 'h', 'stays', '2');
  expect(hash.liveAt(member.time + 10).values()).toEqual(['2']);
  member.time += 10;
  const { work } = member.machine;
  expect(member.write('HVALS', 'h')).toEqual(['2']);
  expect(member.machine.work).toBe(work);
});

describe('a request that reads more elements than fit into memory', () => {
  const refused = { error: expect.stringMatching(/^OOM the request reads more elements/) };
  const elements = Array.from({ length: 50 }, (_, i) => String(i).padEnd(MB, 'x'));

  function memberWith(level: number, command: string, prefix: (i: number) => string[]) {
    const member = memberAt(level);
    member.write(command, 'k', ...elements.flatMap((element, i) => [...prefix(i), element]));
    member.memoryLimits = { refuseAbove: 1000 * MB, hard: MB };
    return member;
  }

  it.each([
    ['RPUSH', 'LRANGE k 0 -1|LPOP k 50|LMPOP 1 k LEFT COUNT 50|SORT k ALPHA STORE d'],
    ['SADD', 'SMEMBERS k|SPOP k 50|SRANDMEMBER k 50|SSCAN k 0 COUNT 50|SINTERSTORE d k|SUNION k'],
    ['HSET', 'HGETALL k|HVALS k|HRANDFIELD k 50 WITHVALUES|HSCAN k 0 COUNT 50'],
    [
      'ZADD',
      'ZRANGE k 0 -1|ZPOPMIN k 50|ZRANGESTORE d k 0 -1|ZUNIONSTORE d 1 k|ZSCAN k 0 COUNT 50',
    ],
  ])('is refused before any change, after %s', (command, lines) => {
    const hasPairs = command === 'HSET' || command === 'ZADD';
    const member = memberWith(COMPACT_SIZES_LEVEL, command, (i) => (hasPairs ? [String(i)] : []));
    const { bytes } = member.machine.keyspace;
    for (const line of lines.split('|')) {
      expect(plain(member.write(...line.split(' '))), line).toEqual(refused);
    }
    expect(member.machine.keyspace.bytes).toBe(bytes);
  });

  it('counts the values that SORT looks up', () => {
    const member = memberWith(COMPACT_SIZES_LEVEL, 'HSET', (i) => [String(i)]);
    member.write('RPUSH', 'names', ...Array<string>(50).fill('k'));
    expect(plain(member.write(...'SORT names ALPHA GET *->1 STORE d'.split(' ')))).toEqual(refused);
  });

  it('counts all commands of a transaction, and at earlier levels only drops the reply', () => {
    const dropped = { error: expect.stringMatching(/^ERR the command was executed/) };
    const member = memberWith(COMPACT_SIZES_LEVEL - 1, 'RPUSH', () => []);
    const read = ['LRANGE', 'k', '0', '29'];
    const lengths = () =>
      (plain(member.transaction([read, read])) as unknown[]).map((reply) =>
        Array.isArray(reply) ? reply.length : reply,
      );
    expect(lengths()).toEqual([30, dropped]);
    member.raise(COMPACT_SIZES_LEVEL);
    expect(lengths()).toEqual([30, refused]);
    expect(lengths()).toEqual([30, refused]);
  });
});

it.each([
  ['SADD k', 'SRANDMEMBER k -5000'],
  ['ZADD k 1', 'ZRANDMEMBER k -5000'],
  ['HSET k f', 'HRANDFIELD k -5000 WITHVALUES'],
  ['HSET k f', `HMGET k${' f'.repeat(5000)}`],
  ['HSET k f', `HGETEX k EX 5 FIELDS 5000${' f'.repeat(5000)}`],
])('a reply holds a repeated element only once (%#)', (add, read) => {
  const member = memberAt(COMPACT_SIZES_LEVEL);
  const element = 'x'.repeat(4000);
  member.write(...add.split(' '), element);
  const before = liveMemory().heap;
  const reply = plain(member.write(...read.split(' '))) as string[];
  expect(liveMemory().heap - before).toBeLessThan(5 * MB);
  expect(reply.filter((item) => item === element)).toHaveLength(5000);
});
