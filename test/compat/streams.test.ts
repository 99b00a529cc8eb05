// Compares streams with a real redis-server. Stream nodes are kept small, so that short sequences
// cross node boundaries.

import * as fc from 'fast-check';
import { afterAll, beforeAll, describe, it } from 'vitest';
import { packingLimits } from '../../src/store/keyspace/packing-limits.js';
import { HAS_REDIS, IS_REDIS_7 } from '../harness/redis-server.js';
import { type Command, Comparison } from './comparison.js';
import { command, integerText, someOf, writesOfEveryType } from './generators.js';

const key = fc.constantFrom('a', 'b');
const group = fc.constantFrom('g', 'g', 'g', 'h');
const consumer = fc.constantFrom('x', 'y', '');
const field = fc.constantFrom('f', 'g', '7', 'x'.repeat(30));

/** A small id range, so that most commands hit existing entries. */
const id = fc.oneof(
  { weight: 12, arbitrary: fc.tuple(fc.nat(3), fc.nat(9)).map(([ms, seq]) => `${ms}-${seq}`) },
  { weight: 3, arbitrary: fc.nat(4).map(String) },
  {
    weight: 1,
    arbitrary: fc.constantFrom(
      '$',
      '>',
      '-',
      '0-0',
      '0',
      '',
      'x',
      '1-',
      '-1',
      '1--1',
      '01-02',
      ' 3',
      '+3-1',
      '1-2-3',
      '18446744073709551615-18446744073709551615',
      '18446744073709551615',
      '5-18446744073709551615',
      '18446744073709551616-1',
      '9007199254740993-9007199254740995',
      '9223372036854775808-3',
    ),
  },
);
const newId = fc.oneof(
  { weight: 6, arbitrary: fc.constant('*') },
  { weight: 4, arbitrary: fc.nat(4).map((ms) => `${ms}-*`) },
  { weight: 6, arbitrary: id },
);
const rangeBound = fc.oneof(
  id,
  id.map((text) => `(${text}`),
  fc.constantFrom('-', '+', '(-', '('),
);
const count = fc.oneof(fc.integer({ min: -1, max: 7 }).map(String), integerText);
const small = fc.nat(12).map(String);
/** Helios counters are exact up to 2^52. */
const counter = fc.oneof(small, fc.constantFrom('-1', '-2', 'x', '4503599627370496'));

/** Idle thresholds that the few milliseconds of a test run cannot cross. */
const idle = fc.constantFrom('0', '0', '50000', '100000', '-5', 'x');
/** Avoids large counts, for which Redis fails to allocate memory. */
const claimCount = fc.oneof(small, fc.constantFrom('-1', 'x', '9223372036854775807'));

const trimming = fc.oneof(
  command('maxlen', someOf(1, '~', '='), small),
  command('minid', someOf(1, '~', '='), id),
  command('maxlen', '~', small, 'limit', small),
  command('minid', '~', id, 'limit', small),
  command(fc.constantFrom('maxlen', 'minid', 'limit'), count),
);

const items = fc
  .array(fc.tuple(field, field), { minLength: 1, maxLength: 3 })
  .map((pairs) => pairs.flat());

const add = command('xadd', key, someOf(1, 'nomkstream'), someOf(1, trimming), newId, items);

const WRITES: readonly fc.Arbitrary<Command>[] = [
  add,
  add,
  add,
  add,
  command('xadd', key, '*', 'f', field),
  command('xadd', key, someOf(3, 'nomkstream', trimming, id), newId, field, field),
  command('xdel', key, id, someOf(3, id)),
  command('xtrim', key, trimming, someOf(1, trimming)),
];

/** Redis 7.0 accepts ids below deleted ones. */
const SETID = command(
  'xsetid',
  key,
  id,
  someOf(2, command('entriesadded', counter), command('maxdeletedid', id)),
);

const READS: readonly fc.Arbitrary<Command>[] = [
  command('xlen', key),
  command('xrange', key, rangeBound, rangeBound, someOf(1, command('count', count))),
  command('xrevrange', key, rangeBound, rangeBound, someOf(1, command('count', count))),
  command('xrange', key, '-', '+'),
  command('xread', someOf(2, command('count', count), command('block', '1')), 'streams', key, id),
  command('xread', 'streams', key, key, id, id),
  command('xinfo', 'stream', key, someOf(1, command('full', someOf(1, command('count', count))))),
];

const readOptions = someOf(2, command('count', count), 'noack', command('block', '1'));

/** Redis 7.0 does not always create a consumer that gets nothing. */
const GROUP_ADMIN_COMMANDS: readonly fc.Arbitrary<Command>[] = [
  command(
    'xgroup',
    'create',
    key,
    group,
    id,
    someOf(2, 'mkstream', command('entriesread', counter)),
  ),
  command('xgroup', 'setid', key, group, id, someOf(1, command('entriesread', counter))),
  command('xgroup', 'destroy', key, group),
  command('xgroup', 'createconsumer', key, group, consumer),
  command('xgroup', 'delconsumer', key, group, consumer),
];

const GROUPS: readonly fc.Arbitrary<Command>[] = [
  command('xreadgroup', 'group', group, consumer, 'streams', key, '>'),
  command('xreadgroup', 'group', group, consumer, 'count', '1', 'streams', key, '>'),
  command(
    'xreadgroup',
    'group',
    group,
    consumer,
    readOptions,
    'streams',
    key,
    fc.oneof(id, fc.constant('>')),
  ),
  command('xreadgroup', 'group', group, consumer, 'streams', key, key, '>', id),
  command('xack', key, group, id, someOf(3, id)),
  command('xpending', key, group),
  command(
    'xpending',
    key,
    group,
    someOf(1, command('idle', idle)),
    rangeBound,
    rangeBound,
    count,
    someOf(1, consumer),
  ),
  command(
    'xclaim',
    key,
    group,
    consumer,
    idle,
    id,
    someOf(2, id),
    someOf(
      3,
      'force',
      'justid',
      command('idle', idle),
      command('time', count),
      command('retrycount', counter),
      command('lastid', id),
    ),
  ),
  command(
    'xautoclaim',
    key,
    group,
    consumer,
    '0',
    rangeBound,
    someOf(2, command('count', claimCount), 'justid'),
  ),
  command('xinfo', 'groups', key),
  command('xinfo', 'consumers', key, group),
];

const COMMON: readonly fc.Arbitrary<Command>[] = [
  command('copy', key, key, 'replace'),
  command('rename', key, key),
  command('object', 'encoding', key),
  command('type', key),
  command('del', key),
];

const LIMITS: Readonly<Record<string, number>> = {
  'stream-node-max-entries': 4,
  'stream-node-max-bytes': 120,
};

describe.skipIf(!HAS_REDIS)('streams against redis-server', () => {
  let comparison: Comparison;
  beforeAll(async () => {
    comparison = await Comparison.start();
    const pairs = Object.entries(LIMITS).flatMap(([name, value]) => [name, String(value)]);
    await comparison.oracle.send([['config', 'set', ...pairs]]);
    comparison.subject.limits = packingLimits((name) => LIMITS[name] ?? 1);
  });
  afterAll(() => comparison.stop());

  it('return the same replies for adding, reading and trimming entries', () =>
    comparison.differential({
      generators: [
        ...WRITES,
        ...READS,
        ...COMMON,
        writesOfEveryType[0]!,
        ...(comparison.oracle.isCurrent ? [SETID] : []),
      ],
      runs: 200,
      length: 60,
      seed: 5,
      frozen: true,
    }));

  // stream-lag.test.ts compares the groups of later servers.
  it.skipIf(!IS_REDIS_7)('return the same replies for consumer groups', () =>
    comparison.differential({
      generators: [
        ...WRITES,
        ...GROUPS,
        ...GROUPS,
        ...READS,
        ...COMMON,
        ...(comparison.oracle.isCurrent ? [SETID, ...GROUP_ADMIN_COMMANDS] : []),
      ],
      // This reply includes idle times, and Redis 7.0 does not freeze time in MULTI.
      ignore: (args) => !comparison.oracle.isCurrent && args[0] === 'xpending' && args.length > 3,
      setup: ['a', 'b'].flatMap((name) => [
        ['xgroup', 'create', name, 'g', '0', 'mkstream'],
        ...['x', 'y', ''].map((each) => ['xgroup', 'createconsumer', name, 'g', each]),
      ]),
      runs: 200,
      length: 60,
      seed: 6,
      frozen: true,
    }),
  );
});
