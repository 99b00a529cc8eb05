// Rows that add and process jobs, through the library, HTTP and gRPC.

import { strict as assert } from 'node:assert';
import type { JobQueue } from '../../../../src/client/jobs/jobs.js';
import { GrpcClient } from '../../../harness/grpc-client.js';
import { numbersTo } from '../common-rows.js';
import { fillQueue, jobs, jobsTesting, openQueue, payloadOf } from '../libraries.js';
import { dataSet, type Row, type Volume } from '../row.js';
import type { Site } from '../site.js';

const CONCURRENCY = 50;
const API_CLIENTS = 10;
const CHILDREN = 99;
/** Rows with one request for each job use this fraction of the jobs. */
const SINGLE_SHARE = 0.1;

/** Resolves once a worker has completed `total` jobs. */
async function work(queue: JobQueue, total: number): Promise<void> {
  let worker: InstanceType<typeof jobs.JobWorker> | undefined;
  await new Promise<void>((resolve) => {
    let done = 0;
    const handler = async (job: Parameters<JobQueue['childResults']>[0]): Promise<number> => {
      if (job.children > 0) await queue.childResults(job);
      if (++done === total) resolve();
      return done;
    };
    worker = new jobs.JobWorker(queue, handler, { concurrency: CONCURRENCY });
  });
  await worker!.stop();
  assert.equal((await queue.admin.stats()).totals.acked, total);
}

function libraryRow(
  feature: string,
  add: (site: Site, queue: JobQueue) => Promise<unknown>,
): Row<unknown> {
  return {
    interface: 'library',
    feature,
    hasPeer: true,
    async call(site) {
      const queue = openQueue(site, feature.replace(/\W+/g, '-'));
      await add(site, queue);
      await work(queue, site.size);
    },
  };
}

const libraryRows: Row<unknown>[] = [
  libraryRow('enqueueAll and JobWorker', fillQueue),
  libraryRow('jobs with a group each', (site, queue) =>
    fillQueue(site, queue, (n) => ({ group: `tenant-${n}` })),
  ),
  libraryRow('delayed jobs with deduplication', (site, queue) =>
    fillQueue(site, queue, (n) => ({ delayMs: 1, idempotencyKey: `order-${n}` })),
  ),
  libraryRow(`flows of ${CHILDREN} children`, async (site, queue) => {
    const children = numbersTo(CHILDREN).map((n) => ({ payload: payloadOf(n) }));
    const parents = numbersTo(site.size / (CHILDREN + 1));
    await queue.enqueueAll(parents.map((n) => ({ payload: n, children })));
  }),
  {
    interface: 'library',
    feature: 'results of every 10th job',
    hasPeer: true,
    async call(site) {
      const queue = openQueue(site, 'results');
      const numbers = numbersTo(site.size * SINGLE_SHARE);
      const ids = await queue.enqueueAll(numbers.map((payload) => ({ payload, keepResult: true })));
      const results = Promise.all(ids.map((id) => queue.result(id, { waitMs: 60_000 })));
      await work(queue, ids.length);
      assert.equal(new Set(await results).size, ids.length);
    },
  },
  {
    interface: 'library',
    feature: 'jobs in MemoryJobStore',
    async call(site) {
      const queue = new jobs.JobQueue(new jobsTesting.MemoryJobStore(), 'memory');
      await fillQueue(site, queue);
      await work(queue, site.size).finally(() => queue.close());
    },
  },
];

interface Leased {
  readonly jobs: readonly { readonly id: string; readonly lease_id: string }[];
}

/** Each job takes three requests. */
function singleVolume(size: number): Volume {
  const items = size * SINGLE_SHARE;
  return { items: 3 * items, requests: (3 * items) / API_CLIENTS };
}

/** Runs `cycle` for a share of the jobs, from concurrent clients. */
function eachSingleJob(site: Site, cycle: (number: number) => Promise<unknown>): Promise<void> {
  return site.inBatches(
    (numbers) => Promise.all(numbers.map(cycle)),
    site.size * SINGLE_SHARE,
    API_CLIENTS,
  );
}

const apiRows: Row<unknown>[] = [
  {
    interface: 'HTTP',
    feature: 'enqueue_batch, lease and ack_batch',
    volume: (size) => ({ items: 3 * size }),
    call: (site) =>
      site.inBatches(async (numbers) => {
        const batch = numbers.map((n) => ({ payload: payloadOf(n) }));
        await site.http('POST', '/v1/queues/batches/enqueue_batch', { jobs: batch });
        const leased = await site.http<Leased>('POST', '/v1/queues/batches/lease', {
          max_jobs: batch.length,
        });
        const leases = leased.jobs.map(({ id, lease_id }) => ({ job_id: id, lease_id }));
        const answer = await site.http('POST', '/v1/ack_batch', { leases });
        assert.deepEqual(answer, { results: numbers.map(() => true) });
      }),
  },
  {
    interface: 'HTTP',
    feature: 'enqueue, lease and ack of every 10th job',
    volume: singleVolume,
    call: (site) =>
      eachSingleJob(site, async (n) => {
        await site.http('POST', '/v1/queues/single/enqueue', { payload: payloadOf(n) });
        const [job] = (await site.http<Leased>('POST', '/v1/queues/single/lease', {})).jobs;
        await site.http('POST', '/v1/ack', { job_id: job!.id, lease_id: job!.lease_id });
      }),
  },
  {
    interface: 'gRPC',
    feature: 'Enqueue, Lease and Ack of every 10th job',
    volume: singleVolume,
    call(site) {
      const client = connectGrpc(site);
      return eachSingleJob(site, async (n) => {
        const payload = Buffer.from(JSON.stringify(payloadOf(n)));
        await client.call('Enqueue', { queue_name: 'grpc', payload });
        const [job] = (await client.call('Lease', { queue_name: 'grpc', max_jobs: 1 })).jobs;
        await client.call('Ack', { job_id: job!.id, lease_id: job!.lease_id });
      });
    },
  },
  {
    interface: 'gRPC',
    feature: 'Lease of 1,000 jobs',
    before: (site) => fillQueue(site, openQueue(site, 'grpc-batches')),
    call(site) {
      const client = connectGrpc(site);
      return site.inBatches(async ({ length }) => {
        const leased = await client.call('Lease', { queue_name: 'grpc-batches', max_jobs: length });
        assert.equal(leased.jobs.length, length);
      });
    },
  },
];

function connectGrpc(site: Site): GrpcClient {
  const [, port] = /gRPC API \[address 127\.0\.0\.1:(\d+)\]/.exec(site.server.output)!;
  const client = new GrpcClient([Number(port)]);
  site.defer(() => client.close());
  return client;
}

export const JOBS = [
  dataSet({
    unit: 'jobs',
    size: 100,
    flags: ['-grpc-addr=127.0.0.1:0'],
    prepare: async () => {},
    rows: [...libraryRows, ...apiRows],
  }),
];
