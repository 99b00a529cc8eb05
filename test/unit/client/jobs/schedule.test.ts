// Cron and interval jobs, and the test helpers MemoryJobStore and TestClock.

import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import type { JobQueue as AnyQueue } from '../../../../src/client/jobs/queue.js';
import { JobQueue } from '../../../../src/client/jobs/queue.js';
import { JobSchedule, type ScheduleOptions } from '../../../../src/client/jobs/schedule.js';
import { JobWorker } from '../../../../src/client/jobs/worker.js';
import { cronTimes } from '../../../../src/client/platform/calendar.js';
import { isoTime } from '../../../../src/platform/time/iso-time.js';
import { MemoryJobStore } from '../../../../src/testing/memory-store.js';
import { TestClock } from '../../../../src/testing/test-clock.js';

const MINUTE = 60_000;
const HOUR = 60 * MINUTE;
const DAY = 24 * HOUR;

/** A day before the clocks of Berlin skip the hour from two to three. */
const START = Date.UTC(2026, 2, 28);

describe('schedules', () => {
  let clock: TestClock;
  let queue: AnyQueue;
  const running: JobSchedule[] = [];

  beforeEach(() => {
    clock = new TestClock(START);
    queue = new JobQueue(new MemoryJobStore(clock), 'q');
  });
  afterEach(() => {
    for (const schedule of running.splice(0)) schedule.stop();
  });

  const startSchedule = (options: Partial<ScheduleOptions>): JobSchedule => {
    const schedule = new JobSchedule(queue, 'report', options, (at) => ({ payload: at }));
    running.push(schedule);
    return schedule;
  };
  /** Consumes the enqueued jobs and returns their scheduled times as DDThh:mm. */
  const drainJobTimes = async (): Promise<string[]> => {
    const jobs = await queue.lease({ max: 1_000 });
    await Promise.all(jobs.map((job) => queue.ack(job)));
    return jobs.map(({ payload }) => isoTime(payload as number).slice(8, 16));
  };

  it('enqueue one job per occurrence, even when several processes run the schedule', async () => {
    for (let process = 0; process < 3; process++) startSchedule({ everyMs: 20 * MINUTE });
    await clock.advance(HOUR);
    expect(await drainJobTimes()).toEqual(['28T00:20', '28T00:40', '28T01:00']);
  });

  it('respect time zones and daylight saving time', async () => {
    startSchedule({ cron: '30 2 * * *', timeZone: 'Europe/Berlin' });
    await clock.advance(3 * DAY);
    // 02:30 does not exist on the 29th, so the job runs at 03:00.
    expect(await drainJobTimes()).toEqual(['28T01:30', '29T01:00', '30T00:30']);
    const autumn = cronTimes('30 2 * * *', 'Europe/Berlin');
    const first = autumn.next(Date.UTC(2026, 9, 24, 12))!;
    expect([first, autumn.next(first)!].map(isoTime)).toEqual([
      '2026-10-25T00:30:00.000Z',
      '2026-10-26T01:30:00.000Z',
    ]);
  });

  it.each([
    ['latest', ['28T04:00', '28T05:00']],
    ['all', ['28T02:00', '28T03:00', '28T04:00', '28T05:00']],
    ['skip', ['28T05:00']],
  ] as const)('handle missed occurrences according to the policy %s', async (missed, expected) => {
    startSchedule({ cron: '0 * * * *', missed });
    await clock.advance(HOUR + 1);
    expect(await drainJobTimes()).toEqual(['28T01:00']);
    running[0]!.stop();
    await clock.advance(3 * HOUR + 2 * MINUTE);
    startSchedule({ cron: '0 * * * *', missed });
    await clock.advance(HOUR);
    expect(await drainJobTimes()).toEqual(expected);
  });

  it.each([
    [{ cron: '0 4 * * *' }, '29T04:00'],
    [{ cron: '0 3 * * *', timeZone: 'America/New_York' }, '29T07:00'],
    [{ everyMs: 24 * HOUR, missed: 'all' }, '29T00:00'],
  ] as const)('apply the edit %j from the next occurrence', async (edit, next) => {
    const before = startSchedule({ cron: '0 3 * * *' });
    await clock.advance(12 * HOUR);
    before.stop();
    startSchedule(edit);
    startSchedule(edit);
    await clock.advance(DAY);
    expect(await drainJobTimes()).toEqual(['28T03:00', next]);
  });

  it('lose no occurrence while two releases with different times run', async () => {
    startSchedule({ cron: '0 3 * * *' });
    await clock.advance(12 * HOUR);
    startSchedule({ cron: '30 3 * * *' });
    await clock.advance(DAY);
    expect(await drainJobTimes()).toEqual(['28T03:00', '29T03:00', '29T03:30']);
  });

  it('can skip occurrences until the previous job completes or dies', async () => {
    startSchedule({ everyMs: HOUR, overlap: 'skip' });
    await clock.advance(3 * HOUR);
    expect(await drainJobTimes()).toEqual(['28T01:00']);
    await clock.advance(HOUR);
    const [job] = await queue.lease({ leaseMs: DAY });
    await clock.advance(2 * HOUR);
    await queue.nack(job!, { reason: 'no', dead: true });
    await clock.advance(HOUR);
    expect(await drainJobTimes()).toEqual(['28T07:00']);
  });

  it('enqueue no duplicate when the clock goes back, and recover from a clock far ahead', async () => {
    startSchedule({ everyMs: HOUR });
    await clock.advance(HOUR);
    expect(await queue.slots.take('report', START + HOUR, START + 400 * DAY)).toBe(true);
    await clock.advance(2 * HOUR);
    expect(await drainJobTimes()).toEqual(['28T01:00', '28T03:00']);
    expect(await queue.slots.take('report', START + HOUR, START + 2 * HOUR)).toBe(false);
  });

  it.each([
    [{}, 'a schedule needs either cron or everyMs'],
    [{ cron: '61 * * * *' }, 'cron "61 * * * *": '],
    [{ cron: '* * * * *', timeZone: 'Europe/Berln' }, '"Europe/Berln" is not a time zone'],
    [{ everyMs: 5 }, 'everyMs is 5; expected a number of at least 100'],
  ])('refuse %j', (options, message) => {
    expect(() => startSchedule(options)).toThrow(message);
  });
});

it('TestClock drives the delays and retries of a queue and its workers', async () => {
  const clock = new TestClock();
  const store = new MemoryJobStore(clock);
  const queue = new JobQueue<string, string>(store, 'q');
  const tries: number[] = [];
  const begin = clock.now();
  const worker = new JobWorker(
    queue,
    ({ payload, tries: failed }) => {
      tries.push(Math.round((clock.now() - begin) / 1_000));
      if (failed < 2) throw new Error('not yet');
      return `${payload}!`;
    },
    { onError: () => undefined },
  );
  const id = await queue.enqueue({ payload: 'done', delayMs: HOUR, keepResult: true });
  const result = queue.result(id, { waitMs: 2 * HOUR });
  await clock.advance(HOUR - 1);
  expect(tries).toEqual([]);
  await clock.advance(MINUTE);
  expect(await result).toBe('done!');
  expect(tries).toEqual([3_600, 3_601, 3_603]);
  const stopped = worker.stop();
  await clock.advance(0);
  await stopped;
  queue.close();
});
