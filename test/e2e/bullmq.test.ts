// BullMQ on three nodes: delayed, prioritized, repeatable and rate-limited jobs, retries and flows.
// Each node has a worker, and the leader is killed and restarted. Every job completes exactly once.

import { FlowProducer, Queue, QueueEvents, Worker } from 'bullmq';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { Cluster } from '../harness/cluster.js';
import { eventually } from '../harness/waiting.js';

const QUEUE_NAME = 'mail';
const PLAIN_JOBS = 300;
const FLOWS = 5;
const CHILDREN = 3;
const REPEATS = 5;

interface Closable {
  close(force?: boolean): Promise<unknown>;
}

let cluster: Cluster;
const resources: Closable[] = [];

beforeAll(async () => {
  cluster = await Cluster.start(3);
});
afterAll(async () => {
  // Without a forced close, BullMQ may wait forever for a worker whose node was killed.
  await Promise.all(resources.map((each) => each.close(true)));
  await cluster?.stop();
});

/** Registers a resource for cleanup. Connection errors are expected because nodes are killed. */
function closeAfterTests<T extends Closable & { on(name: 'error', run: () => void): T }>(
  opened: T,
): T {
  opened.on('error', () => {});
  resources.push(opened);
  return opened;
}

it('completes every job once, even if the leader is killed', async () => {
  const leader = await cluster.leader();
  const [port] = cluster.others(leader).map((daemon) => daemon.port);
  const connection = { host: '127.0.0.1', port: port!, maxRetriesPerRequest: null };
  const runs = new Map<string, number>();
  const completed = new Map<string, number>();
  const order: string[] = [];
  const count = (counts: Map<string, number>, id: string): void => {
    counts.set(id, (counts.get(id) ?? 0) + 1);
  };

  const queue = closeAfterTests(new Queue(QUEUE_NAME, { connection }));
  const events = closeAfterTests(new QueueEvents(QUEUE_NAME, { connection }));
  await events.waitUntilReady();
  events.on('completed', ({ jobId }) => count(completed, jobId));

  // Jobs queued before any worker starts run in priority order.
  const priorities = Array.from({ length: 20 }, (_, i) => 1 + ((i * 7) % 20));
  for (const priority of priorities) await queue.add('urgent', { priority }, { priority });
  for (const { port: at } of cluster.daemons) {
    const worker = new Worker(
      QUEUE_NAME,
      async (job) => {
        count(runs, job.id!);
        order.push(job.name === 'urgent' ? `urgent ${job.data.priority}` : job.name);
        if (job.name === 'flaky' && job.attemptsMade < 2) throw new Error('try again');
        return job.name === 'parent' ? Object.keys(await job.getChildrenValues()).length : at;
      },
      {
        connection: { ...connection, port: at },
        concurrency: 4,
        limiter: { max: 100, duration: 100 },
        // Short locks, so that the jobs of a disconnected worker are reassigned quickly.
        lockDuration: 2000,
        stalledInterval: 1000,
        maxStalledCount: 5,
      },
    );
    closeAfterTests(worker);
    if (order.length === 0) {
      await eventually('the first worker has begun', async () => order.length > 0);
    }
  }

  const plain = await queue.addBulk(
    Array.from({ length: PLAIN_JOBS }, (_, i) => ({ name: 'plain', data: { i } })),
  );
  const delayed = await queue.addBulk(
    Array.from({ length: 30 }, (_, i) => ({ name: 'late', data: {}, opts: { delay: 50 * i } })),
  );
  const backoff = { type: 'exponential', delay: 50 };
  const flaky = await queue.add('flaky', {}, { attempts: 5, backoff });
  const flows = closeAfterTests(new FlowProducer({ connection }));
  const parents = await Promise.all(
    Array.from({ length: FLOWS }, () =>
      flows.add({
        name: 'parent',
        queueName: QUEUE_NAME,
        children: Array.from({ length: CHILDREN }, () => ({
          name: 'child',
          queueName: QUEUE_NAME,
        })),
      }),
    ),
  );
  await queue.upsertJobScheduler('often', { every: 100, limit: REPEATS }, { name: 'repeated' });

  await leader.kill();
  await queue.add('during the election', {});
  await leader.start();

  const expected =
    priorities.length + plain.length + delayed.length + 1 + FLOWS * (1 + CHILDREN) + REPEATS + 1;
  await eventually(`${expected} jobs are completed`, async () => {
    const { completed: done, failed } = await queue.getJobCounts('completed', 'failed');
    expect(failed).toBe(0);
    return done === expected;
  });
  await eventually('all completion events have arrived', async () => completed.size === expected);
  expect([...completed.values()].every((times) => times === 1)).toBe(true);
  expect(order[0]).toBe('urgent 1');
  expect(runs.get(flaky.id!)).toBeGreaterThanOrEqual(3);
  for (const { job } of parents) {
    expect((await queue.getJob(job.id!))!.returnvalue).toBe(CHILDREN);
  }
});
