// Below feature level 4, ACL lookups see exactly the commands that 0.3.0 has.

import { expect, it } from 'vitest';
import { ErrorReply } from '../../../../../src/store/resp/reply.js';
import { LoneMachine } from '../../../../harness/lone-machine.js';

it.each([
  ['delex', 3, false],
  ['delex', 4, true],
  ['pfcount', 2, true],
])('ACL rules recognize %s at feature level %i: %s', (name, level, isKnown) => {
  const member = new LoneMachine();
  member.raise(level);
  const replies = [
    member.write('EVAL', `return redis.acl_check_cmd('${name}', 'k')`, '0'),
    member.write('ACL', 'SETUSER', 'u', `+${name}|k`),
  ];
  expect(replies.map((reply) => !(reply instanceof ErrorReply))).toEqual([isKnown, isKnown]);
});
