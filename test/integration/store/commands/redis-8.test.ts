// The lock and queue commands of Redis 8. test/compat/redis-8.test.ts compares them with a real
// server.

import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { dataCommands } from '../../../../src/store/commands/registry.js';
import { stringDigest } from '../../../../src/store/commands/strings/value-conditions.js';
import { Users } from '../../../../src/store/machine/acl/users.js';
import { EffectRecorder } from '../../../../src/store/machine/effects.js';
import { OK } from '../../../../src/store/resp/reply.js';
import { render, treeOfReply } from '../../../compat/resp-tree.js';
import { STREAM_DELETIONS, STREAM_SETUP, STREAM_STATE } from '../../../compat/stream-deletions.js';
import { Subject } from '../../../compat/subject.js';

it('only the holder of a lock releases it', () => {
  const subject = new Subject();
  const run = (line: string) => subject.execute(line.split(' '));
  expect(run('set lock 4 ifne 4')).toBe(OK);
  expect(run('set lock 5 ifne 4')).toBeNull();
  expect(run('delex lock ifeq 5')).toBe(0);
  expect(run('digest lock')).toBe('e28911027fcf803f');
  expect(run(`delex lock ifdeq ${stringDigest('4')}`)).toBe(1);
});

it.each(['set k v ifne x', 'xadd s acked * f v', 'xtrim s maxlen 0 delref'])(
  'refuses %s below feature level 4',
  (line) => {
    const args = line.split(' ');
    const { run } = dataCommands.find(args)!;
    const context = new Subject().context();
    expect(() => run({ ...context, level: 3 }, args)).toThrow();
    expect(() => run(context, args)).not.toThrow();
  },
);

it('a user who may only write cannot probe a value with IFNE', () => {
  const users = new Users(dataCommands);
  users.set('writer', ['on', '+@all', '%W~*'], 0);
  const context = { ...new Subject().context(), permissions: users.find('writer')!.permissions };
  expect(dataCommands.get('set')!.run(context, ['set', 'k', 'v', 'ifne', 'guess'])).toMatchObject({
    text: 'NOPERM No permissions to access a key',
  });
});

it('a replica without the new stream commands keeps the same entries and pending lists', async () => {
  const oldCommands = dataCommands.upTo(1);
  const stateOf = (subject: Subject) =>
    STREAM_STATE.map((args) => render(treeOfReply(subject.execute(args), 2), 'exact'));
  const sequence = fc.array(fc.oneof(...STREAM_DELETIONS), { minLength: 10 });
  const property = fc.property(sequence, (commands) => {
    const primary = new Subject();
    const replica = new Subject();
    const recorder = new EffectRecorder(primary.keyspace, {
      deletionFor: () => 'DEL',
      lost: (why) => expect.fail(why),
      changed(effects) {
        for (const { args } of effects) {
          oldCommands.find(args)!.run({ ...replica.context(), level: 1 }, args);
        }
      },
    });
    for (const args of [...STREAM_SETUP, ...commands]) {
      const row = dataCommands.find(args)!;
      recorder.begin(row, primary.context(), args);
      recorder.end(row, primary.context(), args, primary.execute(args));
      recorder.endWrite(primary.now);
      expect(stateOf(replica)).toEqual(stateOf(primary));
    }
  });
  await fc.assert(property, { numRuns: 100, seed: 1 });
});
