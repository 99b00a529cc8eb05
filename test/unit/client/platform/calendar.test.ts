// Cron times around changes of daylight saving time, compared with a minute-by-minute model.

import { Cron } from 'croner';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { cronTimes } from '../../../../src/client/platform/calendar.js';
import { isoTime } from '../../../../src/platform/time/iso-time.js';

const MINUTE = 60_000;
const DAY = 86_400_000;

/** When the clocks change, and the UTC offsets before and after, in minutes. */
const CHANGES = [
  ['Europe/Berlin', '2030-03-31T01:00Z', 60, 120],
  ['Europe/Berlin', '2030-10-27T01:00Z', 120, 60],
  ['America/New_York', '2030-03-10T07:00Z', -300, -240],
  ['America/New_York', '2030-11-03T06:00Z', -240, -300],
  ['America/Havana', '2024-03-10T05:00Z', -300, -240],
  ['America/Havana', '2024-11-03T05:00Z', -240, -300],
  ['Australia/Lord_Howe', '2024-10-05T15:30Z', 630, 660],
  ['Australia/Lord_Howe', '2024-04-06T15:00Z', 660, 630],
] as const;

/** The local times that an expression names, and whether they are fixed times. */
const EXPRESSIONS = [
  ['30 2 * * *', /02:30/, true],
  ['30 2,14 * * *', /(02|14):30/, true],
  ['0 30 2,14 * * *', /(02|14):30/, true],
  ['0 2,8,14,20 * * *', /(02|08|14|20):00/, true],
  ['15,45 0-3 * * *', /0[0-3]:[14]5/, true],
  ['0 0-4/2 * * *', /0[024]:00/, true],
  ['@daily', /00:00/, true],
  ['@hourly', /:00/, false],
  ['*/20 * * * *', /:[024]0/, false],
  ['*/20 2 * * *', /02:[024]0/, false],
] as const;

describe.each(CHANGES)('the daylight saving change in %s at %s', (zone, when, before, after) => {
  const change = Date.parse(when);

  function model(pattern: RegExp, isFixed: boolean): number[] {
    const runs = new Set<number>();
    let reached = change - 2 * DAY + before * MINUTE;
    for (let at = change - 2 * DAY; at < change + 2 * DAY; at += 5 * MINUTE) {
      const local = at + (at < change ? before : after) * MINUTE;
      for (let time = isFixed ? reached + 5 * MINUTE : local; time <= local; time += 5 * MINUTE) {
        if (pattern.test(isoTime(time).slice(11, 16))) runs.add(at);
      }
      reached = Math.max(reached, local);
    }
    return [...runs];
  }

  test.each(EXPRESSIONS)('gives the expected run times for %s', (expression, pattern, isFixed) => {
    const runs = model(pattern, isFixed);
    const times = cronTimes(expression, zone);
    for (let at = change - 90 * MINUTE; at <= change + 90 * MINUTE; at += 15 * MINUTE) {
      const expected = [runs.findLast((run) => run <= at)!, runs.find((run) => run > at)!];
      expect([times.latest(at)!, times.next(at)!].map(isoTime), isoTime(at)).toEqual(
        expected.map(isoTime),
      );
    }
  });
});

test('the next run is computed once while a schedule waits for it', () => {
  const nextRun = vi.spyOn(Cron.prototype, 'nextRun');
  onTestFinished(() => nextRun.mockRestore());
  const times = cronTimes('0 0 * * *', 'UTC');
  expect([0, 0, 0, DAY, DAY].map((ms) => times.next(ms)! / DAY)).toEqual([1, 1, 1, 2, 2]);
  expect(nextRun).toHaveBeenCalledTimes(2);
});
