// When a leader waits for its own disk before it appends the next entry.

import { expect, it } from 'vitest';
import { OwnDiskPace } from '../../../../../src/store/replica/writes/own-disk-pace.js';

it('a leader waits only briefly for its own disk, unless the backlog is large', () => {
  const core = { commitIndex: 5, applicableIndex: 4, appliedIndex: 4, unappliedBytes: () => 100 };
  const pace = new OwnDiskPace(core);
  expect([pace.awaitsApply(0), pace.awaitsApply(10)]).toEqual([true, false]);
  core.commitIndex++;
  expect(pace.awaitsApply(11)).toBe(false);
  core.unappliedBytes = () => 2 ** 30;
  expect(pace.awaitsApply(12)).toBe(true);
});
