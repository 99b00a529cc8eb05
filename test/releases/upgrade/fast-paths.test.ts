// Version 0.5.0 builds replies from strings, computes every geo distance exactly, and copies a
// sketch for each edit. The faster paths of this version must give the replies and counted work
// of that release, and of each later one.

import { describe, expect, it } from 'vitest';
import { Rng } from '../../../src/store/base/rng.js';
import { decodeScore, distance, scoreOf } from '../../../src/store/commands/geo/geohash.js';
import type { Release } from '../../harness/releases.js';
import { CALL_AND_FLUSH_WORK, RecordedMember } from './recorded-member.js';
import { recordedReleases } from './recording.js';

const numbers = (count: number): number[] => Array.from({ length: count }, (_, i) => i);

/** `everyWay` runs a command directly, and from a script in both protocols. */
function comparer(release: Release, scenario: string) {
  const { run } = new RecordedMember(release, scenario);
  const everyWay = (line: string): void => {
    run(...line.split(' '));
    for (const resp of [2, 3])
      run('EVAL', `redis.setresp(${resp}); ${CALL_AND_FLUSH_WORK}`, '0', ...line.split(' '));
  };
  return { run, everyWay };
}

describe.each(recordedReleases('0.5.0'))(
  'replies and counted work equal those of %s',
  (release) => {
    it.each([30, 600])('for ranges of collections with %i elements', (size) => {
      const { run, everyWay } = comparer(release, `ranges of ${size}`);
      const scores = ['inf', '-inf', '-0', '1e18', '5e18', '1e-7', '0.5', '-0.000012', '1e300'];
      for (const i of numbers(size)) {
        const text =
          i % 3 === 0 ? String(i ** 5) : `${i}\xff`.padEnd(i === 100 ? 70_000 : i % 300, 'x');
        run('ZADD', 'z', scores[i] ?? String(i / (i % 2 === 0 ? 100 : -7)), text);
        run('HSET', 'h', `f${i}`, text);
        run('SADD', 's', text);
        run('RPUSH', 'l', text);
        run(
          'XADD',
          'x',
          `${i + 1}-${2n ** BigInt(i % 64)}`,
          i % 5 === 4 ? text : 'f',
          text,
          'g',
          '',
        );
        run('SET', `k${i}`, text);
      }
      run('XGROUP', 'CREATE', 'x', 'g', '0');
      for (const line of [
        'ZRANGE z 0 -1 WITHSCORES',
        'ZREVRANGE z 0 -1 WITHSCORES',
        'ZREVRANGE z 3 21',
        'HGETALL h',
        'HKEYS h',
        'HVALS h',
        'HSCAN h 0 COUNT 50 NOVALUES',
        'SMEMBERS s',
        'SSCAN s 0 COUNT 50',
        'LRANGE l 9 -2',
        'XREADGROUP GROUP g c COUNT 9 STREAMS x >',
        'XDEL x 2-2',
        'XRANGE x - +',
        'XREVRANGE x 25 3',
        'XREAD STREAMS x 5',
        'XCLAIM x g d 0 1-1 2-2 30-536870912 FORCE',
        'XAUTOCLAIM x g e 0 0',
        'XINFO STREAM x FULL',
        'MGET k1 absent k100 h k3 k299',
        'SCAN 0 MATCH k*1 COUNT 200',
        'GETRANGE k299 1 -2',
        'STRLEN k299',
        'GETBIT k299 25',
      ])
        everyWay(line);
    });

    it.each([
      { size: 100, degrees: 1 },
      { size: 500, degrees: 0.0001 },
      { size: 500, degrees: 170 },
    ])('for searches among $size places within $degrees degrees', ({ size, degrees }) => {
      const { run } = comparer(release, `places within ${degrees}`);
      const rng = new Rng(size);
      // Places on a symmetric grid have equal distances, and radii that end exactly on them.
      const offset = (): number => ((rng.below(21) - 10) / 20) * degrees;
      const places = numbers(size).map(() =>
        scoreOf({ longitude: 2 * offset(), latitude: offset() }),
      );
      run('ZADD', 'g', ...places.flatMap((score, i) => [String(score), `p${i}`]));
      for (const i of numbers(100)) {
        const metres = distance(decodeScore(places[i]!), decodeScore(places[rng.below(size)]!));
        const area = i % 3 === 0 ? `BYBOX ${2 * metres} ${metres}` : `BYRADIUS ${metres}`;
        const order = ['ASC', 'COUNT 7', 'DESC COUNT 3', 'COUNT 5 ANY', 'ASC COUNT 9 ANY'][i % 5];
        const search = `g FROMMEMBER p${i} ${area} m ${order}`.split(' ');
        run('GEOSEARCH', ...search, 'WITHDIST');
        run('GEOSEARCHSTORE', 'found', ...search, 'STOREDIST');
        run('ZRANGE', 'found', '0', '9', 'WITHSCORES');
      }
    });

    it('for several keys of a table that is large enough to prefetch', () => {
      const { run, everyWay } = comparer(release, 'prefetched keys');
      run('MSET', ...numbers(25_000).flatMap((i) => [`k${i}`, `v${i}`]));
      const keys = numbers(300)
        .map((i) => `k${(i % 290) * 100}`)
        .join(' ');
      for (const name of ['MGET', 'EXISTS', 'TOUCH', 'MSET', 'MGET', 'DEL'])
        everyWay(`${name} ${keys}`);
    });

    it('for dense sketches', () => {
      const { run, everyWay } = comparer(release, 'sketches');
      for (const key of ['a', 'b']) run('PFADD', key, ...numbers(4000).map((i) => key + i));
      expect(run('STRLEN', 'a').reply).toBe(':12304\r\n');
      run('COPY', 'a', 'copy');
      for (const i of numbers(20)) everyWay(`PFADD a ${i}`);
      for (const line of ['PFCOUNT a b', 'PFMERGE b a', 'PFCOUNT b', 'MGET a b copy'])
        everyWay(line);
    });
  },
);
