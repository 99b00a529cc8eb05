// Compares the lock, rate limit and queue commands of Redis 8 with a real server. It needs Redis
// 8.4 or later:
//
//   HELIOS_REDIS_SERVER=/path/to/redis-server npx vitest run test/compat/redis-8

import * as fc from 'fast-check';
import { afterAll, beforeAll, describe, it } from 'vitest';
import { stringDigest } from '../../src/store/commands/strings/value-conditions.js';
import { DEFAULT_LIMITS } from '../../src/store/keyspace/packing-limits.js';
import { IS_VALKEY, isRedisAtLeast, REDIS_VERSION } from '../harness/redis-server.js';
import { Comparison } from './comparison.js';
import { command, floatText, integerText, someOf } from './generators.js';
import { STREAM_DELETIONS, STREAM_SETUP, STREAM_STATE } from './stream-deletions.js';

const isRecent = (REDIS_VERSION ?? '').localeCompare('8.4', 'en', { numeric: true }) >= 0;

describe.skipIf(IS_VALKEY || !isRecent)('against Redis 8', () => {
  let comparison: Comparison;
  beforeAll(async () => {
    comparison = await Comparison.start();
    await comparison.oracle.send([['config', 'set', 'stream-node-max-entries', '3']]);
    comparison.subject.limits = { ...DEFAULT_LIMITS, streamNodeEntries: 3 };
  });
  afterAll(() => comparison.stop());

  it('DIGEST agrees for every length up to two blocks', async () => {
    const commands = Array.from({ length: 2200 }, (_, length) => [
      ['append', 'k', length === 0 ? '' : String.fromCharCode((length * 167) % 256)],
      ['digest', 'k'],
    ]);
    await comparison.compare(commands.flat());
  });

  it('SET and DELEX agree on conditions', async () => {
    const values = ['1', '01', 'x', ''];
    const value = fc.constantFrom(...values);
    const digest = fc.constantFrom(...values.map(stringDigest), stringDigest('x').toUpperCase());
    const condition = fc.oneof(
      command(fc.constantFrom('ifeq', 'IFNE', 'if'), value),
      command(fc.constantFrom('ifdeq', 'IFDNE'), digest),
    );
    const generators = [
      command('set', 'k', value),
      command(
        'set',
        'k',
        value,
        condition,
        someOf(2, 'get', 'keepttl', command('exat', '4102444800')),
      ),
      command('set', 'k', value, someOf(1, 'nx', 'xx'), 'ifdeq', someOf(1, 'short')),
      command('delex', 'k', someOf(2, condition, 'ifeq', command('ifdne', 'short'))),
      command('rpush', 'k', 'element'),
      command('digest', 'k'),
    ];
    await comparison.differential({ generators, runs: 300, seed: 1 });
  });

  it.skipIf(!isRedisAtLeast('8.8')).each([2, 3] as const)(
    'INCREX agrees in RESP%i',
    async (protocol) => {
      const small = fc.constantFrom('0', '1', '-3', '5', '10');
      const extreme = fc.constantFrom('1e4932', '-1e4932', 'inf', '-inf');
      const number = fc.oneof(small, small, integerText, floatText, extreme);
      const option = fc.oneof(
        command(fc.constantFrom('byint', 'BYFLOAT'), number),
        command(fc.constantFrom('lbound', 'UBOUND'), number),
        command(fc.constantFrom('ex', 'px'), fc.constantFrom('100000', '200000', '0', 'x')),
        command(fc.constantFrom('exat', 'pxat'), fc.constantFrom('1', '4102444800000')),
        command(fc.constantFrom('saturate', 'saturate', 'enx', 'persist', 'byint')),
      );
      const increx = command('increx', 'k', someOf(4, option));
      const generators = [
        ...Array<typeof increx>(6).fill(increx),
        command('set', 'k', number),
        command('del', 'k'),
        command('pttl', 'k'),
        command('rpush', 'k', 'element'),
      ];
      await comparison.differential({ generators, runs: 500, seed: 1, protocol, frozen: true });
    },
  );

  it('XDELEX, XACKDEL, XADD and XTRIM agree on consumer group references', async () => {
    const word = fc.constantFrom('ids', 'ids', '1', '2', '0', 'x', 'acked', 'delref');
    await comparison.differential({
      setup: STREAM_SETUP,
      generators: [
        ...STREAM_DELETIONS,
        fc.constantFrom(...STREAM_STATE),
        command('xdelex', fc.constantFrom('s', 'missing'), word, word, word, someOf(2, word)),
      ],
      // Redis 8 reports more fields.
      ignore: ([name]) => name === 'xinfo',
      runs: 1000,
      seed: 1,
    });
  });
});
