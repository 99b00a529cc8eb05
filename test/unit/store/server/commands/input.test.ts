// Server commands with random arguments: each has a reply or an error, never throws, and does not
// wait forever.

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { ErrorReply } from '../../../../../src/store/resp/reply.js';
import { DEFERRED, NO_REPLY, type ServerCommand } from '../../../../../src/store/server/command.js';
import { serverRows } from '../../../../../src/store/server/commands/registry.js';
import { plain } from '../../../../harness/plain-reply.js';
import { sampled } from '../../../../harness/scale.js';
import { FakeServer } from '../fake-server.js';

const WORDS = [
  'id',
  'type',
  'addr',
  'normal',
  'skipme',
  'on',
  'off',
  'get',
  'default',
  'filterby',
  'pattern',
  'aclcat',
  'maxmemory',
  'save',
  'constructor',
  '__proto__',
  'toString',
  '',
  '*',
  '[',
  '\\',
  '-1',
  '0',
  '1',
  '9223372036854775807',
  '9223372036854775808',
  '1e400',
  'nan',
  'a\r\nb',
  '\xff\x00',
];

const word = fc.oneof(fc.constantFrom(...WORDS), fc.string({ unit: 'binary-ascii', maxLength: 8 }));

/** Arguments that dispatch accepts. */
function callsOf(command: ServerCommand): fc.Arbitrary<string[]> {
  const names = command.name.split('|');
  const least = Math.abs(command.arity) - names.length;
  const most = command.arity > 0 ? least : least + 4;
  return fc
    .array(word, { minLength: Math.max(0, least), maxLength: Math.max(0, most) })
    .map((rest) => [...names, ...rest]);
}

describe('with random arguments', () => {
  it.each(serverRows.filter(({ route }) => route === 'server' || route === 'select'))(
    '$name replies without throwing',
    async (command) => {
      await fc.assert(
        fc.property(callsOf(command), (args) => {
          const server = new FakeServer();
          const client = server.connect();
          const result = server.run(client, ...args);
          if (result === DEFERRED || result === NO_REPLY) return;
          expect(plain(result)).not.toBeUndefined();
          if (result instanceof ErrorReply && command.name !== 'debug|error') {
            expect(result.text).toMatch(/^[A-Z]+ /);
          }
        }),
        { numRuns: sampled(30) },
      );
    },
  );
});
