// bee-queue on a three-node cluster: delays, retries, progress and a stalled job, with workers on
// every node, while the leader is killed and restarted. All jobs complete and all events arrive.

import BeeQueue from 'bee-queue';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { Cluster } from '../../harness/cluster.js';
import { eventually, sleep } from '../../harness/waiting.js';

interface Work {
  readonly kind: 'plain' | 'late' | 'flaky' | 'reports' | 'abandoned';
}

const NAME = 'mail';
const STALL_MS = 1000;

let cluster: Cluster;
const open: BeeQueue<Work>[] = [];

beforeAll(async () => {
  cluster = await Cluster.start(3);
});
afterAll(async () => {
  await Promise.allSettled(open.map((queue) => queue.close()));
  await cluster?.stop();
});

async function connect(port: number, options: BeeQueue.QueueSettings): Promise<BeeQueue<Work>> {
  const redis = { host: '127.0.0.1', port, retry_strategy: () => 50 };
  const queue = new BeeQueue<Work>(NAME, { redis, stallInterval: STALL_MS, ...options });
  // Expected: nodes are killed.
  queue.on('error', () => {});
  open.push(queue);
  return queue.ready();
}

async function startWorker(port: number, failures: { left: number }): Promise<BeeQueue<Work>> {
  const worker = await connect(port, { activateDelayedJobs: true, delayedDebounce: 50 });
  worker.checkStalledJobs(STALL_MS / 2, () => {});
  worker.process(5, async (job) => {
    if (job.data.kind === 'reports') await job.reportProgress({ percent: 50 });
    if (job.data.kind === 'flaky' && failures.left-- > 0) throw new Error('try again');
    await sleep(10);
    return job.data.kind;
  });
  return worker;
}

it('completes every job, even when the leader is killed', async () => {
  const leader = await cluster.leader();
  const [follower] = cluster.others(leader);
  const queue = await connect(follower!.port, { isWorker: false });
  const done = new Map<string, string>();
  const progress: unknown[] = [];
  const retries: string[] = [];
  const stalled = new Set<string>();
  queue.on('job succeeded', (id, kind) => done.set(id, kind));
  queue.on('job progress', (_id, value) => progress.push(value));
  queue.on('job retrying', (id) => retries.push(id));

  const abandoned = await queue.createJob<Work>({ kind: 'abandoned' }).save();
  // Simulate a worker that takes a job and then crashes.
  const dead = new Redis(follower!.port, '127.0.0.1');
  expect(await dead.rpoplpush(`bq:${NAME}:waiting`, `bq:${NAME}:active`)).toBe(abandoned.id);
  dead.disconnect();

  const failures = { left: 2 };
  for (const port of cluster.ports) {
    const worker = await startWorker(port, failures);
    worker.on('stalled', (id) => stalled.add(id));
  }
  await queue.createJob<Work>({ kind: 'reports' }).save();
  await eventually('the progress arrives', () => progress.length > 0);
  expect(progress).toEqual([{ percent: 50 }]);

  const flaky = queue.createJob<Work>({ kind: 'flaky' }).retries(3).backoff('fixed', 50);
  const late = Array.from({ length: 30 }, (_, i) =>
    queue.createJob<Work>({ kind: 'late' }).delayUntil(Date.now() + 100 * i),
  );
  const plain = Array.from({ length: 500 }, () => queue.createJob<Work>({ kind: 'plain' }));
  expect((await queue.saveAll([flaky, ...late, ...plain])).size).toBe(0);
  await eventually('workers are busy', () => done.size > 50);
  await leader.kill();
  await queue.createJob<Work>({ kind: 'plain' }).save();
  await leader.start();

  const expected = 2 + 1 + late.length + plain.length + 1;
  await eventually(`events of ${expected} jobs`, () => done.size === expected, 60_000);
  expect(done.get(abandoned.id)).toBe('abandoned');
  expect(stalled).toContain(abandoned.id);
  expect(retries.filter((id) => id === flaky.id)).toHaveLength(2);
  const { waiting, active, succeeded, failed, delayed } = await queue.checkHealth();
  const nothing = { waiting: 0, active: 0, failed: 0, delayed: 0 };
  expect({ waiting, active, succeeded, failed, delayed }).toEqual({
    ...nothing,
    succeeded: expected,
  });
});
