// Compares hash field expiry with a real server. Needs Redis 8 or newer:
//
//   HELIOS_REDIS_SERVER=/path/to/redis-server npx vitest run test/compat/field-expiry

import * as fc from 'fast-check';
import { afterAll, beforeAll, describe, it } from 'vitest';
import { IS_VALKEY, isRedisAtLeast } from '../harness/redis-server.js';
import { type Command, Comparison } from './comparison.js';
import { command, key, someOf, text, writesOfEveryType } from './generators.js';

const field = fc.constantFrom('f', 'g', 'h', '', 'exat');

/** Redis had these commands first, so Helios follows it. */
const CAN_RUN = !IS_VALKEY && isRedisAtLeast('8.0');

describe.skipIf(!CAN_RUN)('hash field expiry against redis-server', () => {
  let comparison: Comparison;
  beforeAll(async () => {
    comparison = await Comparison.start();
  });
  afterAll(() => comparison.stop());

  const amount = fc.constantFrom(
    '0',
    '100000',
    '100501',
    '-1',
    'x',
    '',
    '+1',
    '9223372036854775807',
    '70368744177663',
    '9223372036854775',
    '9007199254740993',
    '100000000000',
  );
  const timestamp = fc.constantFrom(
    '1',
    '0',
    '4102444800',
    '4102444800123',
    '70368744177663',
    '70368744177664',
    '-5',
  );
  const fields = fc.oneof(
    command('fields', '1', field),
    command('FIELDS', '2', field, field),
    command('fields', '3', field, field, field),
    command('fields', fc.constantFrom('0', '-1', 'x', '2', '3', '2147483648'), field),
  );
  const pairs = fc.oneof(
    command('fields', '1', field, text),
    command('FIELDS', '2', field, text, field, text),
    command('fields', fc.constantFrom('0', '-1', 'x', '2', '1'), field, text, field),
  );
  const condition = someOf(2, 'nx', 'XX', 'gt', 'lt', 'zz');
  const time = fc.oneof(
    command(fc.constantFrom('ex', 'PX'), amount),
    command(fc.constantFrom('exat', 'PXAT'), timestamp),
  );
  const generators = [
    ...writesOfEveryType.slice(1, 2),
    command('hset', key, field, text, field, text),
    command('hset', key, field, text, field, text),
    command(fc.constantFrom('hexpire', 'hpexpire'), key, amount, condition, fields),
    command(fc.constantFrom('hexpire', 'hpexpire'), key, amount, fields, condition),
    command(fc.constantFrom('hexpireat', 'hpexpireat'), key, timestamp, condition, fields),
    command(fc.constantFrom('httl', 'hpttl', 'hexpiretime', 'hpexpiretime'), key, fields),
    command('hpersist', key, fields),
    command('hpersist', key, fields, field),
    command('hsetex', key, someOf(2, time, 'fnx', 'FXX', 'keepttl', 'persist'), pairs),
    command('hsetex', key, time, pairs),
    command('hsetex', key, pairs, time),
    command('hgetex', key, someOf(2, time, 'persist', 'keepttl'), fields),
    command('hgetex', key, fields, time),
    command('hgetdel', key, fields),
    command('hincrby', key, field, '3'),
    command('hsetnx', key, field, text),
    command('hdel', key, field),
    command('hgetall', key),
    command('hlen', key),
    command('copy', key, key, 'replace'),
    command('rename', key, key),
    command('exists', key),
  ];
  const hasValidArity = (args: Command): boolean =>
    args.length >= (/^(hp?expire(at)?|hsetex)$/.test(args[0]!) ? 6 : 5) ||
    !/^h(p?expire|p?ttl|persist|setex|getex|getdel)/.test(args[0]!);
  const valid = generators.map((generator) => generator.filter(hasValidArity));

  for (const protocol of [2, 3] as const) {
    it(`return the same replies to random command sequences, RESP${protocol}`, () =>
      comparison.differential({
        generators: valid,
        runs: 1000,
        seed: 61 + protocol,
        protocol,
        frozen: true,
        ignore: (args) => args[0] === 'pexpiretime',
      }));
  }

  it('return the same replies for DEBUG DIGEST-VALUE', () =>
    comparison.compare([
      ['hset', 'h', 'a', '1', 'b', '2'],
      ['hexpire', 'h', '100', 'fields', '1', 'a'],
      ['debug', 'digest-value', 'h'],
    ]));
});
