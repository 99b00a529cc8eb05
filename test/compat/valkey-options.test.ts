// Compares commands and options that came with Valkey 8 and 9 with those of a real server. It needs
// Valkey 9.1:
//
//   HELIOS_REDIS_SERVER=/path/to/valkey-server npx vitest run test/compat/valkey-options

import * as fc from 'fast-check';
import { afterAll, beforeAll, describe, it } from 'vitest';
import { IS_VALKEY, isRedisAtLeast } from '../harness/redis-server.js';
import { Comparison } from './comparison.js';
import { command, integerText, key, someOf, writesOfEveryType } from './generators.js';

describe.skipIf(!IS_VALKEY || !isRedisAtLeast('9.0'))('newer options against valkey-server', () => {
  let comparison: Comparison;
  beforeAll(async () => {
    comparison = await Comparison.start();
  });
  afterAll(() => comparison.stop());

  const value = fc.constantFrom('1', '2', 'x', '', '01');
  const time = fc.oneof(
    command(fc.constantFrom('ex', 'PX'), fc.constantFrom('100000', '0', '-1', 'x')),
    command(fc.constantFrom('exat', 'PXAT'), fc.constantFrom('4102444800', '1', '0')),
  );
  const options = someOf(3, 'nx', 'XX', 'keepttl', 'get', time);
  const scanOptions = someOf(
    3,
    'novalues',
    'NOSCORES',
    command('match', fc.constantFrom('1', '*')),
  );
  const pairs = fc.oneof(
    command('1', key, value),
    command('2', key, value, key, value),
    command(fc.constantFrom('0', '-1', 'x', '2', '1', '2147483648'), key, value, key),
  );
  const generators = [
    ...writesOfEveryType.slice(0, 2),
    command('set', key, value),
    command('set', key, value, 'ifeq', value),
    command('set', key, value, options, 'IFEQ', value, options),
    command('set', key, value, 'ifeq'),
    command('delifeq', key, value),
    command('msetex', pairs, options),
    command('msetex', pairs),
    command('get', key),
    command('pttl', key),
    command('incr', key),
    command('bitcount', key, integerText),
    command('hset', key, value, value, value, value),
    command('zadd', key, '1', value, '2', value),
    command(fc.constantFrom('hscan', 'zscan', 'sscan'), key, '0', scanOptions),
    command('xadd', key, fc.nat(9).map(String), 'f', value),
    command('xread', someOf(1, 'count', '1'), 'streams', key, key, '+', fc.constantFrom('+', '0')),
  ];

  for (const protocol of [2, 3] as const) {
    it(`return the same replies to random command sequences, RESP${protocol}`, () =>
      comparison.differential({
        generators,
        runs: 800,
        seed: 91 + protocol,
        protocol,
        frozen: true,
      }));
  }
});
