// Migrates a BullMQ application whose producer and worker keep running. Their connections move to
// Helios when the source refuses writes, as they would behind a load balancer.

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { pipeline } from 'node:stream';
import { FlowProducer, type Job, Queue, Worker } from 'bullmq';
import { ask } from '../../harness/resp-client.js';
import { eventually, sleep } from '../../harness/waiting.js';
import { cutOver, type DrillOptions } from './drills.js';
import { COPY_MS_MAX, type Rig } from './rig.js';

const NAME = 'orders';
const ADD_MS = 10;
const WORK_MS = 30;

async function startBalancer(rig: Rig, backend: () => number): Promise<number> {
  const server = createServer({ noDelay: true }, (client) => {
    const upstream = connect({ port: backend(), host: '127.0.0.1', noDelay: true });
    pipeline(client, upstream, () => {});
    pipeline(upstream, client, () => {});
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  rig.defer(() => server.close());
  return (server.address() as AddressInfo).port;
}

/** Adds a flow, or a plain, delayed, prioritized or failing job. Returns the job IDs. */
async function addJobs(queue: Queue, flows: FlowProducer, n: number): Promise<string[]> {
  const jobId = `job-${n}`;
  if (n % 10 === 0) {
    const child = { name: 'child', queueName: NAME, opts: { jobId: `child-${n}`, attempts: 5 } };
    await flows.add({
      name: 'parent',
      queueName: NAME,
      opts: { jobId, attempts: 5 },
      children: [child],
    });
    // FlowProducer does not report every error of its transaction.
    assert.ok(await queue.getJob(jobId));
    return [jobId, child.opts.jobId];
  }
  const options = {
    jobId,
    attempts: 5,
    backoff: 50,
    delay: n % 3 === 0 ? 500 : 0,
    priority: n % 4,
  };
  await queue.add(n % 7 === 0 ? 'flaky' : 'plain', { n }, options);
  return [jobId];
}

export async function bullmqApplication(rig: Rig, options: DrillOptions): Promise<string> {
  const source = await rig.redis();
  const [port] = await rig.helios(options.nodes);
  let backend = source.port;
  const connection = {
    host: '127.0.0.1',
    port: await startBalancer(rig, () => backend),
    maxRetriesPerRequest: null,
  };
  const runs: string[] = [];
  const work = async ({ id, name, attemptsMade }: Job): Promise<void> => {
    await sleep(WORK_MS);
    if (name === 'flaky' && attemptsMade === 0) throw new Error('the first attempt fails');
    runs.push(id!);
  };
  const recovery = {
    lockDuration: 2000,
    stalledInterval: 500,
    maxStalledCount: 10,
    runRetryDelay: 200,
  };
  const queue = new Queue(NAME, { connection }).on('error', () => {});
  const flows = new FlowProducer({ connection }).on('error', () => {});
  const worker = new Worker(NAME, work, { connection, concurrency: 5, ...recovery });
  worker.on('error', () => {});
  rig.defer(() => Promise.all([worker.close(true), queue.close(), flows.close()]));
  const added: string[] = [];
  const stop = new AbortController();
  rig.defer(() => stop.abort());
  const producing = (async () => {
    while (!stop.signal.aborted) {
      // A refused job is retried under the same ID.
      added.push(...(await addJobs(queue, flows, added.length).catch(() => [])));
      await sleep(ADD_MS);
    }
  })();
  const moreJobs = (): Promise<unknown> => {
    const goal = added.length + options.rounds;
    return eventually('more jobs', () => added.length >= goal, COPY_MS_MAX);
  };
  await moreJobs();
  const importer = rig.importer(source.port, port);
  await importer.copied();
  await moreJobs();
  const report = await cutOver(importer);
  backend = port;
  await ask(source.port, 'CLIENT KILL TYPE normal');
  await moreJobs();
  stop.abort();
  await producing;
  const helios = rig.client(port);
  const key = `bull:${NAME}:completed`;
  await eventually('every job is completed', async () => (await helios.zcard(key)) >= added.length);
  assert.deepEqual(new Set(await helios.zrange(key, '0', '-1')), new Set(added));
  assert.deepEqual(new Set(runs), new Set(added));
  return `${added.length} jobs completed, ${runs.length - added.length} ran twice. ${report}`;
}
