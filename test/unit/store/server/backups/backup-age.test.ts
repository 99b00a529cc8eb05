// When scheduled backups count as overdue.

import { expect, it } from 'vitest';
import { BackupAge } from '../../../../../src/store/server/backups/backup-age.js';

const HOUR = 3_600_000;

it.each([
  ['a node that has just started', 0, 0, 100.5, false],
  ['no backup since the start', 0, 0, 102, true],
  ['a daily backup that is still running', 76, 100, 100.5, false],
  ['a missed full backup', 74, 100, 100, true],
  ['a log that is no longer archived', 99, 100, 102, true],
  ['a backup that a wrong clock dated in the future', 900, 900, 102, true],
])('tells whether backups are overdue: %s', (_, made, logged, later, overdue) => {
  let hour = 100;
  const age = new BackupAge(() => hour * HOUR, 24 * HOUR, 60_000);
  age.learn(made * HOUR, logged * HOUR);
  age.learn(0, 0);
  hour = later;
  expect(age.latest.overdue).toBe(overdue);
});
