// Compares the replies to sorted set commands with those of a real redis-server, in both encodings.

import * as fc from 'fast-check';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { HAS_REDIS, HAS_REDIS_7_2 } from '../harness/redis-server.js';
import { type Command, Comparison } from './comparison.js';
import {
  command,
  floatText,
  integerText,
  key,
  someOf,
  text,
  writesOfEveryType,
} from './generators.js';

/** Redis 7.0 prints scores with 17 digits, so only short binary fractions look the same there. */
const shortScore = fc.constantFrom(
  '0',
  '1',
  '2',
  '-1',
  '2.5',
  '-0.25',
  '1e3',
  'inf',
  '-inf',
  '3e10',
);
const fraction = fc.double({ noNaN: true }).map((n) => String(n).replace('Infinity', 'inf'));
const score = HAS_REDIS_7_2
  ? fc.oneof(
      shortScore,
      floatText,
      fc.constantFrom('-0', '0.1', '1e-7', '1.5e300', '4611686018427387904'),
    )
  : fc.oneof(shortScore, fc.constantFrom('nan', '1e400', '', ' 1', 'x'));
const validScore = HAS_REDIS_7_2 ? fc.oneof(shortScore, fraction) : shortScore;

const member = fc.constantFrom('a', 'b', 'c', 'ab', '', '\xff', '7', 'z'.repeat(65));
const option = fc.constantFrom('nx', 'XX', 'gt', 'lt', 'ch', 'incr');
const bound = fc.oneof(
  score,
  score.map((value) => `(${value}`),
  fc.constantFrom('', '(', ' 1', '1 ', '-inf', '+inf', '(inf', '0x10', '1\x00x'),
);
const lexBound = fc.constantFrom('-', '+', '[a', '(a', '[ab', '(b', '[', '(', 'a', '', '[\xff');
const index = fc.oneof(fc.integer({ min: -6, max: 6 }).map(String), integerText);
const limit = command('limit', index, index);
const read = fc.constantFrom('zrange', 'zrevrange', 'zrangebyscore', 'zrevrangebyscore');
const lexRead = fc.constantFrom('zrangebylex', 'zrevrangebylex');
const rangeOption = command(fc.constantFrom('byscore', 'BYLEX', 'rev', 'withscores', 'x'));
const setOperation = fc.constantFrom('zunion', 'zinter', 'zdiff');
const storeOperation = fc.constantFrom('zunionstore', 'zinterstore', 'zdiffstore');
const aggregate = command('aggregate', fc.constantFrom('sum', 'MIN', 'max', 'x', 'constructor'));
/** Products of large numbers have more digits than Redis 7.0 and later versions print alike. */
const weight = HAS_REDIS_7_2 ? score : score.map((text) => (text === '3e10' ? '3' : text));
const weights = command('weights', weight, weight);

const generators = [
  ...writesOfEveryType,
  command('zadd', key, someOf(2, option), score, member),
  command('zadd', key, someOf(1, option), validScore, member, validScore, member),
  command('zadd', key, validScore, member, someOf(3, command(validScore, member))),
  command('zincrby', key, score, member),
  command('zrem', key, member, someOf(2, member)),
  command('zcard', key),
  command('zscore', key, member),
  command('zmscore', key, member, someOf(3, member)),
  command(fc.constantFrom('zrank', 'zrevrank'), key, member),
  command('zcount', key, bound, bound),
  command('zlexcount', key, lexBound, lexBound),
  command(read, key, bound, bound, someOf(2, 'withscores', limit)),
  command(lexRead, key, lexBound, lexBound, someOf(1, limit, 'withscores')),
  command('zrange', key, index, index, someOf(2, rangeOption)),
  command('zrange', key, bound, bound, 'byscore', someOf(3, rangeOption, limit)),
  command('zrange', key, lexBound, lexBound, 'bylex', someOf(2, rangeOption, limit)),
  command('zrangestore', key, key, index, index, someOf(1, rangeOption, limit)),
  command('zrangestore', key, key, bound, bound, 'byscore', someOf(2, rangeOption, limit)),
  command('zremrangebyrank', key, index, index),
  command('zremrangebyscore', key, bound, bound),
  command('zremrangebylex', key, lexBound, lexBound),
  command(fc.constantFrom('zpopmin', 'zpopmax'), key, someOf(2, integerText)),
  command('zmpop', integerText, key, key, fc.constantFrom('min', 'MAX', 'x')),
  command('zmpop', '2', key, key, 'min', someOf(2, 'count', integerText)),
  command('zrandmember', key, integerText, someOf(1, fc.constantFrom('withscores', 'x'))),
  command(setOperation, integerText, key, key, someOf(2, aggregate, weights, 'withscores')),
  command(setOperation, '2', key, key, someOf(2, aggregate, weights, 'withscores')),
  command(storeOperation, key, integerText, key, key, someOf(1, aggregate, weights, 'withscores')),
  command(storeOperation, key, '2', key, key, someOf(2, aggregate, weights)),
  command('zintercard', '2', key, key, someOf(2, 'limit', integerText)),
  command('zscan', key, '0', someOf(2, fc.constantFrom('match', 'count', '*', '1000', '0'))),
  command('object', 'encoding', key),
];

function isRandom(args: Command): boolean {
  return args[0] === 'zrandmember' && /^-?[1-9]/.test(args[2]!);
}

/**
 * Redis 7.0 has other encodings of lists and sets, and checks the arguments of ZADD differently.
 */
function hasOtherEncodings(args: Command): boolean {
  return args[0] === 'object' && !HAS_REDIS_7_2;
}

/**
 * With different scores, ranges by member are undefined, and Redis' replies depend on the structure
 * of its skiplist. A separate test compares them for equal scores.
 */
function isLexical(args: Command): boolean {
  const name = args[0]!;
  return name.includes('lex') || args.some((arg) => arg.toLowerCase() === 'bylex');
}

describe.skipIf(!HAS_REDIS)('sorted sets against redis-server', () => {
  let comparison: Comparison;
  beforeAll(async () => {
    comparison = await Comparison.start();
  });
  afterAll(() => comparison.stop());

  const order = (args: Command) => (args[0] === 'zscan' ? 'deep' : undefined);

  for (const protocol of [2, 3] as const) {
    it(`return the same replies in the compact encoding, RESP${protocol}`, () =>
      comparison.differential({
        generators: generators.map((generator) =>
          generator.map((args) => (isLexical(args) ? ['zcard', args[1]!] : args)),
        ),
        runs: 1200,
        seed: 61 + protocol,
        protocol,
        order,
        ignore: (args) => isRandom(args) || hasOtherEncodings(args),
      }));
  }

  it('return the same replies for ranges by member when scores are equal', () =>
    comparison.differential({
      generators: [
        command('zadd', key, '1', text, someOf(4, command('1', text))),
        command('zrem', key, text),
        command(lexRead, key, lexBound, lexBound, someOf(1, limit, 'withscores')),
        command('zrange', key, lexBound, lexBound, 'bylex', someOf(2, 'rev', limit, 'withscores')),
        command('zrangestore', key, key, lexBound, lexBound, 'bylex', someOf(2, 'rev', limit)),
        command('zremrangebylex', key, lexBound, lexBound),
        command('zlexcount', key, lexBound, lexBound),
      ],
      runs: 500,
      seed: 65,
    }));

  const setup: Command[] = [
    ['zadd', 'a', ...pairs(0, 127, (n) => n)],
    ['zadd', 'b', ...pairs(60, 400, (n) => n % 7)],
    ['zadd', 'c', ...pairs(0, 1500, (n) => (n * 7919) % 1500)],
    ['sadd', 'd', ...Array.from({ length: 300 }, (_, i) => `m${i * 2}`)],
  ];
  const sortedSet = fc.constantFrom('a', 'b', 'c', 'e');
  const source = fc.constantFrom('a', 'b', 'c', 'd', 'e');
  const name = fc.nat(1600).map((n) => `m${n}`);
  const rank = fc.integer({ min: -1600, max: 1600 }).map(String);

  it('return the same replies across the limits of the encodings', () =>
    comparison.differential({
      generators: [
        command('zadd', sortedSet, validScore, name, someOf(4, command(validScore, name))),
        command('zincrby', sortedSet, fc.integer({ min: -99, max: 99 }).map(String), name),
        command('zrem', sortedSet, name, someOf(4, name)),
        command(fc.constantFrom('zrank', 'zrevrank'), sortedSet, name),
        command('zmscore', sortedSet, name, name),
        command('zcount', sortedSet, rank, rank),
        command('zrange', sortedSet, rank, rank, someOf(2, 'rev', 'withscores')),
        command('zrange', sortedSet, rank, rank, 'byscore', someOf(2, 'rev', limit)),
        command('zremrangebyrank', sortedSet, rank, fc.integer({ min: 0, max: 99 }).map(String)),
        command('zremrangebyscore', sortedSet, rank, rank),
        command('zpopmin', sortedSet, fc.nat(20).map(String)),
        command('zpopmax', sortedSet, fc.nat(20).map(String)),
        command('zrangestore', 'e', sortedSet, rank, rank),
        command(storeOperation, sortedSet, '2', source, source, someOf(1, aggregate)),
        command('zintercard', '2', source, source, 'limit', fc.nat(200).map(String)),
        command('object', 'encoding', sortedSet),
      ],
      setup,
      runs: 150,
      seed: 66,
    }));

  it('print scores in ZSCAN as each encoding does', async () => {
    const scores = ['0.1', '-0', '1e100', '3', '1e-5', '1e16', '1e17', '-2.5e-300', 'inf', '1e21'];
    const adds = scores.map((value, i): Command => ['zadd', 'k', value, `m${i}`]);
    const scan = ['zscan', 'k', '0', 'count', '1000'];
    const read = ['zrange', 'k', '0', '-1', 'withscores'];
    const grow = ['zadd', 'k', '1', 'x'.repeat(65)];
    const ignore = (args: Command) => args[0] === 'zrange' && !HAS_REDIS_7_2;
    await comparison.compare([grow, ...adds, scan], { order, ignore });
    if (HAS_REDIS_7_2) await comparison.compare([...adds, scan, read, grow, scan, read], { order });
  });

  it('change encoding at the same argument count', async () => {
    const encoding = ['object', 'encoding', 'k'];
    const zaddDuplicates = (count: number): Command => [
      'zadd',
      'k',
      ...Array(count).fill(['1', 'm']).flat(),
    ];
    await comparison.compare([zaddDuplicates(128), encoding]);
    if (HAS_REDIS_7_2)
      await comparison.compare([zaddDuplicates(128), zaddDuplicates(129), encoding]);
    await comparison.compare([
      ['zadd', 'k', ...pairs(0, 128, (n) => n)],
      encoding,
      ['zadd', 'k', '1', 'n'],
      encoding,
    ]);
    await comparison.compare([
      ['zadd', 'k', 'xx', '1', 'a'],
      ['zadd', 'k', '1', 'x'.repeat(65)],
      encoding,
    ]);
  });

  it.skipIf(!HAS_REDIS_7_2)('give the rank with its score', async () => {
    for (const protocol of [2, 3] as const) {
      const commands = ['zrank', 'zrevrank'].flatMap((name): Command[] => [
        [name, 'k', 'a', 'withscore'],
        [name, 'k', 'b', 'WITHSCORE'],
        [name, 'k', 'no', 'withscore'],
        [name, 'no', 'a', 'withscore'],
        [name, 'k', 'a', 'x'],
        [name, 'k', 'a', 'withscore', 'x'],
      ]);
      await comparison.compare([['zadd', 'k', '1.5', 'a', '2', 'b'], ...commands], { protocol });
    }
  });

  it('return random elements that exist', async () => {
    await comparison.reset();
    comparison.subject.execute(['zadd', 'k', '1', 'a', '2', 'b', '3', 'c']);
    const picked = comparison.subject.execute(['zrandmember', 'k', '2']) as string[];
    expect(new Set(picked).size).toBe(2);
    expect(comparison.subject.execute(['zrandmember', 'k', '-20'])).toHaveLength(20);
  });
});

function pairs(from: number, to: number, scoreOf: (n: number) => number): string[] {
  const result: string[] = [];
  for (let n = from; n < to; n++) result.push(String(scoreOf(n)), `m${n}`);
  return result;
}
