// A dense sketch is edited in its key's record.

import { expect, it } from 'vitest';
import { LoneMachine } from '../../../harness/lone-machine.js';

it('records an edit in place as a change, and hides it from a running snapshot', () => {
  const member = new LoneMachine();
  for (let i = 0; i < 500; i++) member.write('SET', `earlier:${i}`, 'x');
  member.write('PFADD', 'sketch');
  member.write('PFDEBUG', 'TODENSE', 'sketch');
  const { dirty } = member.machine.keyspace;
  const { stateDigest } = member;
  const finish = member.beginSnapshot();
  expect(member.write('PFADD', 'sketch', 'a', 'b')).toBe(1);
  expect(finish().digest).toBe(stateDigest);
  expect(member.machine.keyspace.dirty).toBe(dirty + 1);
  expect(member.read('PFCOUNT', 'sketch')).toBe(2);
});
