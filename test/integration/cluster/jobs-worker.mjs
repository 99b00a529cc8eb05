// Worker process for jobs.test.ts. Prints `<id> <tries>` for each completed job, whose result is
// the size of its flow subtree. Also runs a schedule. Uses dist/.

import { Redis } from 'ioredis';
import { JobQueue, JobSchedule, JobWorker, RedisJobStore } from '../../../dist/client/jobs/jobs.js';

// The clock of this machine jumps between an hour ahead and an hour behind.
const { now } = Date;
Date.now = () => now() + (now() % 600 < 300 ? 3_600_000 : -3_600_000);

const redis = new Redis(Number(process.argv[2]), '127.0.0.1');
redis.on('error', () => {});
const store = new RedisJobStore(redis);
const queue = new JobQueue(store, 'q', { timeoutMs: 60_000 });
const work = async (job) => {
  const counts = await queue.childResults(job);
  await new Promise((resolve) => setTimeout(resolve, 5));
  process.stdout.write(`${job.id} ${job.tries}\n`);
  return counts.reduce((sum, count) => sum + count, 1);
};
const options = { concurrency: 10, leaseMs: 1_000, onError: () => {} };
new JobWorker(queue, work, options);

const ticks = new JobQueue(store, 'ticks', { timeoutMs: 60_000 });
const onError = () => {};
new JobSchedule(ticks, 'tick', { everyMs: 200, onError }, { payload: 0 });
new JobWorker(ticks, ({ id, tries }) => process.stdout.write(`${id} ${tries}\n`), options);
