// The estimates decide when writes are refused, and data gets half of a node's memory. So no shape
// of data may take much more than its estimate. Real memory is what a flush frees: heap and
// buffers.

import { describe, expect, it } from 'vitest';
import { COMPACT_SIZES_LEVEL } from '../../../../src/base/feature-levels.js';
import { ErrorReply } from '../../../../src/store/resp/reply.js';
import { liveMemory } from '../../../harness/live-memory.js';
import { LoneMachine } from '../../../harness/lone-machine.js';
import { IS_SAMPLING } from '../../../harness/scale.js';

const MB = 2 ** 20;
const DATA_BYTES = 3 * MB;
/** Consumer groups are close to the heap limit, so a miscounted page must be a small share. */
const GROUP_DATA_BYTES = 12 * MB;
const RATIO_MAX = 1.5;
/** The capacity is at most two thirds of the heap. */
const HEAP_RATIO_MAX = 1.5;
/** The unused end of a key table's last page, and the gaps below which it does not compact. */
const PAGE_SLACK_BYTES = 2 * MB;

type Command = readonly string[];
/** The commands that build one key. */
type Shape = (key: string) => readonly Command[];

function names(count: number, length = 0): string[] {
  return Array.from({ length: count }, (_, i) => `n${i}`.padEnd(length, '.'));
}

function mostOf(items: readonly string[]): string[] {
  return items.filter((_, i) => i % 8 > 0);
}

function hash(count: number, length = 1): Shape {
  const pairs = names(count).flatMap((name) => [name, 'v'.repeat(length)]);
  return (key) => [['HSET', key, ...pairs]];
}

function set(count: number, length = 0): Shape {
  return command('SADD', names(count, length));
}

function integerSet(count: number): Shape {
  return command('SADD', Object.keys(names(count)));
}

function sortedSet(count: number, length = 0): Shape {
  return command(
    'ZADD',
    names(count, length).flatMap((name, i) => [String((i * 7919) % count), name]),
  );
}

function list(count: number, length = 0): Shape {
  return command('RPUSH', names(count, length));
}

function stream(count: number, length = 1): Shape {
  return (key) => ids(count).map((id) => ['XADD', key, id, 'f', 'v'.repeat(length)]);
}

function ids(count: number): string[] {
  return Array.from({ length: count }, (_, i) => `1700000000000-${i}`);
}

function expiries(count: number): Shape {
  return command('HEXPIRE', ['1000', 'FIELDS', String(count), ...names(count)]);
}

function groups(count: number, consumers: number, pending: number): Shape {
  return (key) =>
    names(count).flatMap((group) => [
      ['XGROUP', 'CREATE', key, group, '0'],
      ...names(consumers).map((name) =>
        `XREADGROUP GROUP ${group} ${name} COUNT ${pending} STREAMS ${key} >`.split(' '),
      ),
    ]);
}

function command(name: string, args: readonly string[]): Shape {
  return (key) => [[name, key, ...args]];
}

function steps(...shapes: readonly Shape[]): Shape {
  return (key) => shapes.flatMap((shape) => shape(key));
}

const SHAPES: Readonly<Record<string, Shape>> = {
  'short strings that expire': command('SET', ['1', 'EX', '1000']),
  'strings of 16,385 bytes': command('SET', ['v'.repeat(16_385)]),
  'bitmaps of one byte': command('SETBIT', ['1', '1']),
  'appended strings of 2,049 bytes': steps(
    command('SET', ['v'.repeat(2048)]),
    command('APPEND', ['v']),
  ),
  'sparse HyperLogLogs': command('PFADD', ['a']),
  'hashes with a value of 64 bytes': hash(1, 64),
  'hashes with a value of 65 bytes': hash(1, 65),
  'hashes with a value of 4,090 bytes': hash(1, 4090),
  'hashes with a value of 4,097 bytes': hash(1, 4097),
  'hashes of 128 fields with one long value': steps(hash(128), hash(1, 4097)),
  'hashes that no longer have long values': steps(
    hash(14, 4000),
    command('HSET', ['a', 'v'.repeat(1500)]),
    command('HDEL', names(14)),
  ),
  'hashes of 512 fields': hash(512),
  'hashes of 513 fields': hash(513),
  'hashes of 1 KB values': hash(600, 1000),
  'hashes with one expiring field': steps(hash(1), expiries(1)),
  'hashes of 64 fields of which one expires': steps(hash(64), expiries(1)),
  'hashes of 129 expiring fields': steps(hash(129), expiries(129)),
  'packed hashes after deletions': steps(hash(256, 64), command('HDEL', mostOf(names(256)))),
  'expiring hashes after deletions': steps(
    hash(520),
    expiries(520),
    command('HDEL', mostOf(names(520))),
  ),
  'sets of 512 integers': integerSet(512),
  'sets of 513 integers': integerSet(513),
  'sets with a member of 64 bytes': set(1, 64),
  'sets with a member of 65 bytes': set(1, 65),
  'sets of 128 members': set(128, 15),
  'sets of 129 members': set(129),
  'sets of 53,000 members': set(53_000),
  'sets with 64 members left': steps(set(512, 30), command('SREM', mostOf(names(512, 30)))),
  'sets with 65 members left': steps(set(520), command('SREM', mostOf(names(520)))),
  'large sets after deletions': steps(set(33_000), command('SREM', mostOf(names(33_000)))),
  'sorted sets with a member of 64 bytes': sortedSet(1, 64),
  'sorted sets with a member of 65 bytes': sortedSet(1, 65),
  'sorted sets of 128 members': sortedSet(128, 13),
  'sorted sets of 129 members': sortedSet(129),
  'sorted sets of 27,000 members': sortedSet(27_000),
  'sorted sets after deletions': steps(sortedSet(9000), command('ZREM', mostOf(names(9000)))),
  'sorted sets after a range deletion': steps(
    sortedSet(600),
    command('ZREMRANGEBYRANK', ['30', '-36']),
  ),
  'lists of just over 2 KB': list(20, 100),
  'lists of just under 8 KB': list(79, 100),
  'lists of just over 8 KB': list(83, 100),
  'lists of short elements': list(2000),
  'lists of 4 KB elements': list(20, 4000),
  'lists after LTRIM': steps(list(400, 100), command('LTRIM', ['235', '276'])),
  'lists after LREM': steps(
    command(
      'RPUSH',
      names(2000, 30).map((name, i) => (i % 8 === 0 ? name : 'x'.repeat(30))),
    ),
    command('LREM', ['0', 'x'.repeat(30)]),
  ),
  'quicklists of two elements': steps(
    () => [['CONFIG', 'SET', 'list-max-listpack-size', '1']],
    list(2),
  ),
  'streams of one entry': stream(1),
  'streams of 101 entries': stream(101, 20),
  'streams of 2 KB entries': stream(9, 2000),
  'streams after deletions': steps(stream(200, 50), command('XDEL', mostOf(ids(200)))),
};

const GROUP_SHAPES: Readonly<Record<string, Shape>> = {
  'streams with one pending entry': steps(stream(1), groups(1, 1, 1)),
  'streams with many groups': steps(stream(2), groups(20, 1, 2)),
  'streams with many consumers': steps(stream(20), groups(3, 20, 1)),
  'streams with acknowledged entries': steps(
    stream(128),
    groups(1, 1, 128),
    command('XACK', ['n0', ...mostOf(ids(128))]),
  ),
};

/** Shapes with few elements, which fill quickly. */
const SAMPLE = ['hashes of 1 KB values', 'streams of 2 KB entries'];

function fill(member: LoneMachine, shape: Shape, bytes: number): void {
  for (let i = 0; member.machine.keyspace.bytes < bytes; i++) {
    const error = member.pipeline(shape(`key:${i}`)).find((reply) => reply instanceof ErrorReply);
    if (error !== undefined) throw new Error(error.text);
  }
}

describe('real memory stays close to the estimate', () => {
  const shapes = Object.entries({ ...SHAPES, ...GROUP_SHAPES }).filter(
    ([name]) => !IS_SAMPLING || SAMPLE.includes(name),
  );
  it.for(shapes)('for %s', ([name, shape]) => {
    const member = new LoneMachine();
    member.raise(COMPACT_SIZES_LEVEL);
    const { keyspace } = member.machine;
    fill(member, shape, name in GROUP_SHAPES ? GROUP_DATA_BYTES : DATA_BYTES);
    // A snapshot must leave nothing behind in the values.
    member.beginSnapshot()();
    const estimate = keyspace.bytes;

    const full = liveMemory();
    keyspace.discard();
    const empty = liveMemory();
    const heap = full.heap - empty.heap;
    const real = full.total - empty.total;
    expect(real).toBeGreaterThan(estimate / 20);
    expect(real).toBeLessThan(RATIO_MAX * estimate + PAGE_SLACK_BYTES);
    expect(heap).toBeLessThan(HEAP_RATIO_MAX * estimate);
    expect(keyspace.bytes).toBe(0);
  });
});
