// Compares HyperLogLogs with those of a real redis-server: replies and bytes.

import * as fc from 'fast-check';
import { afterAll, beforeAll, describe, it } from 'vitest';
import { HAS_REDIS } from '../harness/redis-server.js';
import { Comparison } from './comparison.js';
import { command, key, someOf, text, writesOfEveryType } from './generators.js';

describe.skipIf(!HAS_REDIS)('HyperLogLogs against redis-server', () => {
  let comparison: Comparison;
  beforeAll(async () => {
    comparison = await Comparison.start();
  });
  afterAll(() => comparison.stop());

  const elementsUpTo = (max: number) =>
    fc
      .tuple(fc.nat(1e6), fc.nat(max))
      .map(([from, count]) => Array.from({ length: count }, (_, i) => `element ${from + i}`));
  /** Never passed to PFADD: Redis keeps the elements that it added before detecting corruption. */
  const damaged = fc.constantFrom(
    'HYLL',
    `HYLL\x01${'\x00'.repeat(11)}`,
    `HYLL\x00${'\x00'.repeat(11)}`,
    'x'.repeat(16),
    `HYLL\x02${'\x00'.repeat(20)}`,
    `HYLL\x01${'\x00'.repeat(10)}\x80\x7f\xff`,
    `HYLL\x01${'\x00'.repeat(10)}\x80\x88\x84\x7f\xfd`,
  );
  const generators = [
    ...writesOfEveryType.slice(0, 3),
    command('pfadd', key, someOf(4, text)),
    command('pfadd', key, someOf(4, text)),
    command('pfadd', key, elementsUpTo(30)),
    command('pfadd', key, elementsUpTo(800)),
    command('pfadd', key, elementsUpTo(3000)),
    command('set', key, damaged),
    command('pfmerge', key, someOf(3, key)),
    command('pfcount', key, key, someOf(2, key)),
    command('pfdebug', fc.constantFrom('encoding', 'decode', 'todense', 'getreg', 'x'), key),
  ];

  for (const protocol of [2, 3] as const) {
    it(`return the same replies to random command sequences, RESP${protocol}`, () =>
      comparison.differential({ generators, runs: 400, seed: 81 + protocol, protocol }));
  }

  it('return the same replies for PFCOUNT of a single key', () =>
    // PFCOUNT makes Redis cache the count in the value, so the stored data is not compared.
    comparison.differential({
      generators: [
        command('pfadd', key, elementsUpTo(2000)),
        command('pfcount', key),
        command('pfcount', key),
      ],
      runs: 100,
      seed: 83,
      ignore: (args) => args[0] === 'get',
    }));
});
