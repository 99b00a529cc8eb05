// Small calls beside many job queues, and beside many schedules.

import { sleep } from '../../../../harness/waiting.js';
import { openQueue, payloadOf } from '../../libraries.js';
import type { Site } from '../../site.js';
import { EVERYDAY_CALLS, get } from '../common-rows.js';
import { type SmallCall, state } from '../state.js';

/** Longer than the node caches the statistics of all queues. */
const POLL_MS = 1100;

function enqueue(site: Site, queue: string): Promise<unknown> {
  return site.http('POST', `/v1/queues/${queue}/enqueue`, { payload: 1 });
}

/** A dashboard that is already open, while one queue is in use. */
function polled(path: string, expected: RegExp): SmallCall<unknown> {
  const request = get('dashboard', path, expected);
  return {
    ...request,
    async before(site) {
      const startedAt = performance.now();
      await request.call(site, 0, null);
      // The node caches a result for twenty times as long as it took.
      await sleep(20 * (performance.now() - startedAt));
    },
    async call(site, number) {
      await enqueue(site, 'tenant-1');
      await sleep(POLL_MS);
      await request.call(site, number, null);
    },
  };
}

const queues = state({
  unit: 'queues',
  size: 1000,
  prepare: (site) =>
    site.inBatches(
      (numbers) =>
        Promise.all(
          numbers.map((n) => openQueue(site, `tenant-${n}`).enqueue({ payload: payloadOf(n) })),
        ),
      site.size,
      200,
    ),
  rows: [
    polled('/v1/queues/?stats=true&limit=50', /tenant-1"/),
    get('dashboard', '/v1/queues/tenant-2/stats', /"ready":1,/),
    get('dashboard', '/v1/limits', /"limits"/),
    {
      interface: 'HTTP',
      feature: 'enqueue in a new queue, and delete the queue',
      calls: 30,
      async call(site, number) {
        await enqueue(site, `new-${number}`);
        await site.http('DELETE', `/v1/queues/new-${number}`);
      },
    },
    ...EVERYDAY_CALLS,
  ],
});

function saveSchedule(site: Site, number: number): Promise<unknown> {
  const path = `/v1/queues/reports-${number % (site.size / 10)}/schedules/report-${number}`;
  return site.http('PUT', path, { cron: '0 3 29 2 *', payload: payloadOf(number) });
}

const schedules = state({
  unit: 'schedules',
  size: 200,
  async prepare(site) {
    const save = (numbers: number[]) => Promise.all(numbers.map((n) => saveSchedule(site, n)));
    await site.inBatches(save, site.size, 50);
    // Each node starts the new schedules at its next poll.
    await sleep(3000);
  },
  rows: [{ interface: 'HTTP', feature: 'PUT of a schedule', calls: 50, call: saveSchedule }],
});

export const JOBS = [queues, schedules];
