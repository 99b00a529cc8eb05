// The jobs library in an application with its own bugs, client options and garbage collections.

import { join } from 'node:path';
import { Redis } from 'ioredis';
import { expect, it, onTestFinished } from 'vitest';
import { JobQueue, JobWorker, RedisJobStore } from '../../../../src/client/jobs/jobs.js';
import { MemoryJobStore, TestClock } from '../../../../src/testing/exports.js';
import { startAlone } from '../../../harness/daemon.js';
import { run } from '../../../harness/programs.js';
import { temporaryDirectory } from '../../../harness/temporary-directory.js';
import { eventually } from '../../../harness/waiting.js';

it('events survive a listener that throws, and a read ends at its timeout after a GC', async () => {
  const program = `
  import { JobQueue } from 'helios-atlas/jobs';
  import { MemoryJobStore } from 'helios-atlas/jobs/testing';
  process.on('unhandledRejection', ({ message }) => console.log('unhandled', message));
  const queue = new JobQueue(new MemoryJobStore(), 'q');
  await queue.events.on('added', ({ id }) => { throw new Error(id); }).ready();
  await queue.enqueueAll([{ id: 'a', payload: 1 }, { id: 'b', payload: 2 }]);
  setInterval(gc, 20);
  for await (const _ of queue.events.read({ signal: AbortSignal.timeout(300) }));
  console.log('ended');
  process.exit();`;
  const args = ['--expose-gc', '--input-type=module', '-e', program];
  const { output } = await run(process.execPath, args);
  expect(output).toBe('unhandled a\nunhandled b\nended\n');
});

it('events are recorded as soon as the store is back from a long outage', async () => {
  const clock = new TestClock();
  const store = new MemoryJobStore(clock);
  const queue = new JobQueue(store, 'q');
  onTestFinished(() => queue.close());
  const added: string[] = [];
  await queue.events.on('added', ({ id }) => added.push(id)).ready();
  const command = store.command.bind(store);
  store.command = () => Promise.reject(new Error('connect ECONNREFUSED'));
  await clock.advance(31_000);
  store.command = command;
  await clock.advance(500);
  await queue.enqueue({ id: 'a', payload: 1 });
  await clock.advance(500);
  expect(added).toEqual(['a']);
});

it('a worker resumes after a restart, even if its client resends no commands', async () => {
  const daemon = await startAlone(join(temporaryDirectory(), 'data'));
  onTestFinished(() => void daemon.kill());
  // With a limit of retries, a slow restart would reject the lost command.
  const options = { autoResendUnfulfilledCommands: false, maxRetriesPerRequest: null };
  const [consumer, producer] = [options, {}].map((own) => {
    const redis = new Redis(daemon.port, '127.0.0.1', own).on('error', () => {});
    const queue = new JobQueue(new RedisJobStore(redis), 'q');
    onTestFinished(() => {
      queue.close();
      redis.disconnect();
    });
    return { redis, queue };
  });
  let isDone = false;
  new JobWorker(consumer!.queue, () => (isDone = true), { onError() {} });
  await eventually('the worker waits', async () =>
    (await producer!.redis.info('clients')).includes('blocked_clients:1'),
  );
  await daemon.kill();
  await daemon.start();
  await producer!.queue.enqueue({ payload: 1 });
  await eventually('the job runs', () => isDone);
});

it('a lease request that runs only after its timeout costs no attempt', async () => {
  const daemon = await startAlone(join(temporaryDirectory(), 'data'));
  onTestFinished(() => void daemon.kill());
  const redis = new Redis(daemon.port, '127.0.0.1');
  onTestFinished(() => redis.disconnect());
  const queue = new JobQueue(new RedisJobStore(redis), 'q');
  const hasty = new JobQueue(new RedisJobStore(redis), 'q', { timeoutMs: 100 });
  await queue.lease();
  await queue.enqueue({ payload: 1, attempts: 1 });
  daemon.pause();
  await expect(hasty.lease({ leaseMs: 3_600_000 })).rejects.toThrow('no answer');
  daemon.resume();
  expect(await queue.lease({ waitMs: 20_000 })).toMatchObject([{ tries: 0 }]);
  queue.close();
});
