// Rows on many job queues, and on many schedules.

import { strict as assert } from 'node:assert';
import { cli, get, numbersTo, onePage } from '../common-rows.js';
import { jobs, jobsTesting, openQueue, payloadOf } from '../libraries.js';
import { dataSet } from '../row.js';

const DAY_MS = 86_400_000;
const lastQueue = (size: number): RegExp => new RegExp(`tenant-${size - 1}\\b`);

const queues = dataSet({
  unit: 'queues',
  size: 10,
  prepare: (site) =>
    site.inBatches(
      (numbers) =>
        Promise.all(
          numbers.map((n) => openQueue(site, `tenant-${n}`).enqueue({ payload: payloadOf(n) })),
        ),
      site.size,
      100,
    ),
  rows: [
    get('HTTP', '/v1/queues/', lastQueue),
    {
      ...get('dashboard', '/v1/queues/?stats=true&limit=50', (size) => RegExp(`"total":${size}`)),
      // The node caches the statistics of the small input for up to a second.
      before: () => new Promise((resolve) => setTimeout(resolve, 1000)),
    },
    cli('jobs list', lastQueue),
    cli('jobs stats tenant-1', /ready/, onePage),
    { ...cli('doctor', /\S/), feature: 'doctor with many queues' },
  ],
});

/** Daily at different times, in a zone with daylight saving time. */
const cronOf = (n: number): string => `${n % 60} ${n % 24} * * *`;
const TIME_ZONE = 'Europe/Berlin';
const lastSchedule = (size: number): RegExp => new RegExp(`report-${size - 1}\\b`);

const schedules = dataSet({
  unit: 'schedules',
  size: 10,
  prepare: (site) =>
    site.inBatches(
      (numbers) =>
        Promise.all(
          numbers.map((n) =>
            site.http('PUT', `/v1/queues/reports/schedules/report-${n}`, {
              cron: cronOf(n),
              time_zone: TIME_ZONE,
              payload: payloadOf(n),
            }),
          ),
        ),
      site.size,
      20,
    ),
  rows: [
    get('dashboard', '/v1/queues/reports/schedules', lastSchedule),
    cli('jobs schedules reports', lastSchedule),
    {
      interface: 'library',
      feature: 'a day of JobSchedule under TestClock',
      async call({ size }) {
        const clock = new jobsTesting.TestClock(Date.parse('2030-01-01T00:00:30Z'));
        const queue = new jobs.JobQueue(new jobsTesting.MemoryJobStore(clock), 'reports');
        for (const n of numbersTo(size)) {
          const times = { cron: cronOf(n), timeZone: TIME_ZONE };
          new jobs.JobSchedule(queue, `report-${n}`, times, { payload: n });
        }
        await clock.advance(DAY_MS);
        assert.equal((await queue.admin.stats()).ready, size);
        queue.close();
      },
    },
  ],
});

export const QUEUES = [queues, schedules];
