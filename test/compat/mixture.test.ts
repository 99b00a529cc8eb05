// Random commands over all types on a real server and on a node: alone, in MULTI, in scripts and
// functions, and denied. `npm run tool -- compat-random` sends a million.

import * as fc from 'fast-check';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { IS_REDIS_7 } from '../harness/redis-server.js';
import { tries } from '../harness/scale.js';
import { type CommandMixOptions, commandSequences } from './mixture.js';
import { ServerPair } from './pair.js';

describe.skipIf(!IS_REDIS_7)('a node and a real server', () => {
  let pair: ServerPair;
  let known: CommandMixOptions['known'];
  beforeAll(async () => {
    pair = await ServerPair.start();
    known = await pair.prepare();
  });
  afterAll(() => pair.stop());

  it.each([
    [2, false],
    [3, false],
    [2, true],
    [3, true],
  ] as const)(
    'return the same replies to random commands in RESP%i (mostly newer commands: %s)',
    async (protocol, newer) => {
      const sequence = fc.array(commandSequences({ newer, known }), {
        minLength: 20,
        maxLength: 40,
      });
      const property = fc.property(sequence, async (parts) => {
        expect(await pair.difference(parts.flat(), protocol)).toBeNull();
      });
      await fc.assert(property, { numRuns: tries(40), seed: protocol });
    },
  );
});
