// What a job costs the store. Each script call is a write that every server logs and applies, so
// these counts must not grow unnoticed.

import { afterEach, beforeEach, expect, it } from 'vitest';
import { GROUP_WAIT_MS, GroupCommit } from '../../../../src/client/jobs/group-commit.js';
import { JobQueue } from '../../../../src/client/jobs/queue.js';
import { type Handler, JobWorker, LEFT } from '../../../../src/client/jobs/worker.js';
import { MemoryJobStore } from '../../../../src/testing/memory-store.js';
import { TestClock } from '../../../../src/testing/test-clock.js';

/** Once per queue or worker, not per job. */
const BOOKKEEPING = new Set(['sadd', 'time', 'hset', 'pexpire']);

class RecordingStore extends MemoryJobStore {
  readonly calls: string[] = [];
  latencyMs = 0;

  override async script(...step: Parameters<MemoryJobStore['script']>): Promise<unknown> {
    this.calls.push(step[0].name);
    const reply = await super.script(...step);
    if (this.latencyMs > 0) await new Promise<void>((go) => this.clock.after(this.latencyMs, go));
    return reply;
  }

  override command(...words: Parameters<MemoryJobStore['command']>): Promise<unknown> {
    if (!BOOKKEEPING.has(words[0])) this.calls.push(words[0]);
    return super.command(...words);
  }
}

let clock: TestClock;
let store: RecordingStore;
let producer: JobQueue;
let batchDelay: Promise<void> | null = null;
const workers: JobWorker[] = [];
const handled: unknown[] = [];

beforeEach(() => {
  clock = new TestClock();
  store = new RecordingStore(clock);
  producer = new JobQueue(store, 'q');
  handled.length = 0;
});

afterEach(async () => {
  const stopped = workers.splice(0).map((worker) => worker.stop(0));
  await clock.advance(10_000);
  await Promise.all(stopped);
});

async function callsWithin(ms: number): Promise<string[]> {
  await clock.advance(ms);
  return store.calls.splice(0);
}

/** The jobs of a batch finish in the same turn. */
const briefHandler: Handler = async ({ payload }) => {
  handled.push(payload);
  batchDelay ??= new Promise((resolve) => clock.after(50, resolve));
  await batchDelay;
  batchDelay = null;
};

async function startWorker(queue = new JobQueue(store, 'q'), handler = briefHandler) {
  const worker = new JobWorker(queue, handler, { concurrency: 50 });
  workers.push(worker);
  await callsWithin(100);
  return worker;
}

it.each([1, 32])(
  'with idle workers, %d small jobs cost only three store calls: enqueue, lease and ack',
  async (count) => {
    await startWorker();
    await startWorker();
    await producer.enqueueAll(Array.from({ length: count }, (_, payload) => ({ payload })));
    expect(await callsWithin(100)).toEqual(['jobs_enqueue', 'jobs_lease', 'jobs_ack']);
    expect(handled).toHaveLength(count);
  },
);

it('large payloads add one read per batch', async () => {
  await startWorker();
  await producer.enqueueAll(Array.from({ length: 10 }, () => ({ payload: 'x'.repeat(10_000) })));
  expect(await callsWithin(100)).toEqual(['jobs_enqueue', 'jobs_lease', 'mget', 'jobs_ack']);
});

it('a worker that is woken before a delayed job is due starts the job exactly when the delay ends', async () => {
  await startWorker(producer);
  await producer.enqueueAll([{ payload: 'now' }, { payload: 'later', delayMs: 500 }]);
  await clock.advance(499);
  expect(handled).toEqual(['now']);
  await clock.advance(1);
  expect(handled).toEqual(['now', 'later']);
});

it('another worker picks up the expired leases of a stopped worker', async () => {
  const first = await startWorker(producer, () => LEFT);
  await startWorker();
  await producer.enqueue({ payload: 'left' });
  await clock.advance(100);
  await first.stop();
  expect(handled).toEqual([]);
  await clock.advance(30_000);
  expect(handled).toEqual(['left']);
});

it('group commit sends a lone job at once, and later jobs together after its reply', async () => {
  const queue = new JobQueue(store, 'q', {}, new GroupCommit(clock));
  store.latencyMs = 10;
  const added = [queue.enqueue({ payload: 0 })];
  expect(await callsWithin(0)).toEqual(['jobs_enqueue']);
  const leased = queue.lease({ max: 100 });
  for (let payload = 1; payload < 10; payload += 1) {
    added.push(queue.enqueue({ payload }));
    expect(await callsWithin(1)).toEqual([]);
  }
  expect(await callsWithin(11)).toEqual(['jobs_enqueue', 'jobs_lease']);
  expect((await leased).map(({ id }) => id)).toEqual(await Promise.all(added));
});

it('group commit sends the next job after GROUP_WAIT_MS if the previous store call hangs', async () => {
  const queue = new JobQueue(store, 'q', {}, new GroupCommit(clock));
  store.latencyMs = 5_000;
  const slow = queue.enqueue({ payload: 'slow' });
  await callsWithin(0);
  const next = queue.enqueue({ payload: 'next' });
  expect(await callsWithin(GROUP_WAIT_MS)).toEqual(['jobs_enqueue']);
  store.latencyMs = 0;
  await clock.advance(5_000);
  await Promise.all([slow, next]);
});

it('a busy worker recreates the wake-up key for other workers while jobs are still waiting', async () => {
  const wake = 'helios:jobs:{q}:wake';
  await producer.enqueueAll([1, 2, 3, 4].map((payload) => ({ payload })));
  workers.push(new JobWorker(new JobQueue(store, 'q'), briefHandler, { concurrency: 1 }));
  await callsWithin(10);
  expect(await store.command('del', wake)).toBe(1);
  expect(await callsWithin(60)).toEqual(['del', 'jobs_next']);
  expect(await store.command('exists', wake)).toBe(1);
});
