// Parsing of restore points for point-in-time recovery.

import { expect, it } from 'vitest';
import { isWithin, parseRestorePoint } from '../../../../src/store/backup/moment.js';

it.each<[string, number]>([
  ['2026-01-31T12:00:00.250Z', Date.UTC(2026, 0, 31, 12, 0, 0, 250)],
  ['2026-01-31 12:00:00+02:00', Date.UTC(2026, 0, 31, 10)],
  ['2026-01-31T12:00z', Date.UTC(2026, 0, 31, 12)],
  ['2026-01-31 12:00:01.123456Z', Date.UTC(2026, 0, 31, 12, 0, 1, 123)],
  ['2026-01-31', new Date(2026, 0, 31).getTime()],
  ['2026-01-31 12:30', new Date(2026, 0, 31, 12, 30).getTime()],
])('parses the restore point %s as a time', (text, time) => {
  expect(parseRestorePoint(text)).toEqual({ time });
});

it('parses a plain number as a log index', () => {
  expect(parseRestorePoint('1234')).toEqual({ index: 1234 });
});

it.each(['', 'yesterday', '2026-13-01', '12:00', '-5', '2026-01-31T25:00:00Z'])(
  'rejects the restore point %j',
  (text) => {
    expect(parseRestorePoint(text)).toBeNull();
  },
);

it('a restore includes the log entry whose time or index equals the restore point', () => {
  const entry = { index: 7, time: 1000 };
  expect(isWithin(entry, { time: 1000 })).toBe(true);
  expect(isWithin(entry, { time: 999 })).toBe(false);
  expect(isWithin(entry, { index: 7 })).toBe(true);
  expect(isWithin(entry, { index: 6 })).toBe(false);
});
