// Compares the replies to SORT with those of a real redis-server, except where Redis leaves the
// order of equal elements open.

import * as fc from 'fast-check';
import { afterAll, beforeAll, describe, it } from 'vitest';
import { HAS_REDIS } from '../harness/redis-server.js';
import { type Command, Comparison } from './comparison.js';
import { command, integerText, key, someOf } from './generators.js';

describe.skipIf(!HAS_REDIS)('SORT against redis-server', () => {
  let comparison: Comparison;
  beforeAll(async () => {
    comparison = await Comparison.start();
  });
  afterAll(() => comparison.stop());

  const element = fc.constantFrom(
    '1',
    '2',
    '3',
    '10',
    '-5',
    '2.5',
    '1e3',
    'x',
    'y',
    '',
    ' 4',
    '0x10',
  );
  const number = fc.constantFrom('1', '2', '3', '10', '-5', '2.5');
  const pattern = fc.constantFrom(
    'w_*',
    'h_*->f',
    'h_*->',
    '#',
    'nosort',
    '*',
    'w_*->',
    'h_*->g',
    'k',
  );
  /** Each element has a different weight, or the order stays as it is. */
  const weight = fc.constantFrom('w_*', 'h_*->f', 'nosort', '#');
  const modifiers = [
    'asc',
    'DESC',
    'alpha',
    command('limit', integerText, integerText),
    command('limit', fc.constantFrom('0', '1', '-1'), fc.constantFrom('0', '2', '-1')),
    command('get', pattern),
    command('get', '#'),
  ];
  const weights: Command[] = ['1', '2', '3', '10', '-5', '2.5'].flatMap((name, i) => [
    ['set', `w_${name}`, String((i * 7) % 11)],
    ['hset', `h_${name}`, 'f', String((i * 5) % 11)],
  ]);
  const lists = [
    command('rpush', key, number, number, number),
    command('zadd', key, '1', number, '2', number, '0', number),
    command('del', key),
  ];

  // Redis leaves the order open in two cases: equal texts with an alphabetic BY, and unsorted sets.
  it('return the same replies for all types', () =>
    comparison.differential({
      setup: weights,
      generators: [
        ...lists,
        command('rpush', key, element, element, element),
        command('sadd', key, number, number, number),
        command('sadd', key, element),
        command('set', key, element),
        command('set', fc.constantFrom('w_1', 'w_2', 'w_x'), element),
        command('lpush', 'w_3', 'x'),
        command('sort', key),
        command('sort', key, 'alpha', 'store', key),
        command('sort', key, someOf(4, ...modifiers, command('store', key), 'by', 'x')),
        command('sort_ro', key, someOf(4, ...modifiers, command('store', key))),
        command('sort', key, 'by', fc.constantFrom('w_*', 'h_*->f', '*'), 'store', key),
        command('sort', key, 'by', 'nosort', 'get', pattern, 'store', key),
      ],
      runs: 1000,
      seed: 41,
      ignore: (args) => args.includes('by') && !args.includes('store'),
    }));

  it('return the same replies for weights', () =>
    comparison.differential({
      setup: weights,
      generators: [
        ...lists,
        ...lists,
        command('sort', key, someOf(5, ...modifiers, command('by', weight))),
        command('sort', key, someOf(4, ...modifiers, command('by', weight)), 'store', 'result'),
        command('sort_ro', key, 'by', weight, someOf(3, ...modifiers)),
      ],
      runs: 1000,
      seed: 42,
    }));
});
