// Compares collections with those of a real redis-server on both sides of each limit of the packed
// encodings, with random edits across it. The limits are set low on both sides, so that short
// sequences cross them.

import * as fc from 'fast-check';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { packingLimits } from '../../src/store/keyspace/packing-limits.js';
import { IS_REDIS_7 } from '../harness/redis-server.js';
import { type Command, Comparison } from './comparison.js';
import { command, someOf } from './generators.js';

const LIMITS: Readonly<Record<string, number>> = {
  'hash-max-listpack-entries': 6,
  'hash-max-listpack-value': 12,
  'zset-max-listpack-entries': 6,
  'zset-max-listpack-value': 12,
  'set-max-intset-entries': 6,
  'list-max-listpack-size': 6,
};
/**
 * Redis 7.0 packs only sets of integers. Every integer below fits this limit: for longer ones
 * docs/reference/commands.md lists a difference in OBJECT ENCODING.
 */
const SET_LIMITS = { 'set-max-listpack-entries': 6, 'set-max-listpack-value': 13 };

const key = fc.constantFrom('a', 'b');
const index = fc.integer({ min: -9, max: 9 }).map(String);
const score = fc.constantFrom('1', '-2', '2.5', '1734400000123', '1e20', 'inf', '0');
/** Short names, integers, and names around the maximum packed length. */
const name = fc.oneof(
  { weight: 12, arbitrary: fc.nat(9).map((n) => `n${n}`) },
  { weight: 6, arbitrary: fc.constantFrom('7', '-8', '300', '70000', '1734400000123') },
  {
    weight: 1,
    arbitrary: fc.constantFrom('x'.repeat(12), 'x'.repeat(13), 'x'.repeat(14), 'x'.repeat(3000)),
  },
);

const FAMILIES: Readonly<Record<string, readonly fc.Arbitrary<Command>[]>> = {
  hashes: [
    command('hset', key, name, name, someOf(2, command(name, name))),
    command('hdel', key, name, someOf(2, name)),
    command('hincrby', key, name, '250'),
    command('hmget', key, name, name),
    command('hgetall', key),
    command('hvals', key),
  ],
  sets: [
    command('sadd', key, name, someOf(3, name)),
    command('srem', key, name, someOf(2, name)),
    command('smove', key, key, name),
    command('smembers', key),
    command('sinterstore', key, key, key),
    command('sunionstore', key, key, key),
    command('sdiffstore', key, key, key),
  ],
  'sorted sets': [
    command('zadd', key, score, name, someOf(2, command(score, name))),
    command('zincrby', key, '1.5', name),
    command('zrem', key, name),
    command('zrank', key, name),
    command('zrange', key, index, index, 'withscores'),
    command('zcount', key, score, score),
    command('zremrangebyscore', key, score, score),
    command('zremrangebyrank', key, index, index),
    command('zpopmin', key),
    command('zunionstore', key, '2', key, key),
  ],
  lists: [
    command('rpush', key, name, someOf(3, name)),
    command('lpush', key, name),
    command('lpop', key),
    command('rpop', key),
    command('lmove', key, key, fc.constantFrom('left', 'right'), fc.constantFrom('left', 'right')),
    command('lset', key, index, name),
    command('linsert', key, fc.constantFrom('before', 'after'), name, name),
    command('lrem', key, index, name),
    command('ltrim', key, index, index),
    command('lrange', key, index, index),
    command('lindex', key, index),
  ],
};

const KEY_COMMANDS = [command('rename', key, key), command('copy', key, key, 'replace')];

describe.skipIf(!IS_REDIS_7)('packed collections against redis-server', () => {
  let comparison: Comparison;
  beforeAll(async () => {
    comparison = await Comparison.start();
    const limits = comparison.oracle.isCurrent ? { ...LIMITS, ...SET_LIMITS } : LIMITS;
    const pairs = Object.entries(limits).flatMap(([parameter, n]) => [parameter, String(n)]);
    const [reply] = await comparison.oracle.send([['config', 'set', ...pairs]]);
    expect(reply).toMatchObject({ text: 'OK' });
    const all: Readonly<Record<string, number>> = { ...LIMITS, ...SET_LIMITS };
    comparison.subject.limits = packingLimits((parameter) => all[parameter]!);
  });
  afterAll(() => comparison.stop());

  it.each(Object.keys(FAMILIES))(
    'return the same replies for %s, with edits across the limits',
    (family) => {
      // Redis 7.0 has a single list encoding, and no listpack encoding for sets.
      const encodingDiffers = comparison.oracle.isCurrent
        ? false
        : family === 'lists' || family === 'sets';
      const encoding = encodingDiffers ? [] : [command('object', 'encoding', key)];
      return comparison.differential({
        generators: [...FAMILIES[family]!, ...KEY_COMMANDS, ...encoding],
        runs: 250,
        length: 60,
        seed: 71,
      });
    },
  );
});
