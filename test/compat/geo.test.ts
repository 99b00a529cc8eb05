// Compares geo commands with those of a real redis-server.

import * as fc from 'fast-check';
import { afterAll, beforeAll, describe, it } from 'vitest';
import { HAS_REDIS } from '../harness/redis-server.js';
import { type Command, Comparison } from './comparison.js';
import { command, integerText, someOf, writesOfEveryType } from './generators.js';

describe.skipIf(!HAS_REDIS)('geo commands against redis-server', () => {
  let comparison: Comparison;
  beforeAll(async () => {
    comparison = await Comparison.start();
  });
  afterAll(() => comparison.stop());

  const key = fc.constantFrom('a', 'b', 'c');
  const member = fc.nat(30).map((n) => `m${n}`);
  const degrees = (max: number) => fc.double({ min: -max, max, noNaN: true }).map(String);
  const nearOrigin = fc.integer({ min: -900, max: 900 }).map((n) => String(n / 1000));
  const edgeCoordinate = fc.constantFrom('-180', '-85.05112878', '0', '-0.0');
  const invalidCoordinate = fc.constantFrom('181', '90', 'x', 'inf', '1e30', '-1e22', '');
  const longitude = fc.oneof(
    { weight: 9, arbitrary: degrees(180) },
    { weight: 9, arbitrary: nearOrigin },
    edgeCoordinate,
  );
  const latitude = fc.oneof(
    { weight: 9, arbitrary: degrees(85) },
    { weight: 9, arbitrary: nearOrigin },
    edgeCoordinate,
  );
  const coordinates = fc.oneof(
    { weight: 20, arbitrary: command(longitude, latitude) },
    command(invalidCoordinate, latitude),
    command(longitude, invalidCoordinate),
  );
  const unit = fc.constantFrom('m', 'km', 'KM', 'ft', 'mi');
  const length = fc.oneof(
    fc.nat(200).map(String),
    fc.constantFrom('0', '1000', '5000', '10000', '40000', '0.5', '1e9', '-1', 'x'),
  );
  const options = someOf(
    5,
    'withdist',
    'WITHCOORD',
    'withhash',
    'asc',
    'desc',
    'any',
    'store',
    'x',
    command('count', integerText),
  );
  /** Ties and large results have no defined order. */
  const sorted = fc.constantFrom<Command>(['asc'], ['desc'], ['asc', 'count', '3'], []);
  const shape = fc.oneof(
    command('byradius', length, unit),
    command('bybox', length, length, unit),
    command('byradius', length, 'yards'),
  );
  const centre = fc.oneof(command('fromlonlat', coordinates), command('frommember', member));
  const generators = [
    ...writesOfEveryType.slice(0, 1),
    command('geoadd', key, coordinates, member, coordinates, member, coordinates, member),
    command('geoadd', key, someOf(2, 'nx', 'xx', 'CH'), coordinates, member),
    command('geoadd', key, coordinates, member, '1'),
    command('zadd', key, fc.constantFrom('1.5', '4e15'), member),
    command('geopos', key, someOf(3, member)),
    command('geohash', key, someOf(3, member)),
    command('geodist', key, member, member, someOf(2, unit, 'x')),
    command('geosearch', key, centre, shape, sorted),
    command('geosearch', key, centre, shape, options),
    command('geosearch', key, shape, options, centre, 'withdist', 'withcoord', 'asc'),
    command('geosearchstore', key, key, centre, shape, options),
    command('geosearchstore', key, key, centre, shape),
    command('georadius', key, coordinates, length, unit, sorted),
    command('georadius', key, coordinates, length, unit, options),
    command('georadius', key, coordinates, length, unit, 'store', key),
    command('georadius_ro', key, coordinates, length, unit, options),
    command('georadiusbymember', key, member, length, unit, options),
    // Distances that STOREDIST stores can differ in the last digit: see
    // store/commands/geo/trigonometry.ts.
    command('georadiusbymember', key, member, length, unit, 'store', key),
    command('georadiusbymember_ro', key, member, length, unit, 'withdist', 'desc'),
  ];
  const minimumArity: Readonly<Record<string, number>> = { geosearch: 7, geosearchstore: 8 };

  it('return the same replies for extreme coordinates and on scores that are not valid geohashes', () =>
    // Redis finds nothing near these points, because it searches beyond the edge of the map.
    comparison.compare([
      ['geoadd', 'a', '180', '85.05112878', 'm1', '180', '0', 'm2', '0', '85.05112878', 'm3'],
      [
        'zadd',
        'a',
        '-5',
        'n1',
        '1e18',
        'n2',
        'inf',
        'n3',
        '-inf',
        'n4',
        '-1e30',
        'n5',
        '9e15',
        'n6',
      ],
      ...['geopos', 'geohash'].map((name) => [
        name,
        'a',
        'm1',
        'm2',
        'm3',
        'n1',
        'n2',
        'n3',
        'n4',
        'n5',
        'n6',
      ]),
    ]));

  it('return the same replies for the hash of a score with a fraction', () =>
    comparison.compare([
      ['zadd', 'a', '1.5', 'm'],
      ['georadiusbymember', 'a', 'm', '1', 'km', 'withhash'],
    ]));

  for (const protocol of [2, 3] as const) {
    it(`return the same replies to random command sequences, RESP${protocol}`, () =>
      comparison.differential({
        generators: generators.map((generator) =>
          generator.filter((args) => args.length >= (minimumArity[args[0]!] ?? 0)),
        ),
        runs: 700,
        seed: 71 + protocol,
        protocol,
      }));
  }
});
