// The two spellings of a queue ID.

import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { z } from 'zod';
import { queueIdOf, uuidOf } from '../../../../src/mail/message/queue-uuid.js';
import { FUZZ_SEED } from '../../../harness/scale.js';

it('spells every queue ID as a valid UUID with its time, and back', async () => {
  const property = fc.property(fc.stringMatching(/^[0-9a-z]{22}$/), (id) => {
    const uuid = z.uuidv7().parse(uuidOf(id));
    const time = Number.parseInt(uuid.replace('-', '').slice(0, 12), 16);
    expect(time).toBe(Number.parseInt(id.slice(0, 9), 36));
    expect([uuid, uuid.toUpperCase(), id].map(queueIdOf)).toEqual([id, id, id]);
    expect(queueIdOf(`${uuid}.2`)).toBe(`${id}.2`);
  });
  await fc.assert(property, { seed: FUZZ_SEED, examples: [['0'.repeat(22)], ['z'.repeat(22)]] });
});

it('leaves other IDs as they are', () => {
  const others = [
    '',
    'old-1',
    '4ef9a417-02e9-4d39-ad75-9611e0fcc33c',
    'zzzzzzzz-0000-7000-8000-000000000000',
  ];
  expect(others.map(queueIdOf)).toEqual(others);
  expect(others.map(uuidOf)).toEqual(others);
});
