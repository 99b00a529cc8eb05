// Workers run healthy jobs, and a few that crash their process. Every job must end, and no healthy
// job may lose the last of its three attempts to a neighbour.

import type { Job } from '../../../src/client/jobs/job.js';
import { JobQueue } from '../../../src/client/jobs/queue.js';
import { JobWorker } from '../../../src/client/jobs/worker.js';
import { pause } from '../../../src/platform/time/deadline.js';
import { AppHost, type AppRun, type AppWorld } from './app-host.js';

const JOBS = 24;
const ATTEMPTS = 3;
const FAULTY_MS = 10_000;
const TOTAL_MS_MAX = 120_000;

interface Task {
  readonly crashes: boolean;
  readonly ms: number;
}

function startWorker(world: AppWorld, run: AppRun, crash: () => void, done: Set<string>): void {
  const running = new Set<Job<Task>>();
  const handle = async (job: Job<Task>): Promise<void> => {
    world.loop.note(run.process.name, `starts ${job.id}, attempt ${job.tries + 1}`);
    running.add(job);
    await pause(run.process, job.payload.ms);
    running.delete(job);
    if (!job.payload.crashes) return void done.add(job.id);
    for (const { id, tries, payload } of running) {
      world.seen.add(`neighbour hit in attempt ${tries + 1}`);
      world.require(
        payload.crashes || tries + 1 < ATTEMPTS,
        `${id} dies of its neighbour ${job.id}`,
      );
    }
    crash();
    await new Promise(() => {});
  };
  const options = { concurrency: world.pick([3, 10]), leaseMs: 1_500, onError() {} };
  new JobWorker(new JobQueue<Task>(run.store, 'q'), handle, options);
}

export async function workerScenario(world: AppWorld): Promise<void> {
  const { loop, server } = world;
  const done = new Set<string>();
  const jobs = Array.from({ length: JOBS }, (_, at) => {
    const crashes = at === 3 || world.rng.below(JOBS) === 0;
    return {
      id: `${crashes ? 'culprit' : 'job'}${at}`,
      payload: { crashes, ms: world.pick(crashes ? [5, 150] : [20, 300, 900]) },
      attempts: crashes ? world.pick([3, 5]) : ATTEMPTS,
      group: world.pick(['', 'g']),
      delayMs: world.pick([0, 0, world.rng.below(FAULTY_MS)]),
    };
  });
  let producer: Promise<unknown> | undefined;
  for (const name of ['ann', 'bob', 'cem'].slice(world.rng.below(3))) {
    const host: AppHost = new AppHost(world, name, async (run) => {
      producer ??= new JobQueue<Task>(run.store, 'q').enqueueAll(jobs);
      await producer;
      startWorker(world, run, () => host.crash(), done);
    });
  }
  await world.advance(50);
  const faults = world.pick([0, 6, 12]);
  world.planFaults(faults, FAULTY_MS);
  const key = (name: string): string => `helios:jobs:{q}:${name}`;
  const unfinished = (): number =>
    Number(server.call('hlen', key('state'))) - Number(server.call('zcard', key('dead')));
  while (unfinished() > 0) {
    world.require(loop.now < TOTAL_MS_MAX, `${unfinished()} jobs never end`);
    await world.advance(1_000);
  }
  const dead = server.call('zrange', key('dead'), 0, -1) as string[];
  for (const { id, payload } of jobs) {
    if (payload.crashes) world.require(dead.includes(id), `${id} is not dead`);
    else if (faults === 0) world.require(!dead.includes(id), `${id} is dead without a fault`);
    world.require(done.has(id) || dead.includes(id), `${id} is lost`);
  }
  await world.advance(0);
}
