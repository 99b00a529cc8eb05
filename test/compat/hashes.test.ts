// Compares the replies to hash commands with those of a real redis-server, in both encodings.

import * as fc from 'fast-check';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { HAS_REDIS } from '../harness/redis-server.js';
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
import { treeOfReply } from './resp-tree.js';

const field = fc.constantFrom('f', 'g', 'h', 'i', '', '7', '\xff');

describe.skipIf(!HAS_REDIS)('hashes against redis-server', () => {
  let comparison: Comparison;
  beforeAll(async () => {
    comparison = await Comparison.start();
  });
  afterAll(() => comparison.stop());

  /**
   * Redis 7.0 has other encodings of lists and sets, and checks the arguments of HSET differently.
   */
  const hasOtherEncodings = (args: Command) => args[0] === 'object' && !comparison.oracle.isCurrent;

  const generators = [
    ...writesOfEveryType,
    command('hset', key, field, text, someOf(3, command(field, text))),
    command('hmset', key, field, text, someOf(2, field)),
    command('hsetnx', key, field, text),
    command('hget', key, field),
    command('hmget', key, field, someOf(4, field)),
    command('hgetall', key),
    command('hdel', key, field, someOf(3, field)),
    command('hlen', key),
    command('hstrlen', key, field),
    command('hexists', key, field),
    command('hkeys', key),
    command('hvals', key),
    command('hincrby', key, field, integerText),
    command('hincrbyfloat', key, field, floatText),
    command('hrandfield', key, integerText, someOf(1, fc.constantFrom('withvalues', 'x'))),
    command('hscan', key, fc.constantFrom('0', '', 'x', '1x', ' 1', '99999999999999999999')),
    command(
      'hscan',
      key,
      '0',
      someOf(3, fc.constantFrom('match', 'count', 'x', '*', '1000', '0', 'f')),
    ),
    command('object', 'encoding', key),
  ];

  for (const protocol of [2, 3] as const) {
    it(`return the same replies in the compact encoding, RESP${protocol}`, () =>
      comparison.differential({
        generators,
        runs: 500,
        seed: 31 + protocol,
        protocol,
        order: (args) => (args[0] === 'hscan' ? 'deep' : undefined),
        ignore: (args) => isRandom(args) || hasOtherEncodings(args),
      }));
  }

  const fillCommands: Command[] = Array.from({ length: 520 }, (_, i) => [
    'hset',
    'a',
    `f${i}`,
    `${i}`,
  ]);

  it('return the same replies across the limit of the small encoding', () =>
    comparison.differential({
      generators: [
        command(
          'hset',
          'a',
          fc.nat(530).map((n) => `f${n}`),
          text,
        ),
        command(
          'hdel',
          'a',
          fc.nat(530).map((n) => `f${n}`),
        ),
        command(
          'hget',
          'a',
          fc.nat(530).map((n) => `f${n}`),
        ),
        command(
          'hincrby',
          'a',
          fc.nat(530).map((n) => `f${n}`),
          integerText,
        ),
        command('hlen', 'a'),
        command('hvals', 'a'),
        command('object', 'encoding', 'a'),
      ],
      setup: fillCommands.slice(0, 505),
      runs: 60,
      seed: 33,
      ignore: hasOtherEncodings,
    }));

  it('change encoding at the same argument count and length', async () => {
    const hsetWithPairs = (count: number): Command => [
      'hset',
      'k',
      ...Array.from({ length: count }, () => ['f', 'v']).flat(),
    ];
    const encoding = ['object', 'encoding', 'k'];
    if (comparison.oracle.isCurrent) await comparison.compare([hsetWithPairs(513), encoding]);
    await comparison.compare([hsetWithPairs(512), encoding]);
    await comparison.compare([...fillCommands.slice(0, 512), ['object', 'encoding', 'a']]);
    await comparison.compare([...fillCommands.slice(0, 513), ['object', 'encoding', 'a']]);
    await comparison.compare([['hset', 'k', 'f', 'x'.repeat(64)], encoding]);
    await comparison.compare([['hset', 'k', 'f', 'x'.repeat(65)], encoding, ['hdel', 'k', 'f']]);
    await comparison.compare([['hset', 'k', 'f'.repeat(65), 'v'], encoding]);
  });

  it('HRANDFIELD WITHVALUES returns the requested number of field-value pairs', async () => {
    await comparison.reset();
    const replyTree = (args: Command) => treeOfReply(comparison.subject.execute(args), 3);
    for (const args of [['hset', 'h', 'a', '1', 'b', '2', 'c', '3']])
      comparison.subject.execute(args);
    expect(replyTree(['hrandfield', 'h', '-10', 'withvalues']).items).toHaveLength(10);
    const two = replyTree(['hrandfield', 'h', '2', 'withvalues']);
    expect(two.items).toHaveLength(2);
    for (const pair of two.items)
      expect('abc'.indexOf(pair.items[0]!.text)).toBe(Number(pair.items[1]!.text) - 1);
    expect(two.items[0]!.items[0]!.text).not.toBe(two.items[1]!.items[0]!.text);
    expect(replyTree(['hrandfield', 'h', '-9000000000000']).kind).toBe('-');
  });
});

/** True for calls whose reply is random in content or order, and so cannot be compared. */
function isRandom(args: Command): boolean {
  if (args[0] !== 'hrandfield') return false;
  const count = Number(args[2]);
  return Number.isInteger(count) && count !== 0 && args[2] !== '';
}
