// Work is charged to scripts as fuel, so it must not depend on how a member stores a string.

import { expect, test } from 'vitest';
import { SKETCH_WORK_LEVEL } from '../../../../src/base/feature-levels.js';
import { LoneMachine } from '../../../harness/lone-machine.js';

function workOfAdding(level: number, isEditedInPlace: boolean): number {
  const member = new LoneMachine();
  member.raise(level);
  member.write('PFADD', 'sketch', 'a');
  member.write('PFDEBUG', 'TODENSE', 'sketch');
  if (isEditedInPlace) member.write('SETRANGE', 'sketch', '0', 'HYLL');
  member.machine.work = 0;
  expect(member.write('PFADD', 'sketch', 'b')).toBe(1);
  return member.machine.work;
}

test('PFADD counts the same work for a string that was edited in place', () => {
  expect(workOfAdding(SKETCH_WORK_LEVEL, true)).toBe(workOfAdding(SKETCH_WORK_LEVEL, false));
});

test('PFADD keeps the count of version 0.4.0 at its feature level', () => {
  expect(workOfAdding(4, true)).toBeLessThan(workOfAdding(4, false));
});
