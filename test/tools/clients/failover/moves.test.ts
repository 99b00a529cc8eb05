// Cluster-mode clients while slots migrate continuously between two shards. No command fails after
// the clients' own retries, and no job is lost or run twice.

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { Queue, Worker } from 'bullmq';
import { Cluster } from 'ioredis';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { JobQueue } from '../../../../src/client/jobs/queue.js';
import { RedisJobStore } from '../../../../src/client/jobs/store.js';
import { JobWorker } from '../../../../src/client/jobs/worker.js';
import { type Daemon, startAlone } from '../../../harness/daemon.js';
import { run } from '../../../harness/programs.js';
import { REPOSITORY } from '../../../harness/repository.js';
import { temporaryDirectory } from '../../../harness/temporary-directory.js';
import { eventually } from '../../../harness/waiting.js';
import { CLIENTS, type ClientName, HAS_REDIS_PY } from './clients.js';

const MOVES = 12;
const JOBS = 2000;

const directory = temporaryDirectory();
let groups: readonly Daemon[];

beforeAll(async () => {
  groups = await Promise.all(['a', 'b'].map((name) => startAlone(join(directory, name))));
  await helios('add', addressOf(groups[1]!));
  await helios('rebalance');
});
afterAll(async () => {
  await Promise.all(groups.map((group) => group.kill()));
  rmSync(directory, { recursive: true });
});

const addressOf = ({ port }: Daemon): string => `127.0.0.1:${port}`;
const portsOf = (): number[] => groups.map(({ port }) => port);
const clientOf = (): Cluster => new Cluster(portsOf().map((port) => ({ host: '127.0.0.1', port })));

async function helios(...args: readonly string[]): Promise<void> {
  const program = join(REPOSITORY, 'bin/helios-cli');
  const { code, output } = await run(program, ['-p', String(portsOf()[0]), 'shards', ...args]);
  expect(code, output).toBe(0);
}

/** The slots that migrate. Both shards keep other slots, because redis-py needs two masters. */
const MIGRATING_SLOTS = '0-5999';

async function moveSlots(): Promise<void> {
  for (let move = 1; move <= MOVES; move++) {
    await helios('move', MIGRATING_SLOTS, addressOf(groups[move % 2]!));
  }
}

const clients = (Object.keys(CLIENTS) as ClientName[]).filter(
  (name) => name !== 'redis-py' || HAS_REDIS_PY,
);

it.each(clients)('%s fails no command while slots migrate', async (client) => {
  const writers = await CLIENTS[client]('cluster', portsOf());
  await moveSlots();
  expect(await writers.finish()).toEqual({ failed: {}, recovered: true });
});

it('helios-atlas/jobs runs each job once while slots migrate', async () => {
  const client = clientOf();
  const queue = new JobQueue<number>(new RedisJobStore(client), 'mail');
  const done: number[] = [];
  const worker = new JobWorker(queue, async ({ payload }) => void done.push(payload), {
    concurrency: 10,
  });
  const moving = moveSlots();
  for (let job = 0; job < JOBS; job++) await queue.enqueue({ payload: job });
  await moving;
  await eventually('all jobs are done', () => done.length >= JOBS);
  await worker.stop();
  client.disconnect();
  expect(done.toSorted((a, b) => a - b)).toEqual(Array.from({ length: JOBS }, (_, job) => job));
});

it('BullMQ runs each job once while slots migrate', async () => {
  const open = [clientOf(), clientOf()] as const;
  const options = { prefix: '{bulk}' };
  const queue = new Queue('mail', { ...options, connection: open[0] });
  const done: number[] = [];
  const work = async ({ data }: { data: number }): Promise<void> => void done.push(data);
  const worker = new Worker('mail', work, { ...options, connection: open[1], concurrency: 10 });
  const failures: string[] = [];
  const note = ({ message }: Error): void => void failures.push(message);
  queue.on('error', note);
  worker.on('error', note);
  const moving = moveSlots();
  for (let job = 0; job < JOBS; job++) await queue.add('send', job);
  await moving;
  await eventually('all jobs are done', () => done.length >= JOBS);
  await worker.close(true);
  await queue.close();
  for (const client of open) client.disconnect();
  expect(done.toSorted((a, b) => a - b)).toEqual(Array.from({ length: JOBS }, (_, job) => job));
  expect(failures).toEqual([]);
});
