// `npm run bench -- --only bullmq`: compares the jobs library with BullMQ on the same nodes.

import { Queue, Worker } from 'bullmq';
import { Redis } from 'ioredis';
import { atLeast, atMost, type Bench, type Figure, median, medianPair } from './figure.js';
import { jobsLibrary } from './jobs-library.js';
import { startHeliosCluster, startHeliosNode, type Target } from './targets.js';

const JOBS = 300;
/** Pairs of worker concurrency and target speedup. */
const CONCURRENCIES = [
  [1, 1],
  [10, 2],
] as const;
const WARM_UP_SAMPLES = 8;
const SAMPLES_EACH_ROUND = 9;
/** Number of jobs sent one at a time to an idle worker. */
const JOBS_EACH_ROUND = 200;
const WARM_UP_JOBS = 300;

/** A queue with workers in this process. */
interface Library {
  add(): Promise<unknown>;
  /** Adds `count` jobs. */
  fill(count: number): Promise<unknown>;
  /** Starts a worker whose handler calls `started` and returns immediately. */
  work(concurrency: number, started: () => void): Promise<{ close(): Promise<unknown> }>;
  close(): Promise<unknown>;
}

const PAYLOAD = { to: 'user@example.com', subject: 'Hello' };

function heliosLibrary({ port }: Target): Library {
  const redis = new Redis(port, '127.0.0.1');
  const { JobQueue, JobWorker, RedisJobStore } = jobsLibrary();
  const queue = new JobQueue(new RedisJobStore(redis), 'ours');
  return {
    add: () => queue.enqueue({ payload: PAYLOAD }),
    fill: (count) => queue.enqueueAll(Array.from({ length: count }, () => ({ payload: PAYLOAD }))),
    work(concurrency, started) {
      const worker = new JobWorker(queue, () => started(), { concurrency });
      return Promise.resolve({ close: () => worker.stop() });
    },
    close() {
      queue.close();
      return redis.quit();
    },
  };
}

function bullmqLibrary({ port }: Target): Library {
  const connection = { host: '127.0.0.1', port, maxRetriesPerRequest: null };
  const queue = new Queue('theirs', { connection, defaultJobOptions: { removeOnComplete: true } });
  return {
    add: () => queue.add('mail', PAYLOAD),
    fill: (count) =>
      queue.addBulk(Array.from({ length: count }, () => ({ name: 'mail', data: PAYLOAD }))),
    async work(concurrency, started) {
      const run = (): Promise<void> => Promise.resolve(started());
      const worker = new Worker('theirs', run, { connection, concurrency });
      await worker.waitUntilReady();
      return worker;
    },
    close: () => queue.close(),
  };
}

export async function* bullmq({ rounds }: Bench): AsyncGenerator<Figure> {
  for (const start of [startHeliosNode, startHeliosCluster]) {
    const target = await start('every');
    const where = start === startHeliosNode ? 'one node' : 'three nodes';
    const libraries = [heliosLibrary(target), bullmqLibrary(target)] as const;
    for (const [concurrency, times] of CONCURRENCIES) {
      const measure = (library: Library): Promise<number> => rate(library, concurrency);
      const rates = medianPair(...(await measureInTurn(libraries, measure, rounds)));
      const what = `jobs at concurrency ${concurrency}, ${where}`;
      yield { what, unit: '/s', ...rates, goal: atLeast(times) };
    }
    // Libraries that share nothing but the store, as in two processes.
    const elsewhere = [heliosLibrary(target), bullmqLibrary(target)] as const;
    for (const [producers, who] of [
      [libraries, 'the same'],
      [elsewhere, 'another'],
    ] as const) {
      const [own, base] = await latencies(libraries, producers, rounds * JOBS_EACH_ROUND);
      const what = `pickup latency, enqueued in ${who} process, ${where}`;
      yield { what, unit: 'ms', ours: own, base, goal: atMost(1) };
    }
    for (const library of [...libraries, ...elsewhere]) await library.close();
  }
}

type Both<T> = readonly [heliosLibrary: T, bullmqLibrary: T];

async function measureInTurn(
  libraries: Both<Library>,
  measure: (library: Library) => Promise<number>,
  rounds: number,
): Promise<Both<number[]>> {
  const samples: Both<number[]> = [[], []];
  for (let sample = 0; sample < WARM_UP_SAMPLES + rounds * SAMPLES_EACH_ROUND; sample++) {
    for (const [at, library] of libraries.entries()) {
      const figure = await measure(library);
      if (sample >= WARM_UP_SAMPLES) samples[at]!.push(figure);
    }
  }
  return samples;
}

/** Jobs per second when draining a backlog, timed from the first job. */
async function rate(library: Library, concurrency: number): Promise<number> {
  await library.fill(JOBS);
  let begun = 0;
  let left = JOBS;
  let onEnd = (): void => {};
  const ended = new Promise<void>((resolve) => (onEnd = resolve));
  const workers = await library.work(concurrency, () => {
    if (left === JOBS) begun = performance.now();
    left -= 1;
    if (left === 0) onEnd();
  });
  await ended;
  const seconds = (performance.now() - begun) / 1_000;
  await workers.close();
  return JOBS / seconds;
}

/** Median time in ms from enqueue to pickup by an idle worker. The libraries alternate. */
async function latencies(
  libraries: Both<Library>,
  producers: Both<Library>,
  jobs: number,
): Promise<Both<number>> {
  let onStarted = (): void => {};
  const workers = await Promise.all(libraries.map((each) => each.work(1, () => onStarted())));
  const times: Both<number[]> = [[], []];
  for (let job = 0; job < WARM_UP_JOBS + jobs; job++) {
    for (const [at, producer] of producers.entries()) {
      // The worker has recorded the end of the last job, and waits again.
      await new Promise((resolve) => setTimeout(resolve, 10));
      const started = new Promise<void>((resolve) => (onStarted = resolve));
      const begun = performance.now();
      const added = producer.add();
      await started;
      if (job >= WARM_UP_JOBS) times[at]!.push(performance.now() - begun);
      await added;
    }
  }
  for (const each of workers) await each.close();
  return [median(times[0]), median(times[1])];
}
