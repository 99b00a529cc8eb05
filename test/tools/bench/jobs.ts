// `npm run bench -- --only jobs`: batched job throughput compared with its goal, and total server
// CPU time per job. The client shares the servers' cores.

import { Redis } from 'ioredis';
import type { Job } from '../../../src/client/jobs/job.js';
import { type Bench, type Figure, median } from './figure.js';
import { jobsLibrary } from './jobs-library.js';
import { cpuSeconds, redisReplicated, startHeliosCluster, type Target } from './targets.js';

const JOBS = 40_000;
const BATCH = 1_000;
const WARM_UP_ROUNDS = 3;
/** Concurrent batches. */
const PARALLEL = 8;
/** Jobs per second on three nodes. */
const GOALS = { enqueue: 20_000, lease: 50_000, ack: 80_000 } as const;
type Step = keyof typeof GOALS;
const STEPS = Object.keys(GOALS) as readonly Step[];

interface Sample {
  readonly rate: number;
  /** Total server CPU time per job, in microseconds. */
  readonly cost: number;
}

export async function* jobs({ rounds }: Bench): AsyncGenerator<Figure> {
  const targets = [await startHeliosCluster('every'), await redisReplicated()];
  const samples = targets.map((): Record<Step, Sample>[] => []);
  for (let round = 0; round < WARM_UP_ROUNDS + rounds; round++) {
    for (const [i, target] of targets.entries()) {
      const sample = await measure(target);
      // V8 compiles the hot functions during the first jobs.
      if (round >= WARM_UP_ROUNDS) samples[i]!.push(sample);
    }
  }
  for (const step of STEPS) {
    const medianOf = (i: number, key: keyof Sample): number =>
      median(samples[i]!.map((sample) => sample[step][key]));
    const goal = { text: `>= ${GOALS[step]}`, met: (ours: number) => ours >= GOALS[step] };
    const ours = medianOf(0, 'rate');
    const base = medianOf(1, 'rate');
    yield { what: `${step}, three nodes`, unit: '/s', ours, base, goal };
    const what = '  CPU time per job';
    yield { what, unit: 'us', ours: medianOf(0, 'cost'), base: medianOf(1, 'cost') };
  }
}

async function measure(target: Target): Promise<Record<Step, Sample>> {
  const redis = new Redis(target.port, '127.0.0.1');
  const { JobQueue, RedisJobStore } = jobsLibrary();
  const queue = new JobQueue(new RedisJobStore(redis), 'bench');
  const leased: Job[] = [];
  const payload = { to: 'user@example.com', subject: 'Hello' };
  const samples = {
    enqueue: await timed(target, () =>
      inBatches((count) =>
        Promise.all(Array.from({ length: count }, () => queue.enqueue({ payload }))),
      ),
    ),
    lease: await timed(target, () =>
      inBatches(async (max) => void leased.push(...(await queue.lease({ max })))),
    ),
    ack: await timed(target, () =>
      inBatches((count) => Promise.all(leased.splice(0, count).map((job) => queue.ack(job)))),
    ),
  };
  const { ready, leased: left } = await queue.admin.stats();
  if (ready + left > 0) throw new Error(`${ready + left} jobs are left`);
  redis.disconnect();
  return samples;
}

/** Runs `step` for all jobs in batches. */
async function inBatches(step: (count: number) => Promise<unknown>): Promise<void> {
  let left = JOBS;
  const run = async (): Promise<void> => {
    while (left > 0) {
      left -= BATCH;
      await step(BATCH);
    }
  };
  await Promise.all(Array.from({ length: PARALLEL }, run));
}

async function timed(target: Target, run: () => Promise<void>): Promise<Sample> {
  const before = cpuSeconds(target);
  const started = performance.now();
  await run();
  const seconds = (performance.now() - started) / 1_000;
  return { rate: JOBS / seconds, cost: ((cpuSeconds(target) - before) / JOBS) * 1e6 };
}
