// Compares the replies to string commands with those of a real redis-server, with random sequences
// and known cases.

import * as fc from 'fast-check';
import { afterAll, beforeAll, describe, it } from 'vitest';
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

describe.skipIf(!HAS_REDIS)('strings against redis-server', () => {
  let comparison: Comparison;
  beforeAll(async () => {
    comparison = await Comparison.start();
  });
  afterAll(() => comparison.stop());

  const ttl = fc.constantFrom('100000', '0', '-5', '9223372036854775807', '92233720368547758', 'x');
  const timestamp = fc.constantFrom('1', '4102444800', '4102444800123', '9223372036854775', '0');
  const setOptions = someOf(
    3,
    'nx',
    'XX',
    'get',
    'keepttl',
    command('exat', timestamp),
    command('PXAT', timestamp),
    'persist',
    'ex',
  );
  const simple = [
    command('set', key, text),
    command('set', key, text, setOptions),
    command('get', key),
    command('setnx', key, text),
    command('setex', key, fc.constantFrom('0', '-1', 'x', '9223372036854775807'), text),
    command('psetex', key, fc.constantFrom('0', '-1', '1.5', '9223372036854775807'), text),
    command('getset', key, text),
    command('getdel', key),
    command('getex', key),
    command('getex', key, someOf(2, 'persist', 'keepttl', command('pxat', timestamp), 'nx')),
    command('mget', key, key, key),
    command('mset', key, text, key, text),
    command('msetnx', key, text, key, text),
    command('msetnx', key, text, key),
    command('append', key, text),
    command('strlen', key),
    command('getrange', key, integerText, integerText),
    command('substr', key, integerText, integerText),
    command('setrange', key, fc.oneof(fc.nat(30).map(String), fc.constant('-1')), text),
    command('setrange', key, fc.constantFrom('536870912', '4294967296', 'x'), text),
    command('incr', key),
    command('decr', key),
    command('incrby', key, integerText),
    command('decrby', key, integerText),
    command('object', 'encoding', key),
    command('set', key, text, fc.constantFrom('ex', 'PX'), ttl),
  ];

  // Relative expiries depend on each side's clock (keyspace.test.ts compares them). Redis 7.0 has
  // other encodings for small sets and lists.
  const ignore = (args: Command) =>
    args[0] === 'pexpiretime' || (args[0] === 'object' && !comparison.oracle.isCurrent);

  it('return the same replies to random command sequences', () =>
    comparison.differential({
      generators: [...simple, ...writesOfEveryType],
      runs: 1500,
      seed: 11,
      ignore,
    }));

  it('return the same replies in RESP2', () =>
    comparison.differential({ generators: simple, runs: 300, seed: 12, protocol: 2, ignore }));

  it('return the same replies for INCRBYFLOAT', () =>
    comparison.differential({
      generators: [
        command('incrbyfloat', key, floatText),
        command('incrbyfloat', 'a', floatText),
        command('set', key, floatText),
        command('incr', key),
        ...writesOfEveryType,
      ],
      runs: 1500,
      seed: 13,
    }));

  it('return the same replies for LCS', () =>
    comparison.differential({
      setup: [
        ['set', 'a', 'ohmytext'],
        ['set', 'b', 'mynewtext'],
      ],
      generators: [
        command('lcs', key, key),
        command(
          'lcs',
          'a',
          'b',
          someOf(3, 'len', 'idx', command('minmatchlen', integerText), 'WITHMATCHLEN', 'x'),
        ),
        command('lcs', 'a', 'b', 'idx', 'withmatchlen'),
        command('lcs', 'c', 'd', 'idx', 'withmatchlen', 'minmatchlen', integerText),
        command('set', key, fc.string({ unit: fc.constantFrom('a', 'b', 'c'), maxLength: 20 })),
        command('rpush', key, 'x'),
      ],
      runs: 600,
      seed: 14,
    }));
});
