// Failure and restart of an import from another server.

import { expect, it } from 'vitest';
import { dataCommands } from '../../../../src/store/commands/registry.js';
import { Keyspace } from '../../../../src/store/keyspace/keyspace.js';
import { Import } from '../../../../src/store/machine/import.js';
import { ErrorReply, OK } from '../../../../src/store/resp/reply.js';

it('an import fails on an unsupported command and can be restarted', () => {
  const ran: string[] = [];
  const run = ([name]: readonly string[]): typeof OK => {
    ran.push(name!);
    return OK;
  };
  const data = new Import(new Keyspace(), dataCommands, run);
  expect(data.begin('a', 'old:1', [0])).toBe(OK);
  const foreign = { db: 0, args: ['NEWSET', 'k', 'v'] };
  const own = { db: 0, args: ['SET', 'k', 'v'] };
  const why = new ErrorReply(
    "ERR the import has to begin anew: Helios does not have the command 'NEWSET'",
  );
  expect(data.apply('a', 0, { offset: 1, db: 0 }, [own, foreign, own])).toEqual(why);
  // The stream offset has not advanced, and a retry fails too.
  expect(data.status).toMatchObject({ offset: 0 });
  expect(data.apply('a', 0, { offset: 1, db: 0 }, [own])).toEqual(why);
  expect(ran).toEqual(['SET']);
  expect(data.begin('b', 'old:1', [0])).toBe(OK);
  expect(data.apply('b', 0, { offset: 1, db: 0 }, [own])).toBe(OK);
});
