// The backoff that keeps a target that loses every backup from causing one full backup per round.

import { expect, it } from 'vitest';
import { BackupWatch } from '../../../../../src/store/server/backups/backup-watch.js';

const MINUTE = 60_000;

it('doubles the pause between replacements up to the backup interval, until one lasts', () => {
  let now = 0;
  const clock = { monotonic: () => now };
  const watch = new BackupWatch({ clock, intervalMs: 20 * MINUTE, logIntervalMs: MINUTE });
  const minutesAfterBackup = (isReplacement: boolean): number => {
    const takenAt = now;
    watch.needsBackup = isReplacement;
    watch.onBackupTaken();
    while (!watch.mayReplace) now += MINUTE;
    return (now - takenAt) / MINUTE;
  };
  const replacements = [true, true, true, true, true, false, true];
  expect(replacements.map(minutesAfterBackup)).toEqual([1, 3, 7, 15, 20, 0, 1]);
});
