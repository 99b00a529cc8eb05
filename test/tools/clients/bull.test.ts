// bull on a three-node cluster: delays, retries, repeatable jobs, progress and a stalled job, with
// workers on every node, while the leader is killed and restarted. All jobs complete and all events
// arrive.

import Bull from 'bull';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { Cluster } from '../../harness/cluster.js';
import { eventually, sleep } from '../../harness/waiting.js';

interface Work {
  readonly kind: 'plain' | 'late' | 'flaky' | 'reports' | 'abandoned' | 'repeated';
}

const NAME = 'mail';
const REPEATS = 5;

let cluster: Cluster;
const open: Bull.Queue<Work>[] = [];

beforeAll(async () => {
  cluster = await Cluster.start(3);
});
afterAll(async () => {
  await Promise.allSettled(open.map((queue) => queue.close()));
  await cluster?.stop();
});

async function connect(port: number): Promise<Bull.Queue<Work>> {
  const queue = new Bull<Work>(NAME, {
    redis: { host: '127.0.0.1', port, maxRetriesPerRequest: null },
    // Reassign jobs quickly when their worker loses its node.
    settings: { lockDuration: 2000, stalledInterval: 500, maxStalledCount: 10, guardInterval: 500 },
    // On a busy machine, Bull then takes jobs from live workers too, which fails their attempts.
    defaultJobOptions: { attempts: 10 },
  });
  // Expected: nodes are killed.
  queue.on('error', () => {});
  open.push(queue);
  return queue.isReady();
}

async function startWorker(port: number): Promise<Bull.Queue<Work>> {
  const worker = await connect(port);
  const work = async (job: Bull.Job<Work>): Promise<string> => {
    if (job.data.kind === 'reports') await job.progress(50);
    if (job.data.kind === 'flaky' && job.attemptsMade < 2) throw new Error('try again');
    await sleep(10);
    return job.data.kind;
  };
  worker.process(5, work).catch(() => {});
  return worker;
}

it('completes every job, even when the leader is killed', async () => {
  const leader = await cluster.leader();
  const [follower] = cluster.others(leader);
  const queue = await connect(follower!.port);
  const done = new Set<string>();
  const progress: unknown[] = [];
  const stalled = new Set<string>();
  queue.on('global:completed', (id) => done.add(String(id)));
  queue.on('global:progress', (_id, value) => progress.push(value));
  queue.on('global:stalled', (id) => stalled.add(String(id)));

  const abandoned = await queue.add({ kind: 'abandoned' });
  // Simulate a worker that takes a job and then crashes.
  const dead = new Redis(follower!.port, '127.0.0.1');
  expect(await dead.rpoplpush(`bull:${NAME}:wait`, `bull:${NAME}:active`)).toBe(abandoned.id);
  dead.disconnect();

  for (const port of cluster.ports) await startWorker(port);
  await queue.add({ kind: 'reports' });
  await eventually('the progress arrives', () => progress.length > 0);
  expect(progress).toEqual([50]);

  const backoff = { type: 'fixed', delay: 50 };
  const flaky = await queue.add({ kind: 'flaky' }, { attempts: 5, backoff });
  await queue.add({ kind: 'repeated' }, { repeat: { every: 200, limit: REPEATS } });
  const late = await queue.addBulk(
    Array.from({ length: 30 }, (_, i) => ({ data: { kind: 'late' }, opts: { delay: 100 * i } })),
  );
  const plain = await queue.addBulk(
    Array.from({ length: 500 }, () => ({ data: { kind: 'plain' } })),
  );
  await eventually('workers are busy', () => done.size > 50);
  await leader.kill();
  await queue.add({ kind: 'plain' });
  await leader.start();

  // If its worker loses its node, a repeatable job runs again and starts a second series.
  const atLeast = 2 + 1 + REPEATS + late.length + plain.length + 1;
  const completed = await eventually(
    'all jobs are done',
    async () => {
      const { completed, ...others } = await queue.getJobCounts();
      expect(Object.entries(others).filter(([, count]) => count > 0)).toEqual([]);
      expect(completed).toBeGreaterThanOrEqual(atLeast);
      return completed;
    },
    60_000,
  );
  await eventually('every job has sent its completion event', () => done.size === completed);
  expect(stalled).toContain(String(abandoned.id));
  expect((await queue.getJob(flaky.id))!.attemptsMade).toBeGreaterThanOrEqual(2);
});
