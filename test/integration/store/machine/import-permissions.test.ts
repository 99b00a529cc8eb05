// IMPORT gives a user no access that ordinary commands would deny.

import { describe, expect, it } from 'vitest';
import { ErrorReply, OK, type Reply } from '../../../../src/store/resp/reply.js';
import { allCommands } from '../../../../src/store/server/commands/registry.js';
import { LoneMachine } from '../../../harness/lone-machine.js';
import { ask } from '../../../harness/resp-client.js';
import { startServer } from '../server/test-server.js';

/** Returns a function that applies one command. Error replies are returned as their text. */
function machineAt(level: number, ...setup: string[]): (line: string) => Reply {
  const lone = new LoneMachine();
  lone.raise(level);
  const write = (line: string): Reply => {
    const reply = lone.write(...line.split(' '));
    return reply instanceof ErrorReply ? reply.text : reply;
  };
  for (const line of setup) expect(write(line)).toBe(OK);
  return write;
}

const BEGIN = 'IMPORT BEGIN i old:1';
const APPLY = 'IMPORT APPLY i 0 1 0';

describe('IMPORT by a restricted user', () => {
  it.each(['resetkeys ~cache:*', 'resetkeys %W~*', 'resetkeys %R~*', 'db=0'])(
    'is refused with the rules %s',
    (rules) => {
      const write = machineAt(4, BEGIN, `ACL SETUSER default ${rules}`);
      for (const line of [BEGIN, APPLY, 'IMPORT FOLLOW i s 0', 'IMPORT END i 0', 'IMPORT CANCEL']) {
        expect(write(line)).toMatch(/^NOPERM/);
      }
    },
  );

  it('runs no command of a batch if the ACL denies any of them', () => {
    const write = machineAt(4, 'ACL SETUSER default -flushdb -acl resetchannels', BEGIN);
    for (const denied of ['1 FLUSHDB', '3 PUBLISH news x', '3 SET helios:mail:proxy-key x']) {
      expect(write(`${APPLY} 0 2 INCR n 0 ${denied}`)).toMatch(/^NOPERM/);
    }
    expect(write(`${APPLY} 0 2 INCR n`)).toBe(OK);
    expect(write('GET n')).toBe('1');
  });

  it('skips key permission checks when a log of feature level 3 is replayed', () => {
    const write = machineAt(3, 'SET a 1', 'ACL SETUSER default resetkeys ~cache:*', BEGIN);
    expect(write(`${APPLY} 5 3 SWAPDB 5 0`)).toBe(OK);
  });

  it('is refused before it enters the log at feature level 3', async () => {
    const { port, group, close } = await startServer();
    group.machine.level = 3;
    await ask(port, 'ACL SETUSER default resetkeys ~cache:*');
    const reply = await ask(port, BEGIN);
    await close();
    expect(reply).toMatch(/^NOPERM IMPORT/);
  });

  it('is, with EXPORT, the only keyless write command besides those that Redis has', () => {
    const names = allCommands
      .inCategory('write')
      .filter(({ keys }) => keys.length === 0)
      .map(({ name }) => name.split('|')[0]);
    expect([...new Set(names)].sort().join(' ')).toBe(
      'export flushall flushdb function import swapdb',
    );
  });
});

it.each(['3 SWAPDB 5 0', '3 MOVE k 0', '6 COPY k a DB 0 REPLACE', '1 FLUSHALL'])(
  'IMPORT refuses the command "%s", which touches a database that is not being imported',
  (carried) => {
    const write = machineAt(4, 'SET a 1', BEGIN);
    expect(write(`${APPLY} 5 3 SET k 2 5 ${carried}`)).toMatch(/database 0, which is in use/);
    expect(write('GET a')).toBe('1');
  },
);

it('does not make an imported consumer look idle since 1970', () => {
  const create = '0 6 XGROUP CREATE s g 0 MKSTREAM 0 5 XGROUP CREATECONSUMER s g c';
  const consumersAt = (level: number): string =>
    JSON.stringify(machineAt(level, BEGIN, `${APPLY} ${create}`)('XINFO CONSUMERS s g'));
  expect(consumersAt(4)).toContain('"idle",0');
  expect(consumersAt(3)).toContain('"idle",1000000');
});
