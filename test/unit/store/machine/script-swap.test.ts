// SWAPDB in a script counts as constant work, so it must not visit every key.

import { expect, it } from 'vitest';
import { LoneMachine } from '../../../harness/lone-machine.js';

it.each([
  [4, 200],
  [5, 2],
])('at level %i, swapping 100 keys records %i changes for WATCH', (level, changes) => {
  const member = new LoneMachine();
  member.raise(level);
  for (let i = 0; i < 100; i++) member.write('set', `key${i}`, 'value');
  member.write('eval', "redis.call('swapdb', 0, 1)", '0');
  const { appliedIndex, keyspace } = member.machine;
  const { marks } = keyspace.touches.dump(appliedIndex);
  expect(marks.filter(({ index }) => index === appliedIndex)).toHaveLength(changes);
  expect(keyspace.touches.admit(0, ['key0'], appliedIndex - 1, appliedIndex + 1)).toBe(false);
  expect(keyspace.database(1).size).toBe(100);
});
