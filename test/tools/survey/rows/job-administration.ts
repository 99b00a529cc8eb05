// Rows that list and change the jobs of one long queue.

import { strict as assert } from 'node:assert';
import type { JobQueue } from '../../../../src/client/jobs/jobs.js';
import { cli, countOf, get, onePage } from '../common-rows.js';
import { fillQueue, openQueue } from '../libraries.js';
import { dataSet, type Row } from '../row.js';
import type { Site } from '../site.js';

const IDS_PER_REQUEST = 5000;

/** Prepares a queue of its own for a row that changes it. */
function filled(name: string, state: 'ready' | 'held' | 'dead' = 'ready') {
  return async (site: Site): Promise<void> => {
    const queue = openQueue(site, name);
    await fillQueue(site, queue, () => ({ held: state === 'held' }));
    if (state !== 'dead') return;
    await site.inBatches(async ({ length }) => {
      const leased = await queue.lease({ max: length });
      await Promise.all(leased.map((job) => queue.nack(job, { reason: 'refused', dead: true })));
    });
  };
}

const readRows: Row<JobQueue>[] = [
  get('dashboard', '/v1/queues/work/stats', (size) => RegExp(`"ready":${size},`), onePage),
  get('dashboard', '/v1/queues/work/jobs?brief=true&newest=true', /welcome/, onePage),
  get('HTTP', '/v1/queues/work/jobs?limit=1000', /welcome/, () => ({ items: 1000 })),
  get('dashboard', '/v1/queues/work/ids', /"ids":\["/),
  get('dashboard', '/v1/queues/work/ids?place=ready', /"ids":\["/),
  cli('jobs stats work', countOf(''), onePage),
  cli('jobs show work --limit 1000', /ready/, () => ({ items: 1000 })),
  {
    interface: 'library',
    feature: 'admin.list of all jobs',
    hasPeer: true,
    call: (site, { admin }) =>
      site.inBatches(async ({ 0: offset = 0, length }) =>
        assert.equal((await admin.list('ready', { offset, limit: length })).length, length),
      ),
  },
];

function byIds(action: string, state: 'ready' | 'held'): Row<JobQueue> {
  let ids: string[] = [];
  return {
    interface: 'dashboard',
    feature: `POST /v1/queues/{queue}/${action} with ids`,
    async before(site) {
      ids = await fillQueue(site, openQueue(site, action), () => ({ held: state === 'held' }));
    },
    async call(site) {
      for (let at = 0; at < ids.length; at += IDS_PER_REQUEST) {
        const body = { job_ids: ids.slice(at, at + IDS_PER_REQUEST), place: state };
        const answer = await site.http('POST', `/v1/queues/${action}/${action}`, body);
        assert.deepEqual(answer, { count: body.job_ids.length, unchanged: [] });
      }
    },
  };
}

const changeRows: Row<JobQueue>[] = [
  {
    interface: 'library',
    feature: 'admin.hold and admin.release of all jobs',
    hasPeer: true,
    async call({ size }, { admin }) {
      assert.equal(await admin.eachIn('ready', (ids) => admin.hold(ids)), size);
      assert.equal(await admin.eachIn('held', (ids) => admin.release(ids)), size);
    },
  },
  {
    interface: 'library',
    feature: 'nack of all jobs',
    hasPeer: true,
    async call(site) {
      await filled('nack', 'dead')(site);
      assert.equal((await openQueue(site, 'nack').admin.stats()).dead, site.size);
    },
  },
  byIds('release', 'held'),
  byIds('delete', 'ready'),
  { ...cli('jobs replay replay', countOf(' jobs')), before: filled('replay', 'dead') },
  { ...cli('jobs purge purge', countOf(' dead jobs')), before: filled('purge', 'dead') },
  { ...cli('jobs move from to --state ready', countOf(' jobs moved')), before: filled('from') },
  { ...cli('jobs drop drop', /was deleted/), before: filled('drop') },
  {
    interface: 'HTTP',
    feature: 'POST /v1/queues/{queue}/move',
    before: filled('source'),
    async call(site) {
      const body = { to: 'target', place: 'ready' };
      const answer = await site.http('POST', '/v1/queues/source/move', body);
      assert.deepEqual(answer, { count: site.size });
    },
  },
];

export const JOB_ADMINISTRATION = [
  dataSet({
    unit: 'queued jobs',
    size: 100,
    async prepare(site) {
      const queue = openQueue(site, 'work');
      await fillQueue(site, queue);
      return queue;
    },
    rows: [...readRows, ...changeRows],
  }),
];
