// Compares the replies to set commands with those of a real redis-server, in all three encodings.

import * as fc from 'fast-check';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { HAS_REDIS, HAS_REDIS_7_2 } from '../harness/redis-server.js';
import { type Command, Comparison } from './comparison.js';
import { command, integerText, key, someOf, text, writesOfEveryType } from './generators.js';

describe.skipIf(!HAS_REDIS)('sets against redis-server', () => {
  let comparison: Comparison;
  beforeAll(async () => {
    comparison = await Comparison.start();
  });
  afterAll(() => comparison.stop());

  const member = fc.oneof(
    fc.constantFrom('1', '2', '3', '-4', 'x', 'y', '', '9007199254740993'),
    text,
  );
  const combine = fc.constantFrom('sinter', 'sunion', 'sdiff');
  const storing = fc.constantFrom('sinterstore', 'sunionstore', 'sdiffstore');
  const generators = [
    ...writesOfEveryType,
    command('sadd', key, member, someOf(4, member)),
    command('srem', key, member, someOf(3, member)),
    command('sismember', key, member),
    command('smismember', key, member, someOf(3, member)),
    command('scard', key),
    command('smembers', key),
    command('spop', key, integerText, someOf(1, integerText)),
    command('srandmember', key, integerText, someOf(1, integerText)),
    command('smove', key, key, member),
    command(combine, key, someOf(3, key)),
    command(storing, key, key, someOf(3, key)),
    command('sintercard', integerText, key, key, someOf(2, 'limit', integerText)),
    command('sintercard', '2', key, key, 'limit', fc.constantFrom('0', '1', '2', '-1')),
    command('sscan', key, '0', someOf(2, fc.constantFrom('match', 'count', '*', '1000', '0'))),
    command('object', 'encoding', key),
  ];
  /** Redis 7.0 has no listpack encoding for sets, so it also scans small sets in several pages. */
  const dependsOnEncoding = (args: Command) =>
    args[0] === 'object' || (args[0] === 'sscan' && !args.includes('1000'));
  const ignore = (args: Command) => (dependsOnEncoding(args) && !HAS_REDIS_7_2) || isRandom(args);

  for (const protocol of [2, 3] as const) {
    it(`return the same replies in the compact encoding, RESP${protocol}`, () =>
      comparison.differential({
        generators: generators.map((generator) => generator.map(popAll)),
        runs: 700,
        seed: 51 + protocol,
        protocol,
        order: orderOf,
        ignore,
      }));
  }

  const integers = (from: number, to: number) =>
    Array.from({ length: to - from }, (_, i) => String(from + i));
  const names = (from: number, to: number) => integers(from, to).map((n) => `member-${n}`);
  const setup: Command[] = [
    ['sadd', 'a', ...integers(0, 510)],
    ['sadd', 'b', ...names(0, 126)],
    ['sadd', 'c', ...names(100, 400)],
    ['sadd', 'd', ...integers(300, 700)],
  ];
  const set = fc.constantFrom('a', 'b', 'c', 'd', 'e');
  const anyMember = fc.oneof(
    fc.nat(700).map(String),
    fc.nat(400).map((n) => `member-${n}`),
  );

  it('return the same replies across the limits of the encodings', () =>
    comparison.differential({
      generators: [
        command('sadd', set, anyMember, someOf(6, anyMember)),
        command('srem', set, anyMember, someOf(6, anyMember)),
        command('smismember', set, anyMember, anyMember),
        command('scard', set),
        command('smove', set, set, anyMember),
        command(combine, set, someOf(3, set)),
        command(storing, set, set, someOf(3, set)),
        command('sintercard', '2', set, set, 'limit', fc.nat(200).map(String)),
        command('object', 'encoding', set),
      ],
      setup,
      runs: 150,
      seed: 54,
      ignore,
    }));

  it.skipIf(!HAS_REDIS_7_2)('start with the encoding that fits the arguments', async () => {
    const encoding = ['object', 'encoding', 'k'];
    const memberLists = [
      integers(0, 512),
      integers(0, 513),
      names(0, 128),
      names(0, 129),
      ['1', ...names(0, 127)],
      ['1', ...names(0, 128)],
      ['x', ...integers(0, 127)],
      ['x', ...integers(0, 128)],
      Array(200).fill('same'),
      Array(600).fill('7'),
      ['x'.repeat(64)],
      ['x'.repeat(65)],
      ['1', 'x'.repeat(65)],
    ];
    for (const members of memberLists) {
      await comparison.compare([['sadd', 'k', ...members], encoding]);
      await comparison.compare([['sadd', 'k', '5'], ['sadd', 'k', ...members], encoding]);
      await comparison.compare([['sadd', 'k', 'y'], ['sadd', 'k', ...members], encoding]);
    }
    const steps = integers(0, 128).map((n): Command => ['sadd', 'k', n]);
    await comparison.compare([...steps, ['sadd', 'k', 'x'], encoding]);
    await comparison.compare([
      ...steps.slice(1),
      ['sadd', 'k', 'x'],
      encoding,
      steps[0]!,
      encoding,
    ]);
  });

  it('return to a smaller encoding after a large SPOP', async () => {
    await comparison.reset();
    const run = (args: Command) => comparison.subject.execute(args);
    run(['sadd', 'k', ...names(0, 400)]);
    expect(run(['spop', 'k', '100'])).toMatchObject({ items: { length: 100 } });
    expect(run(['object', 'encoding', 'k'])).toBe('hashtable');
    expect(run(['spop', 'k', '290'])).toMatchObject({ items: { length: 290 } });
    expect(run(['scard', 'k'])).toBe(10);
    expect(run(['object', 'encoding', 'k'])).toBe('listpack');
  });

  it.skipIf(!HAS_REDIS_7_2)(
    'redis-server also converts a set to a listpack after a large SPOP',
    async () => {
      await comparison.reset();
      const trees = await comparison.oracle.send([
        ['sadd', 'k', ...names(0, 400)],
        ['spop', 'k', '390'],
        ['object', 'encoding', 'k'],
      ]);
      expect(trees[2]!.text).toBe('listpack');
    },
  );
});

/** Makes SPOP pop the whole set, because a partial pop would leave different sets behind. */
function popAll(args: Command): Command {
  if (args[0] !== 'spop' || args.length > 3) return args;
  return /^[1-9][0-9]?$/.test(args[2]!) ? [args[0], args[1]!, '1000'] : args;
}

function orderOf(args: Command) {
  return args[0] === 'spop' ? 'items' : undefined;
}

function isRandom(args: Command): boolean {
  return args[0] === 'srandmember' && args.length === 3 && /^-?[1-9]/.test(args[2]!);
}
